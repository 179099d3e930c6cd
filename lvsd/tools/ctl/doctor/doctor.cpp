// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/doctor/doctor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <utility>

#include <boost/json/serialize.hpp>
#include "lvsd/base/text.hpp"
#include "lvsd/tools/ctl/cells.hpp"

namespace lvs::ctl {
namespace {

using namespace status;

// The failures that clients have now come first, then those that they would have after a failover or a restart.
int rank_of(const Finding& finding) {
    constexpr std::array kLater{AlertKind::no_standby, AlertKind::config_invalid, AlertKind::config_fork,
                                AlertKind::config_behind};
    if (!finding.is_urgent) return 2;
    if (finding.kind == AlertKind::no_certificate) return -1;  // it is the cause of a failed self-check
    return std::ranges::count(kLater, finding.kind) != 0 ? 1 : 0;
}

bool answers_directly(const Server& server) {
    return server.forward == "dr" || server.forward == "tun";
}

bool explains(const CheckedFile::Remark& warning, const Alert& alert) {
    if (!warning.blocked_service.empty())
        return alert.kind == AlertKind::no_answers && alert.service == warning.blocked_service;
    return warning.host_fault != HostFault::none && alert.possible_cause == warning.host_fault;
}

class Doctor {
public:
    explicit Doctor(const Facts& facts) : facts_(facts) {}

    std::vector<Finding> run() {
        check_file();

        if (!facts_.now) {
            add("lvsd does not answer on this machine", facts_.unreachable,
                fmt::format("{}; {}", facts_.host.start, facts_.host.log));
            out_.back().is_urgent = true;
            if (!facts_.file.errors.empty()) out_.front().is_urgent = true;
            std::ranges::stable_sort(out_, {}, rank_of);
            return std::move(out_);
        }

        for (const auto& alert : facts_.now->daemon.alerts)
            if (!is_reported(alert)) out_.push_back(alert);
        for (const auto& router : facts_.now->routers)
            for (const auto& instance : router.instances) {
                const auto name = fmt::format("virtual router {} ({})", router.name, to_string(instance.family));
                check_adverts(router, instance, name);
                check_adverts_arrive(router, instance, name);
            }
        check_conflicts();

        std::ranges::stable_sort(out_, {}, rank_of);
        return std::move(out_);
    }

private:
    void add(std::string summary, std::string detail, std::string command) {
        out_.push_back({std::move(summary), std::move(detail), std::move(command)});
    }

    // The last finding stands for the first such alert, if there is one.
    void take_rank(const std::function<bool(const Alert&)>& is_explained) {
        const auto& alerts = facts_.now->daemon.alerts;
        const auto found = std::ranges::find_if(alerts, is_explained);
        if (found == alerts.end()) return;
        out_.back().kind = found->kind;
        out_.back().is_urgent = found->is_urgent;
    }

    // Whether `lvsd --check` has found this fault. Its warning is more precise than our own finding.
    [[nodiscard]] bool is_warned(HostFault fault) const {
        return fault != HostFault::none &&
               std::ranges::count(facts_.file.warnings, fault, &CheckedFile::Remark::host_fault) != 0;
    }

    // ---- the file and the machine --------------------------------------------------------------------------

    void check_file() {
        const auto& file = facts_.file;
        if (!file.errors.empty()) {
            add(fmt::format("{} has {} error{}, so lvsd would not start with it", file.path, file.errors.size(),
                            file.errors.size() == 1 ? "" : "s"),
                fmt::format("{}: {}", file.errors.front().place, file.errors.front().message),
                fmt::format("lvsd --check --config {}", file.path));
            if (facts_.now) take_rank([](const Alert& alert) { return alert.kind == AlertKind::config_invalid; });
        }

        for (const auto& warning : file.warnings) {
            add(warning.message, warning.place,
                warning.command.empty() ? fmt::format("edit {}, then: lvsctl apply", file.path) : warning.command);
            if (facts_.now) take_rank([&warning](const Alert& alert) { return explains(warning, alert); });
        }
    }

    [[nodiscard]] bool is_reported(const Alert& alert) const {
        if (alert.kind == AlertKind::config_invalid) return !facts_.file.errors.empty();
        return is_warned(alert.possible_cause);
    }

    // ---- virtual routers -----------------------------------------------------------------------------------

    [[nodiscard]] const RouterInstance* earlier(const Router& router, Family family) const {
        if (!facts_.earlier) return nullptr;
        for (const auto& each : facts_.earlier->routers)
            for (const auto& instance : each.instances)
                if (each.name == router.name && instance.family == family) return &instance;
        return nullptr;
    }

    // Adverts that this router has discarded since the earlier snapshot.
    void check_adverts(const Router& router, const RouterInstance& instance, const std::string& name) {
        const auto* before = earlier(router, instance.family);
        if (before == nullptr) return;

        const std::map<std::string, std::uint64_t> had(before->ignored.begin(), before->ignored.end());
        bool has_finding = false;  // one about another director is enough
        for (const auto& [reason, count] : instance.ignored) {
            const auto old = had.find(reason);
            if (reason == "not-running" || count <= (old == had.end() ? 0 : old->second)) continue;

            const auto told = std::ranges::find_if(facts_.events.rbegin(), facts_.events.rend(), [&](const auto& each) {
                return each.name == "vrrp-problem" && each.event.object == router.name &&
                       detail_in(each.event, "discard") == reason;
            });
            auto detail = told == facts_.events.rend() ? fmt::format("{}: {}", reason, count) : told->event.reason;

            if (reason == "carp") {
                add(name + " has the same id as a CARP group on its network", std::move(detail),
                    fmt::format("choose another vrid in [virtual_router.{}] on all directors, or another vhid for CARP",
                                router.name));
            } else if (!has_finding) {
                has_finding = true;
                add(name + " discards adverts of another director, so both can be master", std::move(detail),
                    fmt::format("lvsd --print-effective | grep -A40 'virtual_router.{}'  # compare both directors",
                                router.name));
            }
        }
    }

