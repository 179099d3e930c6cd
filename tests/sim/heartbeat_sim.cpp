// SPDX-License-Identifier: GPL-2.0-or-later
//
// heartbeat_sim: random histories of two to four directors on one to three networks; program.hpp has its options.
//
// Packets are lost, delayed, duplicated and reordered; networks fail in one direction; directors crash, stop, restart and
// pause; their clocks begin anywhere and run at different speeds. Some run a later version, which sends more, or an
// earlier one, which cannot name differences. An attacker on the network repeats what it has recorded, from any address,
// and sends noise. One virtual router is run by the real machine of VRRP, over the first network with the same faults.
//
// At every moment each director may believe only what another one has really said, and nothing older than it has believed
// already. When the faults stop, all see each other, every pair of masters and every difference of configurations,
// and that router has one master.
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <set>

#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/cluster/heartbeat/message.hpp"
#include "tests/sim/program.hpp"
#include "tests/sim/random.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::sim {
namespace {

using namespace std::chrono_literals;
using heartbeat::Effects;
using heartbeat::Notice;
using State = heartbeat::PeerState;

constexpr Duration kFaults = 6s, kCalm = 4s;
constexpr int kServices = 6;
constexpr Duration kAdvert = 100ms;
constexpr std::uint64_t kElected = 4;  // the router with VRRP; the roles in the others are random

struct Director {
    std::string name;
    std::unique_ptr<heartbeat::Channel> channel;  // null: it does not run
    std::optional<vrrp::Machine> router;
    Duration clock{};  // its clock at the beginning of the history
    int speed = 0;     // parts in 100,000 that it is too fast
    bool is_later = false, is_earlier = false;
    Duration paused_until{};
    heartbeat::Report report;
    std::array<int, kServices> weights{};
    std::map<std::uint32_t, heartbeat::Report> said;  // by serial number, which is servers_total
    std::map<std::string, std::uint32_t> believed;    // the last serial number of each other director
    std::map<std::string, Notice::Kind> told;
    std::vector<std::pair<heartbeat::Arrival, std::vector<std::uint8_t>>> waiting;  // while it pauses
};

struct Packet {
    std::size_t to = 0;
    heartbeat::Arrival arrival;
    std::vector<std::uint8_t> bytes;
};

struct SentAdvert {
    std::size_t from = 0, to = 0;
    std::uint8_t priority = 0;
};

class PeersSimulation {
public:
    PeersSimulation(std::uint64_t seed, bool with_transcript) : random_(seed), is_reported_(with_transcript) {
        key_ = random_.chance(40) ? "a secret" : "";
        networks_ = static_cast<std::size_t>(random_.between(1, 3));
        directors_.resize(static_cast<std::size_t>(random_.between(2, 4)));
        loss_ = static_cast<int>(random_.between(0, 30));
        double_ = static_cast<int>(random_.between(0, 20));
        slowest_ = 1ms * random_.between(0, 60);
        for (std::size_t i = 0; i < directors_.size(); ++i) {
            auto& one = directors_[i];
            one.name = fmt::format("lb-{}", i);
            one.report.id = i + 1;
            one.is_later = random_.chance(25);
            one.is_earlier = !one.is_later && random_.chance(15);
            start(i);
        }
    }

    std::string run() {
        while (now_ < kFaults && failure_.empty()) {
            if (random_.chance(15)) happen();
            step();
        }
        calm_down();
        while (now_ < kFaults + kCalm && failure_.empty())
            step();
        if (failure_.empty()) check_end();
        return failure_;
    }
    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

private:
    // ---- the network ------------------------------------------------------------------------------------------

    static IpAddress address_of(std::size_t director, std::size_t network) {
        return IpAddress::from_v4(static_cast<std::uint32_t>(0x0a000001 + (network << 16U) + director));
    }
    static std::string interface_of(std::size_t network) { return fmt::format("eth{}", network); }

    void carry(std::size_t from, Effects& effects) {
        auto& director = directors_[from];
        for (const auto& notice : effects.notices)
            check(from, notice);
        for (auto& datagram : effects.send) {
            if (director.is_later) add_news(datagram.bytes);
            for (std::size_t network = 0; network < networks_; ++network) {
                if (datagram.interface != interface_of(network)) continue;
                if (recorded_.size() < 300) recorded_.emplace_back(network, datagram.bytes);
                for (std::size_t to = 0; to < directors_.size(); ++to)
                    if (to != from && (datagram.to.is_multicast() || datagram.to == address_of(to, network)))
                        transmit(from, to, network, datagram.bytes);
            }
        }
    }

