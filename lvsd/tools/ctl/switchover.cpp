// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl switchover: makes another director master of everything, and waits until it is.
#include <fmt/core.h>

#include <algorithm>
#include <boost/json.hpp>
#include <thread>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/outcome.hpp"

namespace lvs::ctl {
namespace {

constexpr int kAlone = 3;
constexpr std::uint64_t kTellingUs = 120'000'000;  // lvsd first synchronises all connections

std::vector<std::string> mastered_in(const status::Snapshot& snapshot) {
    std::vector<std::string> out;
    for (const auto& router : snapshot.routers)
        if (std::ranges::count(router.instances, status::RouterState::master, &status::RouterInstance::state) != 0)
            out.push_back(router.name);
    return out;
}

// Why no other director can take over safely. Empty if one can.
std::string blocker_in(const status::Snapshot& snapshot) {
    const auto peers = snapshot.cluster.peers();
    const auto ready = std::ranges::find_if(peers, &status::Peer::ready);
    if (ready == peers.end()) return peers.front().summary;
    if (snapshot.daemon.totals.ipvs_connections() != 0 && (!ready->connections || snapshot.daemon.ipvs.sync.empty()))
        return fmt::format("connections are not synchronised with {}, so they would break", ready->name);
    return {};
}

// Names the services whose connections can break. A refusal would not help, because no switchover can keep them.
void warn_of_losses(const status::Snapshot& snapshot) {
    for (const auto& service : snapshot.services) {
        const bool has_limit = service.full_nat && !service.full_nat->survives_failover;
        const bool is_proxied = service.forward == "proxy";
        if (service.active_connections != 0 && (has_limit || is_proxied))
            fmt::print(stderr, "lvsctl: connections of {} can break ({} open): {}\n", printable(service.name),
                       service.active_connections,
                       is_proxied ? "lvsd-proxy has them" : "full NAT " + service.full_nat->summary);
    }
}

bool follow_others(const status::Snapshot& snapshot, const std::vector<std::string>& routers) {
    // If the adverts do not arrive, only the cluster link shows the new master.
    const bool is_reported = std::ranges::any_of(snapshot.cluster.directors, [](const status::Peer& peer) {
        return peer.state == status::PeerState::present && peer.routers != 0 && peer.masters == peer.routers;
    });
    const auto follows = [is_reported](const status::RouterInstance& instance) {
        return instance.state == status::RouterState::backup && (instance.master || is_reported);
    };
    return std::ranges::all_of(snapshot.routers, [&](const status::Router& router) {
        return std::ranges::count(routers, router.name) == 0 || std::ranges::all_of(router.instances, follows);
    });
}

// Clients of a floating address arrive only after the `claim` of the new master.
bool are_claimed(const status::Snapshot& snapshot) {
    std::uint32_t claims = 0, claimed = 0;
    for (const auto& peer : snapshot.cluster.directors) {
        if (peer.state != status::PeerState::present) continue;
        claims = std::max(claims, peer.claims);
        claimed += peer.claimed;
    }
    return claimed >= claims;
}

class Switchover : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("--timeout", timeout_, "give up if the other director is not master after this time")
            ->check(is_duration())
            ->capture_default_str();
        app.footer(
            "Use it before you stop lvsd or exchange the IPVS module. This director stays backup as after lvsctl "
            "failover.\nExit status: 0 another director is master, or this one was none; 1 it failed; 3 no other "
            "director is known.");
    }

    int run(const Context& context) override {
        const auto before = fetch_snapshot(context);
        if (!before) return kFailed;

        const auto routers = mastered_in(*before);
        report_json(boost::json::serialize(
            boost::json::object{{"routers", boost::json::array(routers.begin(), routers.end())}}));
        report_changed(false);

        if (routers.empty()) return say(context, "This director is not master.");
        if (before->cluster.peers().empty()) return refuse("no other director is known", kAlone);
        if (const auto blocker = blocker_in(*before); !blocker.empty()) return refuse(blocker, kFailed);
        warn_of_losses(*before);

        for (const auto& router : routers) {
            say(context, fmt::format("Handing over {}...", router));

            // With the first router, lvsd verifies that the connections of all routers have arrived.
            const bool is_first = &router == routers.data();
            const std::string action = is_first ? "switchover" : "failover";
            const auto answer = ask(context.source, {"OverrideRouter", {router, action}, kTellingUs});
            report_changed(answer || !is_first);
            if (answer) continue;

            const int status = report_error(answer.error());
            for (const auto& done : std::ranges::subrange(routers.data(), &router))
                fmt::print(stderr, "lvsctl: {0} is handed over already; lvsctl release {0} takes it back\n",
                           printable(done));
            return status;
        }
        return wait(context, routers);
    }

private:
    static int say(const Context& context, const std::string& line) {
        return context.json ? kDone : print(printable(line) + '\n');
    }

    static int refuse(const std::string& why, int status) {
        return report_failure("this director stays master: " + printable(why), status);
    }

    int wait(const Context& context, const std::vector<std::string>& routers) const {
        bool has_moved = false;
        for (const auto end = monotonic_now() + *parse_duration(timeout_); monotonic_now() < end;) {
            const auto snapshot = fetch_snapshot(context);
            if (!snapshot) return kFailed;
            has_moved = follow_others(*snapshot, routers);
            if (has_moved && are_claimed(*snapshot)) return say(context, "Another director is master now.");
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
        }

        if (has_moved)
            return report_failure(
                fmt::format("another director is master, but its claim has not succeeded within {}, so clients may not "
                            "reach it; see lvsctl status there. lvsctl switchover there moves back",
                            timeout_));
        return report_failure(fmt::format("no other director became master within {}; see lvsctl routers", timeout_));
    }

    std::string timeout_ = "30s";
};

constexpr std::array kSwitchover{
    CommandRow{"switchover", "a planned failover: check the other director first, and wait until it is master",
               "lvsctl switchover --timeout 30s", make_command<Switchover>}};

}  // namespace

std::span<const CommandRow> switchover_commands() {
    return kSwitchover;
}

}  // namespace lvs::ctl
