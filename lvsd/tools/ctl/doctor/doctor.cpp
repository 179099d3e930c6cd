// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/doctor/doctor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <ranges>
#include <utility>

#include <boost/json/serialize.hpp>
#include "lvsd/base/text.hpp"
#include "lvsd/tools/ctl/cells.hpp"

namespace lvs::ctl {
namespace {

using namespace status;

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
            std::ranges::stable_partition(out_, &Finding::is_urgent);
            return std::move(out_);
        }

        add_alerts();
        for (const auto& router : facts_.now->routers)
            for (const auto& instance : router.instances) {
                const auto name = fmt::format("virtual router {} ({})", router.name, to_string(instance.family));
                check_adverts(router, instance, name);
                check_adverts_arrive(router, instance, name);
            }
        check_conflicts();
        return std::move(out_);
    }

private:
    void add(std::string summary, std::string detail, std::string command) {
        out_.push_back({std::move(summary), std::move(detail), std::move(command)});
    }

    // The urgent alerts keep their order, and each comes after the findings in the file that explain it.
    void add_alerts() {
        const auto& alerts = facts_.now->daemon.alerts;
        auto unplaced = std::exchange(out_, {});
        std::vector<Finding> warnings;

        for (std::size_t position = 0; position < alerts.size(); ++position) {
            const auto& alert = alerts[position];
            for (const auto& [finding, explained] : std::views::zip(unplaced, explained_)) {
                if (explained != position || !alert.is_urgent) continue;

                finding.is_urgent = true;
                out_.push_back(finding);
            }
            if (!is_reported(alert)) (alert.is_urgent || alert.is_secondary ? out_ : warnings).push_back(alert);
        }

        std::erase_if(unplaced, [](const Finding& finding) { return finding.is_urgent; });
        out_.append_range(unplaced);
        out_.append_range(warnings);
    }

    // Notes the first of this director's alerts that the last finding in the file explains.
    void note_explained(const std::function<bool(const Alert&)>& is_explained) {
        if (!facts_.now) return;

        const auto& alerts = facts_.now->daemon.alerts;
        const auto found =
            std::ranges::find_if(alerts, [&](const Alert& alert) { return is_own(alert) && is_explained(alert); });
        explained_.push_back(static_cast<std::size_t>(found - alerts.begin()));
    }

    [[nodiscard]] bool is_own(const Alert& alert) const { return alert.is_on(facts_.now->cluster.name); }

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
            note_explained([](const Alert& alert) { return alert.kind == AlertKind::config_invalid; });
        }

        for (const auto& warning : file.warnings) {
            add(warning.message, warning.place,
                warning.command.empty() ? fmt::format("edit {}, then: lvsctl apply", file.path) : warning.command);
            note_explained([&warning](const Alert& alert) { return explains(warning, alert); });
        }
    }

    [[nodiscard]] bool is_reported(const Alert& alert) const {
        if (!is_own(alert)) return false;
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
    std::vector<std::size_t> explained_;  // for each finding in the file: the position of its alert, or the end
};

}  // namespace

std::vector<Finding> diagnose(const Facts& facts) {
    return Doctor(facts).run();
}

std::string findings_text(const std::vector<Finding>& findings, const Facts& facts, const View& view) {
    if (findings.empty()) return "No finding: this director is healthy.\n";

    // A finding in the file is more precise than its alert. But the members of a cluster must say the same.
    const bool is_shared = facts.now && facts.now->cluster.reports.size() > 1 && !facts.now->daemon.alerts.empty();
    const auto& headline = is_shared ? facts.now->daemon.alerts.front() : findings.front();

    Lines lines;
    if (headline.is_urgent) {  // on one line, for a pager or a chat
        wrap(lines, {alert_text(headline), Style::bad}, kAnyWidth, "Urgent: ");
        lines.emplace_back();
    }

    for (std::size_t i = 0; i < findings.size(); ++i) {
        const auto& finding = findings[i];
        if (i != 0) lines.emplace_back();
        const auto title = (finding.is_secondary ? "also " : "") + alert_title(finding);
        wrap(lines, {title, Style::bold}, view.width, fmt::format("{}. ", i + 1), 3);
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
        out.push_back(boost::json::object{{"summary", to_utf8(alert_title(each))},
                                          {"detail", to_utf8(each.detail)},
                                          {"command", to_utf8(each.command)}});
    return boost::json::serialize(out) + '\n';
}

}  // namespace lvs::ctl