    // Unknown to this version: field 47 of Protocol Buffers, with two bytes.
    void add_news(std::vector<std::uint8_t>& bytes) const {
        constexpr std::array<std::uint8_t, 5> kField{250, 2, 2, 1, 2};
        if (bytes.size() + kField.size() > heartbeat::kMaxMessage) return;
        bytes.insert(bytes.end(), kField.begin(), kField.end());
        heartbeat::seal(bytes, key_);
    }

    void transmit(std::size_t from, std::size_t to, std::size_t network, const std::vector<std::uint8_t>& bytes) {
        if (cut_.contains({from, to, network}) || random_.chance(loss_)) return;
        const int copies = random_.chance(double_) ? 2 : 1;
        for (int i = 0; i < copies; ++i)
            packets_.emplace(now_ + 1us * random_.between(10, 10 + slowest_ / 1us),
                             Packet{to, {address_of(from, network), interface_of(network), 255}, bytes});
    }

    void attack() {
        if (recorded_.empty()) return;
        const auto& [network, bytes] = recorded_[pick(recorded_.size())];
        auto sent = bytes;
        if (random_.chance(30)) sent[pick(sent.size())] ^= static_cast<std::uint8_t>(random_.between(1, 255));
        if (key_.empty() && sent != bytes) return;  // without a key everybody on the link is trusted
        const auto source = address_of(pick(directors_.size() + 1), network);
        packets_.emplace(now_, Packet{pick(directors_.size()), {source, interface_of(network), 255}, std::move(sent)});
    }

    // ---- the directors ----------------------------------------------------------------------------------------

