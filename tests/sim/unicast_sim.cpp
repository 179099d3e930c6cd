// SPDX-License-Identifier: GPL-2.0-or-later
//
// unicast_sim: two or three directors with the real channel and the real VRRP machine, on a network that drops
// multicast in some directions; program.hpp has its options.
//
// A history has three parts. First the network changes at random, and one master must remain. Then directors restart,
// reboot and lose the channel, and no second master may appear. At last multicast works, and the copies must end. If it
// has worked all the time, nobody may have sent a copy. A host with another key poses as a director throughout.
#include <algorithm>
#include <memory>
#include <set>

#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "tests/sim/program.hpp"
#include "tests/sim/random.hpp"
#include "vrrp/unicast.hpp"

namespace lvs::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration kAdvert = 100ms, kStep = 5ms;
constexpr std::uint64_t kRouter = 1;

struct Director {
    IpAddress address;
    std::string key = "a secret";
    vrrp::Config config;
    std::unique_ptr<heartbeat::Channel> channel;  // null: lvsd does not run
    std::optional<vrrp::Machine> router;          // absent: the machine is off
    vrrp::Unicast unicast;
};

struct Packet {
    std::size_t from = 0, to = 0;
    bool is_multicast = false;
    std::variant<std::uint8_t, std::vector<std::uint8_t>> content;  // the priority of an advert, or a datagram
};

class UnicastSimulation {
public:
    UnicastSimulation(std::uint64_t seed, bool with_transcript) : random_(seed), is_reported_(with_transcript) {
        count_ = static_cast<std::size_t>(random_.between(2, 3));
        const bool is_v6 = random_.chance(50);
        for (std::size_t i = 0; i <= count_; ++i) {
            auto& one = directors_.emplace_back();
            one.address = *IpAddress::parse(fmt::format("{}{}", is_v6 ? "fe80::" : "10.0.0.", i + 1));
            one.config.interval = kAdvert;
            one.config.priority = *Priority::make(200 - 50 * static_cast<std::int64_t>(i));
            one.config.preempt = random_.chance(50);
        }
        directors_.back().key = "another secret";
        drops_hellos_ = random_.chance(70);
    }

    std::string run() {
        const bool is_healthy = random_.chance(20);
        if (!is_healthy) change_network();
        start_lvsd(count_);
        may_have_two_ = !is_healthy && !drops_hellos_;
        for (std::size_t i = 0; i < count_; ++i) {
            boot(i);
            wait(1ms * random_.between(500, 1500));
        }
        may_have_two_ = !is_healthy;
        if (!is_healthy && random_.chance(50)) change_network();
        wait(2500ms);
        expect_one_master();
        may_have_two_ = !is_healthy && !drops_hellos_;  // only a second master reveals such a network
        for (int i = 0; i < 4; ++i)
            disturb(pick());
        if (is_healthy && copies_ != 0) fail("a healthy network has carried copies");
        note("multicast works");
        dropped_.clear();
        wait(kAdvert * vrrp::Unicast::kProof + 1s);
        copies_ = 0;
        wait(500ms);
        if (copies_ != 0) fail("the copies go on");
        expect_one_master();
        return failure_;
    }
    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return static_cast<std::uint64_t>(now_ / kStep); }

