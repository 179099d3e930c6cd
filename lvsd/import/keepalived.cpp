// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/import/keepalived.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/import/formats.hpp"

namespace lvs::import_from {
namespace {

// The number that strtol(3) finds: that of the leading digits, or 0.
std::int64_t leading_number(std::string_view text) {
    const auto sign = text.starts_with('-') || text.starts_with('+') ? 1U : 0U;
    const auto digits = text.substr(0, text.find_first_not_of("0123456789", sign));
    if (digits.size() == sign) return 0;
    return parse_integer(digits).value_or(text.starts_with('-') ? -0xffffffffLL : 0x100000000LL);
}

// keepalived does not start if an argument is missing, and only keepalived may know a parameter.
bool has_value(const Statement& statement, const Scope& scope) {
    if (statement.size() > 1 && statement.peek().find("${") == std::string::npos) return true;
    scope.leave_out(statement, "expected a number");
    return false;
}

// ---- mail

std::optional<bool> alert_in(const Statement& block, std::string_view word = "smtp_alert") {
    std::optional<bool> out;
    for (const auto& line : block.block)
        if (const auto value = parse_bool(line.peek()); value && line.keyword() == word) out = value;
    return out;
}

// Many files have addresses for mail, but nothing that sends any. Only real servers send mail by default.
void warn_of_mail(const std::vector<Statement>& statements, Draft& draft) {
    std::optional<Place> recipients;
    bool has_server = false;
    std::optional<bool> of_routers;
    std::optional<bool> of_checks;
    for (const auto& statement : statements) {
        if (statement.keyword() != "global_defs") continue;
        for (const auto& line : statement.block) {
            if (line.keyword() == "notification_email" && !line.block.empty()) recipients = line.place;
            has_server = has_server || line.keyword() == "smtp_server";
        }
        if (const auto value = alert_in(statement)) of_routers = of_checks = value;
        if (const auto value = alert_in(statement, "smtp_alert_vrrp")) of_routers = value;
        if (const auto value = alert_in(statement, "smtp_alert_checker")) of_checks = value;
    }
    const auto server_alerts = [&](const Statement& server) {
        return std::ranges::any_of(server.block, is_check, &Statement::keyword) &&
               alert_in(server).value_or(of_checks.value_or(true));
    };
    const auto alerts = [&](const Statement& s) {
        if (s.keyword() == "virtual_server")
            return alert_in(s).value_or(of_checks.value_or(false)) || std::ranges::any_of(s.block, server_alerts);
        return is_among(s.keyword(), "vrrp_instance vrrp_sync_group") &&
               alert_in(s).value_or(of_routers.value_or(false));
    };
    if (recipients && has_server && std::ranges::any_of(statements, alerts))
        draft.warn(
            *recipients, {},
            "mail alerts have no counterpart: alert on the metrics, or let a program in [notify] send mail by SMTP");
}

// ---- global_defs

constexpr std::string_view kParts =
    "vrrp_instance vrrp_sync_group vrrp_script vrrp_track_process vrrp_track_file track_file virtual_server "
    "virtual_server_group";

void read_global_block(const Statement& statement, bool is_late, Globals& out, const Scope& scope) {
    const Handlers handlers{
        {"vrrp_version",
         [&](const Statement& s) {
             out.version = static_cast<std::uint8_t>(number_in(s, 2, 3, scope).value_or(out.version));
         }},
        {"vrrp_strict", [&](const Statement&) { out.is_strict = true; }},
        {"v3_checksum_as_v2",
         [&](const Statement& s) { out.has_v2_checksum = bool_in(s, scope).value_or(out.has_v2_checksum); }},
        {"script_user",
         [&](const Statement& s) {
             if (s.size() < 2) return scope.ignore(s, "expected a user");
             out.script_user = user_in(s, 1);
             out.lacks_script_user = false;
         }},
        {"enable_script_security",
         [&](const Statement& s) {
             out.has_script_security = true;
             scope.note(s.place, "enable_script_security: lvsd does not check who can change a program");
         }},
        {"vrrp_startup_delay",
         [&](const Statement& s) {
             const auto delay = seconds_in(s, std::chrono::milliseconds(1), std::chrono::seconds(4294), scope);
             if (!delay) return;
             out.startup_delay = scope.fit(*delay, {}, std::chrono::hours(1), s);
             scope.warn(s.place, "vrrp_startup_delay: lvsd waits for startup_delay whenever the interface comes up");
         }},
        {"vrrp_garp_master_delay", [&](const Statement& s) { read_garp(s, out.garp_delay, scope); }},
        {"vrrp_garp_master_refresh", [&](const Statement& s) { read_garp(s, out.garp_refresh, scope); }},
    };
    each_statement(block_of(statement, scope), Block::globals, handlers, scope);
    for (const auto& line : statement.block)
        if (is_late && is_among(line.keyword(), "script_user vrrp_garp_master_delay vrrp_garp_master_refresh"))
            scope.warn(line.place,
                       fmt::format("keepalived applies {} only to the blocks below it; here all have it", line.text()));
}

}  // namespace

std::optional<std::int64_t> number_in(const Statement& statement, std::int64_t least, std::int64_t most,
                                      const Scope& scope, Digits digits) {
    if (!has_value(statement, scope)) return std::nullopt;
    const auto number = leading_number(statement.peek());
    const bool is_exact = parse_integer(statement.take()).has_value();
    if (number < least || number > most || (!is_exact && digits == Digits::only)) {
        scope.ignore(statement, fmt::format("expected a number from {} to {}", least, most));
        return std::nullopt;
    }
    if (!is_exact) scope.warn(statement.place, fmt::format("keepalived 2.2 reads {} as {}", statement.text(), number));
    return number;
}

// keepalived removes the point, pads the word with zeros and reads microseconds. A unit cuts the zeros off.
std::optional<Duration> seconds_in(const Statement& statement, Duration least, Duration most, const Scope& scope) {
    if (!has_value(statement, scope)) return std::nullopt;
    auto word = statement.take();
    const auto exact = parse_seconds(word);
    std::erase(word, '.');
    const auto micros = leading_number(word);
    const auto time = exact.value_or(std::chrono::microseconds(micros));
    if (time < least || time > most) {
        scope.ignore(statement, most == Duration::max() ? "expected a positive number of seconds"
                                                        : fmt::format("expected seconds without a unit, from {} to {}",
                                                                      lvs::to_string(least), lvs::to_string(most)));
        return std::nullopt;
    }
    if (!exact)
        scope.warn(statement.place, fmt::format("keepalived reads {} as {} microseconds", statement.text(), micros));
    return time;
}

std::optional<bool> bool_in(const Statement& statement, const Scope& scope) {
    const auto value = parse_bool(statement.take());
    if (!value) scope.ignore(statement, "expected on, off, true, false, yes or no");
    return value;
}

void read_garp(const Statement& statement, std::optional<Duration>& into, const Scope& scope) {
    const bool is_delay = statement.keyword().ends_with("delay");
    if (const auto seconds = number_in(statement, 0, is_delay ? 4294 : 0xffffffff, scope))
        into = scope.fit(std::chrono::seconds(*seconds), {}, std::chrono::hours(is_delay ? 1 : 24), statement);
}

std::vector<Statement> import_keepalived(const SourceFile& file, const Options& options, Draft& draft) {
    auto statements = read_blocks(file, options, draft);
    const Scope scope(draft);
    Globals globals;
    globals.options = &options;
    if (options.has_user) globals.lacks_script_user = !options.has_user("keepalived_script");
    if (options.has_user && !globals.lacks_script_user) globals.script_user = "keepalived_script";
    bool is_late = false;
    Handlers handlers{{"global_defs", [&](const Statement& s) { read_global_block(s, is_late, globals, scope); }}};
    const auto parts = split_command(kParts);
    for (const auto& part : parts)  // their names and blocks stay in the account for the functions below
        handlers.emplace(part, [&](const Statement&) { is_late = true; });
    draft.is_recognised = statements.empty() || std::ranges::any_of(statements, [&](const Statement& s) {
                              return handlers.contains(s.keyword()) || is_keyword(s.keyword(), Block::root);
                          });
    each_statement(statements, Block::root, handlers, scope);
    warn_of_mail(statements, draft);
    import_routers(statements, globals, draft);
    import_services(statements, globals, draft);
    return statements;
}

}  // namespace lvs::import_from