    [[nodiscard]] Time clock_of(const Director& director) const {
        return Time(director.clock + now_ + now_ / 100'000 * director.speed);
    }
    std::size_t pick(std::size_t count) {
        return static_cast<std::size_t>(random_.between(0, static_cast<std::int64_t>(count) - 1));
    }

    void start(std::size_t which) {
        auto& one = directors_[which];
        one.channel = std::make_unique<heartbeat::Channel>(random_.next() | 1U);
        one.clock = 1s * random_.between(1, 10'000'000);
        one.speed = static_cast<int>(random_.between(-50, 50));
        one.believed.clear();
        one.told.clear();
        one.waiting.clear();
        one.paused_until = {};
        heartbeat::Settings settings{.key = key_, .links = {}, .peers = {}, .ids = {kElected}};
        for (std::size_t network = 0; network < networks_; ++network)
            settings.links.push_back({interface_of(network), Family::ipv4});
        one.channel->configure(settings);
        configure(one);
        vrrp::Config election;
        election.interval = kAdvert;
        election.preempt = random_.chance(50);
        one.router.emplace(election);
        elect(which, vrrp::Start{address_of(which, 0)});
    }

    // Without an input, only the time has passed. The channel tells each new role.
    void elect(std::size_t which, const std::optional<vrrp::Input>& input) {
        auto& one = directors_[which];
        vrrp::Effects effects;
        const vrrp::Time now(clock_of(one).time_since_epoch());
        input ? one.router->handle(now, *input, effects) : one.router->advance(now, effects);
        for (const auto& effect : effects) {
            if (std::holds_alternative<vrrp::StateChanged>(effect)) say(which);
            const auto* advert = std::get_if<vrrp::SendAdvert>(&effect);
            for (std::size_t to = 0; advert != nullptr && to < directors_.size(); ++to)
                if (to != which && !cut_.contains({which, to, 0}) && !random_.chance(loss_))
                    adverts_.emplace(now_ + 1us * random_.between(10, 10 + slowest_ / 1us),
                                     SentAdvert{which, to, advert->priority});
        }
    }

    void receive_adverts() {
        while (!adverts_.empty() && adverts_.begin()->first <= now_) {
            const auto sent = adverts_.extract(adverts_.begin()).mapped();
            vrrp::Received received;
            received.advert.priority = sent.priority;
            received.advert.interval = kAdvert;
            received.source = address_of(sent.from, 0);
            if (directors_[sent.to].channel && now_ >= directors_[sent.to].paused_until) elect(sent.to, received);
        }
    }

    static void configure(Director& one) {
        auto digest = std::make_shared<heartbeat::ConfigDigest>();
        for (int i = 0; i < kServices; ++i)
            digest->add(fmt::format("service {}", i), "weight",
                        std::to_string(one.weights.at(static_cast<std::size_t>(i))));
        digest->finish();
        one.report.config = digest->hash();
        if (!one.is_earlier) one.channel->set_digest(digest);
    }

    void say(std::size_t which) {
        auto& one = directors_[which];
        one.report.name = one.name;
        one.report.version = one.is_later ? "2" : "1";
        one.report.servers_total = ++serial_;
        std::erase_if(one.report.roles, [](const auto& role) { return role.router == kElected; });
        const bool is_master = one.router->state() == vrrp::State::master;
        one.report.roles.push_back(
            {kElected, is_master ? heartbeat::RouterRole::master : heartbeat::RouterRole::backup});
        one.said[serial_] = one.report;
        Effects effects;
        one.channel->set_report(clock_of(one), one.report, {}, effects);
        carry(which, effects);
    }

    void happen() {
        const auto which = pick(directors_.size());
        auto& one = directors_[which];
        const auto what = random_.between(0, 99);
        note("{}: {}", one.name, what);
        if (what < 30) return attack();
        if (what < 45) {
            const std::array link{which, pick(directors_.size()), pick(networks_)};
            if (!cut_.erase(link)) cut_.insert(link);
            return;
        }
        if (!one.channel) {
            if (what < 75) start(which);
            return;
        }
        if (what < 52) {
            one.channel.reset();
        } else if (what < 57) {
            Effects effects;
            one.channel->leave(clock_of(one), effects);
            carry(which, effects);
            one.channel.reset();
        } else if (what < 62) {
            start(which);
        } else if (what < 67) {
            one.paused_until = now_ + 1ms * random_.between(1, 4000);
        } else if (one.paused_until <= now_) {
            change(which);
        }
    }

    void change(std::size_t which) {
        auto& one = directors_[which];
        if (random_.chance(30)) {
            one.weights.at(pick(kServices)) = static_cast<int>(random_.between(0, 1));
            configure(one);
        } else {
            one.report.roles.clear();
            for (std::uint64_t router = 1; router <= 3; ++router)
                one.report.roles.push_back({router, static_cast<heartbeat::RouterRole>(random_.between(0, 2))});
        }
        say(which);
    }

    void receive(std::size_t to, const heartbeat::Arrival& arrival, std::span<const std::uint8_t> bytes) {
        auto& one = directors_[to];
        if (!one.channel) return;
        Effects effects;
        one.channel->receive(clock_of(one), arrival, bytes, effects);
        carry(to, effects);
        check(to);
    }

    // A packet or a timer, whatever comes first.
    void step() {
        ++steps_;
        constexpr Duration kStep = 5ms;
        now_ += kStep;
        receive_adverts();
        while (!packets_.empty() && packets_.begin()->first <= now_) {
            const auto packet = std::move(packets_.begin()->second);
            packets_.erase(packets_.begin());
            if (now_ < directors_[packet.to].paused_until)
                directors_[packet.to].waiting.emplace_back(packet.arrival, packet.bytes);
            else
                receive(packet.to, packet.arrival, packet.bytes);
        }
        for (std::size_t i = 0; i < directors_.size(); ++i) {
            auto& one = directors_[i];
            if (!one.channel || now_ < one.paused_until) continue;
            for (const auto& [arrival, bytes] : std::exchange(one.waiting, {}))
                receive(i, arrival, bytes);
            elect(i, std::nullopt);
            if (clock_of(one) < one.channel->next()) continue;
            Effects effects;
            one.channel->tick(clock_of(one), effects);
            carry(i, effects);
            check(i);
        }
    }

    void calm_down() {
        loss_ = double_ = 0;
        cut_.clear();
        for (std::size_t i = 0; i < directors_.size(); ++i) {
            auto& one = directors_[i];
            one.paused_until = {};
            if (!one.channel && random_.chance(50)) start(i);
        }
    }

    // ---- what must hold ---------------------------------------------------------------------------------------

    template <class... Args>
    void note(fmt::format_string<Args...> format, Args&&... args) {
        if (is_reported_)
            transcript_.push_back(fmt::format("{:>6} ", now_ / 1ms) + fmt::format(format, std::forward<Args>(args)...));
    }
    template <class... Args>
    void fail(fmt::format_string<Args...> format, Args&&... args) {
        if (failure_.empty()) failure_ = fmt::format(format, std::forward<Args>(args)...);
    }

    void check(std::size_t which) {
        auto& one = directors_[which];
        std::set<std::string> names;
        for (const auto& member : one.channel->members()) {
            const auto& said = member.last_report;
            const auto other = std::ranges::find(directors_, said.name, &Director::name);
            if (other == directors_.end()) return fail("{} believes in {}", one.name, said.name);
            if (!names.insert(said.name).second) return fail("{} sees {} twice", one.name, said.name);
            auto& before = one.believed[said.name];
            if (said.servers_total < before) return fail("{} went back to an old report of {}", one.name, said.name);
            before = said.servers_total;
            auto expected = other->said[said.servers_total];
            expected.roles.clear();
            expected.config_age = said.config_age;
            if (said != expected) return fail("{} believes what {} never said", one.name, said.name);
        }
    }

    void check(std::size_t which, const Notice& notice) {
        const auto& name = notice.member.last_report.name;
        const auto kind = notice.kind;
        note("{} tells of {}: {}", directors_[which].name, name, static_cast<int>(kind));
        if (kind != Notice::Kind::present && kind != Notice::Kind::gone && kind != Notice::Kind::stopped) return;
        auto& told = directors_[which].told;
        const auto before = told.find(name);
        const bool was_present = before != told.end() && before->second == Notice::Kind::present;
        // A director that was gone can still say goodbye.
        const bool is_late_bye =
            kind == Notice::Kind::stopped && before != told.end() && before->second == Notice::Kind::gone;
        if (was_present == (kind == Notice::Kind::present) && !is_late_bye)
            fail("{} tells twice that {} is {}", directors_[which].name, name, static_cast<int>(kind));
        told[name] = kind;
    }

    static std::vector<std::uint64_t> masters(const Director& one) {
        std::vector<std::uint64_t> out;
        for (const auto& role : one.report.roles)
            if (role.role == heartbeat::RouterRole::master) out.push_back(role.router);
        return out;
    }

    void check_end() {
        const auto runs = [](const Director& one) { return one.channel != nullptr; };
        const auto elected = std::ranges::count_if(directors_, [&runs](const Director& one) {
            return runs(one) && std::ranges::count(masters(one), kElected) != 0;
        });
        if (elected != 1 && std::ranges::any_of(directors_, runs)) fail("VRRP has elected {} masters", elected);
        for (const auto& one : directors_)
            for (const auto& other : directors_)
                if (&one != &other && one.channel) check_pair(one, other);
    }

    void check_pair(const Director& one, const Director& other) {
        const auto members = one.channel->members();
        const auto seen =
            std::ranges::find(members, other.name, [](const auto& member) { return member.last_report.name; });
        const bool is_present = seen != members.end() && seen->state == State::present;
        if (is_present != (other.channel != nullptr))
            return fail("{} sees {} as {}", one.name, other.name, is_present ? "present" : "absent");
        if (!is_present) return;
        if (seen->last_report.servers_total != other.report.servers_total)
            return fail("{} has an old report of {}", one.name, other.name);
        std::vector<std::uint64_t> both;
        std::ranges::set_intersection(masters(one), masters(other), std::back_inserter(both));
        if (seen->contested != both)
            return fail("{} and {} are both master of {} routers, it sees {}", one.name, other.name, both.size(),
                        seen->contested.size());
        const bool can_name = !one.is_earlier && !other.is_earlier && one.weights != other.weights;
        if (seen->difference.has_value() != can_name)
            return fail("{} and {}: a difference is {}named", one.name, other.name, can_name ? "not " : "");
        if (!can_name) return;
        const auto service = static_cast<std::size_t>(std::stoi(seen->difference->setting.object.substr(8)));
        if (one.weights.at(service) == other.weights.at(service))
            fail("{} and {} do not differ in service {}", one.name, other.name, service);
    }

    Random random_;
    bool is_reported_;
    std::string key_;
    std::size_t networks_ = 1;
    int loss_ = 0, double_ = 0;
    Duration slowest_{}, now_{};
    std::vector<Director> directors_;
    std::multimap<Duration, Packet> packets_;
    std::multimap<Duration, SentAdvert> adverts_;
    std::set<std::array<std::size_t, 3>> cut_;  // from, to, network
    std::vector<std::pair<std::size_t, std::vector<std::uint8_t>>> recorded_;
    std::uint32_t serial_ = 0;
    std::string failure_;
    std::vector<std::string> transcript_;
    std::uint64_t steps_ = 0;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::PeersSimulation>(argc, argv);
}