private:
    // ---- what happens -----------------------------------------------------------------------------------------

    std::size_t pick() { return static_cast<std::size_t>(random_.between(0, static_cast<std::int64_t>(count_) - 1)); }

    void change_network() {
        const int percent = random_.chance(60) ? 100 : 50;
        dropped_.clear();
        for (std::size_t from = 0; from < count_; ++from)
            for (std::size_t to = 0; to < count_; ++to)
                if (from != to && random_.chance(percent)) dropped_.emplace(from, to);
        note(fmt::format("multicast is dropped in {} directions, hellos too: {}", dropped_.size(), drops_hellos_));
    }

    void disturb(std::size_t which) {
        auto& one = directors_[which];
        const auto what = random_.between(0, 2);
        note(fmt::format("{} {}", which, what == 0 ? "restarts" : what == 1 ? "reboots" : "sees the channel fail"));
        const auto before = masters();
        if (what != 2) one.channel.reset();  // in a restart, the warden runs the router
        if (what == 1) one.router.reset();
        is_channel_cut_ = what == 2;
        wait(1ms * random_.between(10, 2000));
        is_channel_cut_ = false;
        if (what == 0) start_lvsd(which);
        if (what == 1) boot(which);
        wait(2s);
        expect_one_master();
        if (what != 1 && masters() != before) fail("the master has changed");
    }

    void start_lvsd(std::size_t which) {
        auto& one = directors_[which];
        one.channel = std::make_unique<heartbeat::Channel>(random_.next() | 1U);
        heartbeat::Settings settings{
            .key = one.key, .links = {{"eth0", one.address.family()}}, .peers = {}, .ids = {kRouter}};
        for (const auto& other : directors_)
            if (&other != &one) settings.members.push_back(other.address);
        one.channel->configure(settings);
    }

    void boot(std::size_t which) {
        auto& one = directors_[which];
        start_lvsd(which);
        one.unicast = {};
        one.router.emplace(one.config);
        elect(which, vrrp::Start{one.address});
    }

    // ---- the directors ----------------------------------------------------------------------------------------

    [[nodiscard]] vrrp::Time boot_time() const { return vrrp::Time(now_); }

    void send(std::size_t from, const IpAddress& destination, const decltype(Packet::content)& content) {
        const bool is_advert = content.index() == 0, is_multicast = destination.is_multicast();
        if (!is_advert && is_channel_cut_) return;
        for (std::size_t to = 0; to < directors_.size(); ++to) {
            const bool is_dropped = dropped_.contains({from, to}) && (is_advert || drops_hellos_);
            if (is_multicast ? to != from && !is_dropped : directors_[to].address == destination)
                packets_.push_back({from, to, is_multicast, content});
        }
    }

    void carry(std::size_t from, const heartbeat::Effects& effects) {
        for (const auto& datagram : effects.send)
            send(from, datagram.to, datagram.bytes);
    }

    void elect(std::size_t which, const std::optional<vrrp::Input>& input) {
        auto& one = directors_[which];
        vrrp::Effects effects;
        input ? one.router->handle(boot_time(), *input, effects) : one.router->advance(boot_time(), effects);
        for (const auto& effect : effects) {
            if (const auto* changed = std::get_if<vrrp::StateChanged>(&effect)) {
                one.unicast.note_state_change();
                note(fmt::format("{} is {}", which, to_string(changed->to)));
            }
            const auto* advert = std::get_if<vrrp::SendAdvert>(&effect);
            if (advert == nullptr) continue;
            send(which, vrrp::group_address(one.address.family()), advert->priority);
            for (const auto& member : one.unicast.members()) {
                if (member.address == directors_.back().address) fail("the host with another key is a member");
                if (member.needs_copies) send(which, member.address, advert->priority);
                copies_ += member.needs_copies ? 1 : 0;
            }
        }
    }

    void receive(const Packet& packet) {
        auto& one = directors_[packet.to];
        const auto& source = directors_[packet.from].address;
        if (const auto* bytes = std::get_if<1>(&packet.content)) {
            heartbeat::Effects effects;
            if (one.channel)
                one.channel->receive(Time(now_), {source, "eth0", 255, packet.is_multicast}, *bytes, effects);
            return carry(packet.to, effects);
        }
        if (!one.router) return;
        vrrp::Advert advert;
        advert.priority = std::get<0>(packet.content);
        advert.interval = kAdvert;
        const vrrp::IpHeader header{source, packet.is_multicast ? vrrp::group_address(source.family()) : one.address};
        if (!one.unicast.is_repeat(boot_time(), header, advert)) {
            if (vrrp::refuse({}, header, advert, one.unicast.accepts(source, one.router->state()))) return;
            elect(packet.to, vrrp::Received{advert, source});
        }
        one.unicast.note_advert(boot_time(), header, advert);
    }

    void run_lvsd(std::size_t which) {
        auto& one = directors_[which];
        const auto state = one.router ? one.router->state() : vrrp::State::master;
        heartbeat::Report report;
        report.id = which + 1;
        report.roles = {
            {kRouter, state == vrrp::State::master ? heartbeat::RouterRole::master : heartbeat::RouterRole::backup}};
        heartbeat::Effects effects;
        one.channel->set_report(Time(now_), report, {}, effects);
        const auto master = one.router ? one.router->master() : std::nullopt;
        one.channel->set_routers(
            Time(now_), {{kRouter, "web", "eth0", one.address, one.unicast.multicast(state), master}}, effects);
        one.channel->tick(Time(now_), effects);
        carry(which, effects);
        for (const auto& member : one.channel->advert_members())
            one.unicast.set_member(member.address, member.needs_copies);
        if (!one.channel->unanswered().empty()) fail("a member counts as a configured peer");
    }

    void wait(Duration time) {
        for (const auto end = now_ + time; now_ < end && failure_.empty(); now_ += kStep) {
            for (const auto& packet : std::exchange(packets_, {}))
                receive(packet);
            for (std::size_t i = 0; i < directors_.size(); ++i) {
                if (directors_[i].router) elect(i, std::nullopt);
                if (directors_[i].channel) run_lvsd(i);
            }
            // A director that preempts is a second master until its advert has arrived.
            overlap_ = masters().size() > 1 ? overlap_ + kStep : Duration{};
            if (overlap_ > (may_have_two_ ? 1s : 2 * kStep)) fail("there are two masters");
        }
    }

    // ---- what must hold ---------------------------------------------------------------------------------------

    [[nodiscard]] std::vector<std::size_t> masters() const {
        std::vector<std::size_t> out;
        for (std::size_t i = 0; i < count_; ++i)
            if (directors_[i].router && directors_[i].router->state() == vrrp::State::master) out.push_back(i);
        return out;
    }
    void expect_one_master() {
        if (masters().size() != 1) fail(fmt::format("there are {} masters", masters().size()));
    }
    void note(const std::string& text) {
        if (is_reported_ && failure_.empty()) transcript_.push_back(fmt::format("{:>6} {}", now_ / 1ms, text));
    }
    void fail(const std::string& text) {
        note(text);
        if (failure_.empty()) failure_ = text;
    }

    Random random_;
    bool is_reported_;
    std::size_t count_ = 0;                                  // the real directors
    std::vector<Director> directors_;                        // the last one has another key
    std::set<std::pair<std::size_t, std::size_t>> dropped_;  // from, to
    bool drops_hellos_ = false, is_channel_cut_ = false, may_have_two_ = false;
    std::vector<Packet> packets_;  // they arrive in the next step
    Duration now_ = 10s, overlap_{};
    int copies_ = 0;
    std::string failure_;
    std::vector<std::string> transcript_;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::UnicastSimulation>(argc, argv);
}