    // The other master answers by unicast on the router's link, but none of its adverts arrives.
    void check_adverts_arrive(const Router& router, const RouterInstance& instance, const std::string& name) {
        const auto* before = earlier(router, instance.family);
        if (before == nullptr || before->adverts_received != instance.adverts_received ||
            before->ignored != instance.ignored || is_warned(HostFault::adverts_dropped))
            return;

        for (const auto& peer : facts_.now->cluster.peers())
            for (const auto& path : peer.paths)
                if (std::ranges::count(peer.contested, router.name) != 0 && path.is_mutual &&
                    path.interface == router.interface) {
                    add(fmt::format("{} gets no adverts from {}; a firewall or the rules of a cloud network can "
                                    "drop IP protocol 112",
                                    name, peer.name),
                        fmt::format("UDP from {} arrives on {}, but no advert does", to_string(path.address),
                                    path.interface),
                        fmt::format("timeout 5 tcpdump -ni {} vrrp  # on both", path.interface));
                    return;
                }
    }

    // lvsd repeats the event every ten minutes while the conflict lasts.
    void check_conflicts() {
        std::map<std::string, const events::Event*> last;  // by address and host
        for (const auto& each : facts_.events)
            if (each.name == "two-masters" && each.event.to == "settled")
                last.clear();  // that host was the other director
            else if (each.name == "address-conflict" && each.event.to == "settled")
                std::erase_if(last, [&each](const auto& entry) { return entry.second->object == each.event.object; });
            else if (each.name == "address-conflict" && facts_.now->taken - each.event.time < std::chrono::minutes(10))
                last[detail_in(each.event, "address") + ' ' + detail_in(each.event, "mac")] = &each.event;

        for (const auto& [key, event] : last)
            add(event->message,
                fmt::format("its ARP packet arrived {} ago", short_span(facts_.now->taken - event->time)),
                "sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2  # on that host, if it is a "
                "real server");
    }

    const Facts& facts_;
    std::vector<Finding> out_;
};

}  // namespace

std::vector<Finding> diagnose(const Facts& facts) {
    return Doctor(facts).run();
}

std::string findings_text(const std::vector<Finding>& findings, const View& view) {
    if (findings.empty()) return "No finding: this director is healthy.\n";

    Lines lines;
    if (const auto& worst = findings.front(); worst.is_urgent) {  // on one line, for a pager or a chat
        wrap(lines, {worst.summary + (worst.detail.empty() ? "" : ": ") + worst.detail, Style::bad}, kAnyWidth,
             "Urgent: ");
        lines.emplace_back();
    }

    for (std::size_t i = 0; i < findings.size(); ++i) {
        const auto& finding = findings[i];
        if (i != 0) lines.emplace_back();
        wrap(lines, {finding.summary, Style::bold}, view.width, fmt::format("{}. ", i + 1), 3);
        if (finding.since != WallTime{})
            wrap(lines, {short_span(view.now - finding.since) + " ago"}, view.width, "   when:     ", 13);
        wrap(lines, {finding.detail}, view.width, "   evidence: ", 13);
        wrap(lines, {finding.command}, view.width, "   command:  ", 13);
    }
    return to_text(lines, view.color);
}

std::string untested_text(const Snapshot& snapshot, const View& view) {
    std::vector<std::string> names;
    for (const auto& service : snapshot.services) {
        const auto takes_clients_path = [&](const Check& check) {
            if (service.addresses.empty()) return snapshot.daemon.ipvs.via_entries != 0;
            return check.target.starts_with(to_string(service.addresses.front()));
        };
        const auto is_untested = [&](const Server& server) {
            return answers_directly(server) && !server.is_sorry &&
                   std::ranges::none_of(server.checks, takes_clients_path);
        };
        if (!service.is_leaving && std::ranges::any_of(service.servers, is_untested)) names.push_back(service.name);
    }
    if (names.empty()) return {};

    const auto more = and_more(names.size() - 1);
    Lines lines;
    wrap(lines,
         {fmt::format("whether the servers of {}{} answer on the VIP. Their responses bypass the director. "
                      "To test that, add via = 'service' to the check.",
                      names.front(), more)},
         view.width, "Not tested: ");
    return to_text(lines, view.color);
}

std::string notes_text(const Snapshot& snapshot, const View& view) {
    Lines lines;
    for (const auto& note : snapshot.daemon.notes)
        wrap(lines, {note}, view.width, "Note: ");
    return to_text(lines, view.color);
}

std::string findings_json(const std::vector<Finding>& findings) {
    boost::json::array out;
    for (const auto& each : findings)
        out.push_back(boost::json::object{
            {"summary", to_utf8(each.summary)}, {"detail", to_utf8(each.detail)}, {"command", to_utf8(each.command)}});
    return boost::json::serialize(out) + '\n';
}

}  // namespace lvs::ctl
