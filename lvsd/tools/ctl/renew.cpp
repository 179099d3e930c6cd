// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsctl certificates renew`.
#include <fmt/format.h>

#include <set>
#include <thread>

#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/change.hpp"

namespace lvs::ctl {
namespace {

class RenewCertificates : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("HOST", host_, "a host, as `lvsctl certificates` shows it; default: all by ACME");
        app.add_flag("--wait", waits_, "wait for the orders, and fail if one fails");
        app.footer("Each certificate gets a new private key. The present one serves until its successor has come.");
    }
    int run(const Context& context) override {
        const auto answer = ask(context.source, {"RenewCertificates", {host_}});
        if (!answer) return report_error(answer.error());
        report_changed(true);
        report_json(*answer);

        const auto document = boost::json::parse(*answer);
        std::set<std::string> hosts;
        for (const auto& host : document.at("hosts").as_array())
            hosts.insert(text_of(host));

        if (waits_) return await_orders(context, hosts);
        if (context.json) return kDone;
        return print(fmt::format("Ordering {}. `lvsctl certificates` shows the result.\n", fmt::join(hosts, ", ")));
    }

private:
    // An order has ended once there is a time for the next one.
    static int await_orders(const Context& context, std::set<std::string> open) {
        int status = kDone;
        while (!open.empty()) {
            std::this_thread::sleep_for(std::chrono::milliseconds(500));
            const auto snapshot = fetch_snapshot(context);
            if (!snapshot) return kFailed;

            const auto& all = snapshot->certificates;
            for (const auto& host : std::exchange(open, {})) {
                const auto found = std::ranges::find_if(
                    all, [&host](const auto& each) { return each.file.empty() && each.names == std::vector{host}; });
                if (found == all.end())
                    status = report_failure(host + " no longer gets its certificate by ACME");
                else if (!found->error.empty())
                    status = report_failure(fmt::format("{}: {}; lvsd tries again", host, printable(found->error)));
                else if (found->next_order == status::WallTime{})
                    open.insert(host);
                else if (!context.json && print(host + " has a new certificate.\n") != kDone)
                    return kFailed;
            }
        }
        return status;
    }

    std::string host_;
    bool waits_ = false;
};

constexpr std::array kRenew{CommandRow{"certificates renew", "order certificates by ACME again, now",
                                       "lvsctl certificates renew www.example.org --wait",
                                       make_command<RenewCertificates>}};

}  // namespace

std::span<const CommandRow> renew_commands() {
    return kRenew;
}

}  // namespace lvs::ctl
