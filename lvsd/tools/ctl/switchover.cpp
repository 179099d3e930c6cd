// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl switchover: makes another director master of everything, and waits until it is.
#include "lvsd/tools/ctl/switchover.hpp"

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

bool is_master(const status::Router& router) {
    return std::ranges::count(router.instances, status::RouterState::master, &status::RouterInstance::state) != 0;
}

std::vector<std::string> mastered_in(const status::Snapshot& snapshot) {
    std::vector<std::string> out;
    for (const auto& router : snapshot.routers)
        if (is_master(router)) out.push_back(router.name);
    return out;
}

// Returns the director that would follow this master, or null if the directors do not rank each other.
const status::RankedDirector* successor_in(const status::Router& router) {
    const auto found = std::ranges::find(router.ranking, false, &status::RankedDirector::is_master);
    return found == router.ranking.end() ? nullptr : &*found;
}

// Why nobody would take the addresses at all. Empty if somebody may, be it a router of another program.
std::string why_nobody_follows(const status::Snapshot& snapshot) {
    bool is_ranked = false;
    for (const auto& router : snapshot.routers) {
        const auto* successor = successor_in(router);
        if (successor == nullptr || !is_master(router)) continue;
        if (!successor->may_hold) return successor->director + " " + successor->reason;
        is_ranked = true;
    }

    const auto peers = snapshot.cluster.peers();
    const bool is_present = std::ranges::count(peers, status::PeerState::present, &status::Peer::state) != 0;
    return is_ranked || is_present || peers.empty() ? "" : peers.front().summary;
}

// Why no other director can take over safely. Empty if one can.
std::string blocker_in(const status::Snapshot& snapshot) {
    for (const auto& router : snapshot.routers) {
        const auto* successor = successor_in(router);
        if (successor != nullptr && is_master(router) && !successor->not_ready_reason.empty())
            return successor->director + " " + successor->not_ready_reason;
    }

    const auto peers = snapshot.cluster.peers();
    const auto ready = std::ranges::find_if(peers, &status::Peer::ready);
    if (ready == peers.end()) return peers.front().summary;
    if (snapshot.own_totals().ipvs_connections() != 0 && (!ready->connections || snapshot.daemon.ipvs.sync.empty()))
        return fmt::format("connections are not synchronised with {}, so they would break", ready->name);
    return {};
}

// Names the services whose connections can break. A refusal would not help, because no switchover can keep them.
void warn_of_losses(const status::Snapshot& snapshot) {
    for (const auto& service : snapshot.services) {
        const bool has_limit = service.full_nat && !service.full_nat->survives_failover;
        const bool is_proxied = service.forward == "proxy";
        const bool is_served_here = std::ranges::contains(service.served_by, snapshot.cluster.name);
        if (is_served_here && service.active_connections != 0 && (has_limit || is_proxied))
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
        const bool has_other_master =
            !is_master(router) && std::ranges::any_of(router.ranking, &status::RankedDirector::is_master);
        return std::ranges::count(routers, router.name) == 0 || has_other_master ||
               std::ranges::all_of(router.instances, follows);
    });
}

