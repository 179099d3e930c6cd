// SPDX-License-Identifier: GPL-2.0-or-later
//
// announce_sim: random histories of services that share addresses; program.hpp has its options.
//
// Servers fail and come back, reloads add and remove services, checks take their time, and the director as a whole may
// have to stand back. After every step each address must have the level that a second implementation finds: it keeps the
// whole history, and takes the lowest level that the address deserved within the hold-down. The deadline must be the
// moment of the next change, not earlier and not later.
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/failover/announce/announce.hpp"
#include "tests/sim/program.hpp"
#include "tests/sim/random.hpp"

namespace lvs::sim {
namespace {

using namespace std::chrono_literals;
using announce::Offer;
using announce::Preference;

constexpr int kSteps = 60, kServices = 4, kAddresses = 3;

struct Spell {  // the address deserved this until then
    Preference level = Preference::withdrawn;
    Time until{};
};

class AnnounceSimulation {
public:
    AnnounceSimulation(std::uint64_t seed, bool with_transcript) : random_(seed), is_reported_(with_transcript) {
        hold_ = random_.chance(20) ? 0s : Duration(random_.between(1, 5000) * 1'000'000);
    }

    std::string run() {
        for (int i = 0; i < kSteps; ++i) {
            if (random_.chance(30)) {
                if (auto failure = wait(); !failure.empty()) return failure;
            } else {
                now_ += Duration(random_.between(0, 2000) * 1'000'000);
                change();
            }
            if (auto failure = update(); !failure.empty()) return failure;
        }
        return "";
    }

    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

private:
    struct Service {
        std::vector<IpAddress> addresses;
        bool has_results = false;
        bool had_results = false;
        Preference preference = Preference::withdrawn;
    };

    void change() {
        const auto name = std::string(1, static_cast<char>('a' + random_.between(0, kServices - 1)));
        if (random_.chance(10)) {
            services_.erase(name);
            return;
        }
        if (random_.chance(10)) limit_ = static_cast<Preference>(random_.between(0, 2));
        auto [at, is_new] = services_.try_emplace(name);
        auto& service = at->second;
        if (is_new || random_.chance(5)) {
            service.addresses.clear();
            for (std::uint32_t i = 0; i < kAddresses; ++i)
                if (i == 0 || random_.chance(40)) service.addresses.push_back(IpAddress::from_v4(0xc0000200U + i));
        }
        service.has_results = random_.chance(80);
        service.preference = static_cast<Preference>(random_.between(0, 2));
    }

    [[nodiscard]] std::vector<announce::Announced> ask(Time now) {
        std::vector<Offer> offers;
        for (const auto& [name, service] : services_)
            offers.push_back({name, service.addresses, service.has_results, service.preference});
        ++steps_;
        return ours_.update(now, hold_, offers, limit_);
    }

    // Nothing happens until the deadline, and then something does.
    std::string wait() {
        if (!has_updated_) return "";
        const auto due = ours_.deadline();
        if (due && *due <= now_) return "the deadline is over";
        const auto quiet = due ? *due - 1ns : now_ + 1h;
        if (!ask(quiet).empty()) return "a change before the deadline";
        now_ = quiet;
        if (!due) return "";
        now_ = *due;
        if (ask(now_).empty()) return "no change at the deadline";
        return "";
    }

    // The lowest level of all that the address deserved since `now - hold`.
    [[nodiscard]] Preference expected(const IpAddress& address, Preference deserved) const {
        auto out = deserved;
        for (const auto& spell : history_.at(address))
            if (now_ - spell.until < hold_) out = std::min(out, spell.level);
        return out;
    }

    [[nodiscard]] std::optional<Preference> deserved(const IpAddress& address) const {
        std::vector<Preference> said;
        bool is_there = false, is_complete = true;
        for (const auto& [name, service] : services_) {
            if (std::ranges::find(service.addresses, address) == service.addresses.end()) continue;
            is_there = true;
            if (service.had_results)
                said.push_back(service.preference);
            else
                is_complete = false;
        }
        const auto before = deserved_.find(address);
        if (!is_there || (!is_complete && before == deserved_.end())) return std::nullopt;
        if (said.empty()) return std::min(before->second, limit_);
        const auto count = [&said](Preference level) { return std::ranges::count(said, level); };
        const auto all = static_cast<std::ptrdiff_t>(said.size());
        if (count(Preference::withdrawn) == all) return Preference::withdrawn;
        return std::min(limit_, count(Preference::full) == all ? Preference::full : Preference::low_preference);
    }

    std::string update() {
        const auto before = ours_.levels();
        const auto changes = ask(now_);
        has_updated_ = true;
        for (auto& [name, service] : services_)
            service.had_results = service.had_results || service.has_results;
        std::map<IpAddress, Preference> levels;
        for (std::uint32_t i = 0; i < kAddresses; ++i) {
            const auto address = IpAddress::from_v4(0xc0000200U + i);
            const auto level = deserved(address);
            if (!level) {
                history_.erase(address);
                deserved_.erase(address);
                continue;
            }
            if (const auto last = deserved_.find(address); last != deserved_.end())
                history_[address].push_back({last->second, now_});
            else
                history_[address];
            deserved_[address] = *level;
            levels[address] = expected(address, *level);
            if (is_reported_)
                transcript_.push_back(fmt::format("{} {}: deserves {}, expected {}", now_.time_since_epoch().count(),
                                                  to_string(address), announce::word_of(*level),
                                                  announce::word_of(levels[address])));
        }
        if (levels != ours_.levels()) return "another level than expected";
        std::size_t different = 0;
        for (std::uint32_t i = 0; i < kAddresses; ++i)
            different += level_in(before, i) != level_in(levels, i) ? 1 : 0;
        return changes.size() == different ? "" : "the changes are not the difference";
    }

    static Preference level_in(const std::map<IpAddress, Preference>& levels, std::uint32_t i) {
        const auto found = levels.find(IpAddress::from_v4(0xc0000200U + i));
        return found == levels.end() ? Preference::withdrawn : found->second;
    }

    Random random_;
    bool is_reported_;
    bool has_updated_ = false;
    Duration hold_{};
    Time now_ = Time(1h);
    Preference limit_ = Preference::full;
    std::map<std::string, Service> services_;
    std::map<IpAddress, std::vector<Spell>> history_;
    std::map<IpAddress, Preference> deserved_;
    announce::Announcements ours_;
    std::vector<std::string> transcript_;
    std::uint64_t steps_ = 0;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::AnnounceSimulation>(argc, argv);
}
