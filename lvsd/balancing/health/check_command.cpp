// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/check_command.hpp"

#include <fmt/format.h>

#include <algorithm>
#include "lvsd/base/text.hpp"
#include "lvsd/config/model/proxied_check.hpp"

namespace lvs::director {
namespace {

// Whether the check has an ordinary socket, and no other keys of its kind than these.
bool has_only(const engine::CheckWanted& wanted, std::initializer_list<std::string_view> keys) {
    const auto& check = *wanted.check;
    return !wanted.via_mark && !check.source && check.interface.empty() && !check.fwmark && !check.proxy_protocol &&
           std::ranges::all_of(check.params,
                               [keys](const auto& entry) { return std::ranges::count(keys, entry.first) != 0; });
}

}  // namespace

std::string check_command(const engine::CheckWanted& wanted, const engine::ServerId& server, std::size_t nth,
                          const std::string& config_path) {
    const auto& check = *wanted.check;
    const auto text = [&check](std::string_view key) {
        const auto* value = param<std::string>(check.params, key);
        return value == nullptr ? std::string() : *value;
    };
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(check.timeout).count();

    if (check.kind == "tcp" && has_only(wanted, {"close"}))
        return fmt::format("nc -vz -w {} {} {}", seconds, to_string(wanted.target.address), wanted.target.port);

    // `path` is secret, and every user can read the alerts.
    if (check.kind == "http" && has_only(wanted, {"http", "path", "host", "status", "role", model::kIsProxied}) &&
        text("http") != "2" && text("path") == "/")
        return fmt::format("curl -sv -m {} {}{}", seconds,
                           text("host").empty() ? "" : "-H " + shell_word("Host: " + text("host")) + " ",
                           shell_word("http://" + to_string(wanted.target) + text("path")));

    auto command = "lvsctl run-check " + shell_word(server.first + "/" + to_string(server.second));
    if (nth != 1) command += fmt::format(" --nth {}", nth);
    if (wanted.via_mark) command += fmt::format(" --mark {}", wanted.via_mark->mark);
    if (config_path != "/etc/lvsd/lvsd.toml") command += " --config " + shell_word(config_path);
    return command;
}

}  // namespace lvs::director
