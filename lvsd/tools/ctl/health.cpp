// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl health: one line and an exit status, for the probes of a container.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/outcome.hpp"

namespace lvs::ctl {
namespace {

// Some engines replace an unhealthy container. So an alert counts only if this director does not do its work.
bool is_own_failure(const status::Alert& alert) {
    using enum status::AlertKind;
    constexpr std::array kOwn{starting,         self_check, table, drift,         listen,       checker,
                              two_masters,      no_lease,   claim, config_behind, router_fault, router_failed,
                              address_conflict, announce};
    return std::ranges::contains(kOwn, alert.kind);
}

class HealthProbe : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_flag("--live", is_live_, "only check that lvsd answers");
        app.footer(
            "Exit status: 0 this director works, as master or as backup; 1 it does not, or lvsd does not answer.");
    }
    int run(const Context& context) override {
        report_json(R"({"healthy":false})");
        const auto overview = fetch_overview(context.source, {});
        if (!overview) return report_error(overview.error());

        const auto alerts = overview->own_alerts();
        if (const auto failure = std::ranges::find_if(alerts, is_own_failure); failure != alerts.end() && !is_live_)
            return report_failure(fmt::format("unhealthy: {}{}{}", failure->summary,
                                              failure->detail.empty() ? "" : ": ", failure->detail));

        if (context.json) return report_json(R"({"healthy":true})");
        const auto others = alerts.empty() ? "" : fmt::format("; alerts in lvsctl status: {}", alerts.size());
        return print(fmt::format("{}{}\n", is_live_ ? "lvsd answers" : "this director works", others));
    }

private:
    bool is_live_ = false;
};

constexpr std::array kHealthCommands{CommandRow{"health", "exit with 0 if this director works; for probes",
                                                "lvsctl health --live", make_command<HealthProbe>}};

}  // namespace

std::span<const CommandRow> health_commands() {
    return kHealthCommands;
}

}  // namespace lvs::ctl