// Says which router has become master here again, and why. Empty: none has.
std::string return_in(const status::Snapshot& before, const status::Snapshot& now) {
    for (const auto& router : now.routers) {
        const auto former = std::ranges::find(before.routers, router.name, &status::Router::name);
        if (former == before.routers.end() || !is_master(*former) || !is_master(router)) continue;
        if (router.instances.front().transitions <= former->instances.front().transitions) continue;

        const auto* other = successor_in(router);
        return router.name + " has come back" + (other != nullptr ? ": " + other->director + " " + other->reason : "");
    }
    return {};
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

int say(const Context& context, const std::string& line) {
    return context.json ? kDone : print(printable(line) + '\n');
}

int refuse(const std::string& why, int status) {
    return report_failure("this director stays master: " + printable(why), status);
}

// With a witness, a backup that reaches neither it nor the master waits. The operator may know that the master is off.
int take_over(const Context& context, bool is_dry_run) {
    if (is_dry_run) return say(context, "This director would take over without the witness.");

    const auto answer = ask(context.source, {"Takeover", {CallOptions{{"force", true}}}});
    if (!answer) return report_error(answer.error());
    report_changed(true);
    return say(context,
               "This director takes over. The witness counts again as soon as it or the other directors are back.");
}

bool waits_for_witness(const status::Snapshot& snapshot) {
    return snapshot.has_own_alert(status::AlertKind::no_lease);
}

int show_plan(const Context& context, const status::Snapshot& snapshot, const std::vector<std::string>& routers) {
    for (const auto& router : snapshot.routers) {
        if (std::ranges::count(routers, router.name) == 0) continue;
        const auto* successor = successor_in(router);
        say(context, fmt::format("{} would go to {}.", router.name,
                                 successor != nullptr ? successor->director : "another director"));
    }
    return kDone;
}

int wait_for_successor(const Context& context, const status::Snapshot& before, const std::string& timeout) {
    const auto routers = mastered_in(before);
    bool has_moved = false;
    for (const auto end = monotonic_now() + *parse_duration(timeout); monotonic_now() < end;) {
        const auto snapshot = fetch_snapshot(context);
        if (!snapshot) return kFailed;
        if (const auto back = return_in(before, *snapshot); !back.empty()) return report_failure(printable(back));

        has_moved = follow_others(*snapshot, routers);
        if (has_moved && are_claimed(*snapshot)) return say(context, "Another director is master now.");
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }

    if (has_moved)
        return report_failure(
            fmt::format("another director is master, but its claim has not succeeded within {}, so clients may not "
                        "reach it; see lvsctl status there. lvsctl switchover there moves back",
                        timeout));
    return report_failure(fmt::format("no other director became master within {}; see lvsctl routers", timeout));
}

class Switchover : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("--timeout", options_.timeout, "give up if the other director is not master after this time")
            ->check(is_duration())
            ->capture_default_str();
        app.add_flag(
            "--force", options_.force,
            "on the master: move even to a director that is not ready. On a backup that waits for the witness: "
            "take over, because the other directors are switched off");
        app.add_flag("--dry-run", options_.is_dry_run, "only say where the addresses would go");
        app.footer(
            "This director stays backup until the new master has a fault, or until lvsctl enable --director. For "
            "maintenance use lvsctl drain --director.\nExit status: 0 another director is master, or this one was "
            "none; "
            "1 it failed; 3 no other director is known.");
    }

    int run(const Context& context) override {
        const auto before = fetch_snapshot(context);
        if (!before) return kFailed;

        if (options_.force && before->cluster.witness.forced) {
            report_json(R"({"routers":[]})");
            report_changed(false);
            return say(context, "This director has already taken over.");
        }

        const int status = hand_over(context, *before, options_);
        if (status != kDone || !mastered_in(*before).empty()) return status;
        if (options_.force && waits_for_witness(*before)) return take_over(context, options_.is_dry_run);
        if (waits_for_witness(*before))
            return report_failure("nobody is known to serve; if the other directors are switched off, add --force");
        return say(context, "This director is not master.");
    }

private:
    HandoverOptions options_;
};

constexpr std::array kSwitchover{
    CommandRow{"switchover", "a planned failover: check the other director first, and wait until it is master",
               "lvsctl switchover --timeout 30s", make_command<Switchover>}};

}  // namespace

int hand_over(const Context& context, const status::Snapshot& before, const HandoverOptions& options) {
    const auto routers = mastered_in(before);
    report_json(
        boost::json::serialize(boost::json::object{{"routers", boost::json::array(routers.begin(), routers.end())}}));
    report_changed(false);
    if (routers.empty()) return kDone;

    if (const auto why = why_nobody_follows(before); !why.empty()) return refuse(why, kFailed);
    if (!options.force) {
        if (before.cluster.peers().empty()) return refuse("no other director is known", kAlone);
        if (const auto blocker = blocker_in(before); !blocker.empty())
            return refuse(blocker + "; to move anyway, add --force", kFailed);
    }
    warn_of_losses(before);
    if (options.is_dry_run) return show_plan(context, before, routers);

    for (const auto& router : routers) {
        say(context, fmt::format("Handing over {}...", router));

        // With the first router, lvsd verifies that the connections of all routers have arrived.
        const bool is_first = &router == routers.data();
        const std::string action = is_first && !options.force ? "switchover" : "failover";
        const auto answer = ask(context.source, {"OverrideRouter", {router, action}, kTellingUs});
        report_changed(answer || !is_first);
        if (answer) continue;

        const int status = report_error(answer.error());
        for (const auto& done : std::ranges::subrange(routers.data(), &router))
            fmt::print(stderr, "lvsctl: {0} is handed over already; lvsctl release {0} takes it back\n",
                       printable(done));
        return status;
    }
    return wait_for_successor(context, before, options.timeout);
}

std::span<const CommandRow> switchover_commands() {
    return kSwitchover;
}

}  // namespace lvs::ctl
