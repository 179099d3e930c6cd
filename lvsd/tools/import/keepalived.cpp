// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/keepalived.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/mail.hpp"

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

constexpr std::string_view kMailWords =
    "notification_email notification_email_from smtp_server smtp_connect_timeout smtp_helo_name smtp_alert "
    "smtp_alert_vrrp smtp_alert_checker no_email_faults no_checker_emails";

// Sets the defaults of smtp_alert. Returns whether keepalived can send mail.
bool read_alert_defaults(Globals& out) {
    std::optional<bool> of_all;
    bool has_recipient = false;
    bool has_server = false;
    for (const auto* line : out.mail_lines) {
        const auto& word = line->keyword();
        has_recipient = has_recipient || (word == "notification_email" && !line->block.empty());
        has_server = has_server || (word == "smtp_server" && line->size() > 1);
        if (word == "smtp_alert") of_all = parse_bool(line->peek());
        if (word == "smtp_alert_vrrp") out.alerts_routers = parse_bool(line->peek());
        if (word == "smtp_alert_checker") out.alerts_checks = parse_bool(line->peek());
    }

    if (!out.alerts_routers) out.alerts_routers = of_all;
    if (!out.alerts_checks) out.alerts_checks = of_all;
    return has_recipient && has_server;
}

void read_mail_line(const Statement& line, Mail& mail, const Scope& scope) {
    const auto& word = line.keyword();
    if (word == "notification_email") {
        for (const auto& each : line.block)
            if (auto address = mail_word(each, 0, scope); !address.empty()) mail.to.push_back(std::move(address));
    } else if (word == "smtp_server") {
        mail.place = line.place;
        mail.server = mail_word(line, 1, scope);
        if (!mail.server.empty() && parse_number(line.peek(2)) && parse_port(line.peek(2)))
            mail.server = (mail.server.contains(':') ? '[' + mail.server + ']' : mail.server) + ':' + line.take(2);
    } else if (is_among(word, "notification_email_from smtp_helo_name")) {
        auto& into = word == "smtp_helo_name" ? mail.helo : mail.from;
        into = mail_word(line, 1, scope);
    } else if (word == "smtp_connect_timeout") {
        scope.drop(line, false, "smtp_connect_timeout: `timeout` limits the time for the whole mail");
    } else if (word == "no_email_faults") {
        scope.drop(line, false, "no_email_faults: lvsd also reports the faults of a router");
    } else if (word == "no_checker_emails") {
        scope.drop(line, false, "no_checker_emails: lvsd reports servers, and never single checks");
    } else {
        static_cast<void>(bool_in(line, scope));
    }
}

// Many files have addresses for mail, but nothing that sends any.
void read_mail(const Globals& globals, Draft& draft) {
    const bool sends = globals.mail != nullptr && !globals.mail->only.empty();
    std::string words;
    for (const auto* line : globals.mail_lines)
        if (!is_among(line->keyword() + ",", words)) words += line->keyword() + ", ";

    for (const auto* line : globals.mail_lines)
        if (sends)
            read_mail_line(*line, *globals.mail, Scope(draft, {"notify", "command"}));
        else
            Scope(draft).drop(*line, false,
                              words.substr(0, words.size() - 2) + ": keepalived sends no mail with this file");
    if (sends && (globals.mail->to.empty() || globals.mail->server.empty())) globals.mail->only.clear();
}

// ---- global_defs

constexpr std::string_view kParts =
    "vrrp_instance vrrp_sync_group vrrp_script vrrp_track_process vrrp_track_file track_file virtual_server "
    "virtual_server_group";

void read_global_block(const Statement& statement, bool is_late, Globals& out, const Scope& scope) {
    Handlers handlers{
        {"vrrp_version",
         [&](const Statement& s) {
             out.version = static_cast<std::uint8_t>(number_in(s, 2, 3, scope).value_or(out.version));
         }},
        {"vrrp_strict", [&](const Statement&) { out.is_strict = true; }},
        {"v3_checksum_as_v2",
         [&](const Statement& s) { out.has_v2_checksum = bool_in(s, scope).value_or(out.has_v2_checksum); }},
        {"script_user",
         [&](const Statement& s) {
             if (s.size() < 2) {
                 scope.ignore(s, "expected a user");
                 return;
             }
             out.script_user = user_in(s, 1);
             out.lacks_script_user = false;
         }},
        {"enable_script_security",
         [&](const Statement& s) {
             out.has_script_security = true;
             scope.note(s.place, "enable_script_security: in lvsd, root never runs a program that others can change");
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

    const auto mail_words = split_command(kMailWords);
    for (const auto& word : mail_words)  // read_mail() takes the arguments
        handlers.emplace(word, [&](const Statement& s) { out.mail_lines.push_back(&s); });
    each_statement(block_of(statement, scope), Block::globals, handlers, scope);

    for (const auto& line : statement.block)
        if (is_late && is_among(line.keyword(), "script_user vrrp_garp_master_delay vrrp_garp_master_refresh"))
            scope.warn(line.place,
                       fmt::format("keepalived applies {} only to the blocks below it; here all have it", line.text()));
}

}  // namespace

std::optional<std::int64_t> number_in(const Statement& statement, std::int64_t least, std::int64_t max,
                                      const Scope& scope, Digits digits) {
    if (!has_value(statement, scope)) return std::nullopt;
    const auto number = leading_number(statement.peek());
    const bool is_exact = parse_integer(statement.take()).has_value();
    if (number < least || number > max || (!is_exact && digits == Digits::only)) {
        scope.ignore(statement, fmt::format("expected a number from {} to {}", least, max));
        return std::nullopt;
    }
    if (!is_exact) scope.warn(statement.place, fmt::format("keepalived 2.2 reads {} as {}", statement.text(), number));
    return number;
}

// keepalived removes the point, pads the word with zeros and reads microseconds. A unit cuts the zeros off.
std::optional<Duration> seconds_in(const Statement& statement, Duration least, Duration max, const Scope& scope) {
    if (!has_value(statement, scope)) return std::nullopt;
    auto word = statement.take();
    const auto exact = parse_seconds(word);
    std::erase(word, '.');
    const auto micros = leading_number(word);
    const auto time = exact.value_or(std::chrono::microseconds(micros));

    if (time < least || time > max) {
        scope.ignore(statement, max == Duration::max() ? "expected a positive number of seconds"
                                                       : fmt::format("expected seconds without a unit, from {} to {}",
                                                                     lvs::to_string(least), lvs::to_string(max)));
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

void read_alert(const Statement& statement, std::optional<bool>& into, const Globals& globals, const Scope& scope) {
    if (globals.mail == nullptr)
        scope.drop(statement, false, "smtp_alert: keepalived sends no mail without notification_email and smtp_server");
    else if (const auto value = bool_in(statement, scope))
        into = value;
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

    if (read_alert_defaults(globals)) globals.mail = &draft.mails.emplace_back();
    import_routers(statements, globals, draft);
    import_services(statements, globals, draft);
    read_mail(globals, draft);
    lift_sandbox(draft);
    return statements;
}

}  // namespace lvs::import_from
