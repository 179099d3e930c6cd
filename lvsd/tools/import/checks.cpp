// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks of a real server. keepalived counts retries after the first failure, so `retry 3` is `fall = 4`. A single
// success brings a server back.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "lvsd/base/text.hpp"
#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

constexpr Duration kDay = std::chrono::hours(24);

struct Defaults {
    std::string_view word, kind;
    std::int64_t retry = 1;
    Duration delay = std::chrono::seconds(1);  // before a retry; 0: use delay_loop
};
constexpr std::array<Defaults, 10> kKinds{{{"TCP_CHECK", "tcp"},
                                           {"HTTP_GET", "http", 1, std::chrono::seconds(3)},
                                           {"SSL_GET", "https", 1, std::chrono::seconds(3)},
                                           {"SMTP_CHECK", "smtp"},
                                           {"DNS_CHECK", "dns", 3, Duration(0)},
                                           {"MISC_CHECK", "script", 0},
                                           {"UDP_CHECK", "udp"},
                                           {"PING_CHECK", "icmp"},
                                           {"FILE_CHECK", ""},
                                           {"BFD_CHECK", ""}}};

// Joins the arguments of a statement, as in `payload 70 69 6e67`. Returns nothing unless they are pairs of `digits`.
std::optional<std::string> hex_in(const Statement& s, std::string_view digits) {
    std::string joined;
    for (std::size_t i = 1; i < s.size(); ++i)
        joined += lower_case(s.take(i));
    std::erase(joined, ' ');
    if (joined.size() % 2 != 0 || joined.find_first_not_of(digits) != std::string::npos) return std::nullopt;
    return joined;
}

// Where a check connects: the block of the check, or a `host` block of SMTP_CHECK.
struct Connection {
    model::Check check;
    std::optional<Duration> timeout;
    friend bool operator==(const Connection&, const Connection&) = default;
};

std::optional<Duration> timeout_in(const Statement& s, const Scope& scope) {
    const auto time = seconds_in(s, std::chrono::microseconds(1), std::chrono::microseconds(0xffffffff), scope);
    return time ? std::optional(scope.fit(*time, std::chrono::milliseconds(1), std::chrono::hours(1), s)) : time;
}

Handlers connection_handlers(Connection& out, const Scope& scope) {
    auto& check = out.check;
    const auto address = [&scope](std::optional<IpAddress>& into) {
        return [&](const Statement& s) {
            into = IpAddress::parse(s.take());
            if (!into) scope.leave_out(s, "expected an address");
        };
    };

    return {{"connect_ip", address(check.address)},
            {"connect_port",
             [&](const Statement& s) {
                 if (const auto port = number_in(s, 1, 65535, scope)) check.port = static_cast<std::uint16_t>(*port);
             }},
            {"connect_timeout",
             [&](const Statement& s) {
                 if (const auto time = timeout_in(s, scope)) out.timeout = time;
             }},
            {"bindto", address(check.source)},
            {"bind_if", [&](const Statement& s) { check.interface = s.take(); }},
            {"fwmark", [&](const Statement& s) {
                 if (const auto mark = number_in(s, 0, 0xffffffff, scope)) check.fwmark = Fwmark::make(*mark);
             }}};
}

// ---- url

void add_statuses(const Statement& s, std::vector<StatusRange>& into) {
    for (std::size_t i = 1; i < s.size(); ++i) {
        const std::string_view word = s.peek(i);
        const auto dash = word.find('-');
        const auto first = parse_number(word.substr(0, dash));
        const auto last = dash == std::string_view::npos ? first : parse_number(word.substr(dash + 1));
        if (!first || !last || *first < 100 || *first > *last || *last > 599) continue;
        into.push_back({static_cast<std::uint16_t>(*first), static_cast<std::uint16_t>(*last)});
        s.take(i);
    }
}

// Options that a pattern cannot set for itself stay in the account.
void add_regex_options(const Statement& s, std::string& letters) {
    constexpr std::array<std::pair<std::string_view, char>, 6> kLetters{{{"caseless", 'i'},
                                                                         {"multiline", 'm'},
                                                                         {"dotall", 's'},
                                                                         {"ungreedy", 'U'},
                                                                         {"dupnames", 'J'},
                                                                         {"no_auto_capture", 'n'}}};
    for (std::size_t i = 1; i < s.size(); ++i)
        for (const auto& [word, letter] : kLetters)
            if (s.take_if(i, word)) letters += letter;
}

std::optional<Params> url_in(const Statement& url, const Scope& scope) {
    Params params;
    std::vector<StatusRange> statuses;
    std::string regex;
    std::string options;
    bool is_negated = false;
    const Handlers handlers{{"path", [&](const Statement& s) { params.insert_or_assign("path", s.take()); }},
                            {"virtualhost", [&](const Statement& s) { params.insert_or_assign("host", s.take()); }},
                            {"sni_name", [&](const Statement& s) { params.insert_or_assign("server_name", s.take()); }},
                            {"status_code", [&](const Statement& s) { add_statuses(s, statuses); }},
                            {"regex",
                             [&](const Statement& s) {
                                 if (s.size() == 2)
                                     regex = s.take();
                                 else
                                     scope.ignore(s, "expected one pattern, in quotes if it has spaces");
                             }},
                            {"regex_no_match", [&](const Statement&) { is_negated = true; }},
                            {"regex_options", [&](const Statement& s) { add_regex_options(s, options); }}};
    each_statement(block_of(url, scope), Block::url, handlers, scope);

    if (!params.contains("path")) {
        scope.ignore(url, "it has no path");
        return std::nullopt;
    }
    if (!statuses.empty()) params.emplace("status", statuses);

    if (regex.empty()) {
        if (is_negated || !options.empty())
            scope.note(url.place, "keepalived ignores regex_no_match and regex_options without regex");
        return params;
    }
    if (!options.empty()) regex = fmt::format("(?{}){}", options, regex);
    params.emplace("body_regex", is_negated ? fmt::format("\\A(?![\\s\\S]*(?:{}))", regex) : regex);
    return params;
}

class CheckImporter {
public:
    CheckImporter(const Statement& statement, const Defaults& defaults, const Globals& globals, const Scope& scope)
        : statement_(statement), defaults_(defaults), globals_(globals), scope_(scope) {}

    // A check for each url, or for each host.
    std::vector<model::Check> read(const CheckTimes& outer) {
        auto handlers = time_handlers(times_, Block::check, scope_);
        if (!is("script")) handlers.merge(connection_handlers(own_, scope_));
        if (is("http") || is("https"))
            handlers.merge(http_handlers());
        else
            handlers.merge(is("script") ? script_handlers() : other_handlers());
        each_statement(block_of(statement_, scope_), Block::check, handlers, scope_);

        times_ = times_.over(outer);
        if (!settle()) return {};
        if (hosts_.empty() || own_ != Connection()) hosts_.insert(hosts_.begin(), own_);
        if (urls_.empty()) urls_.emplace_back();

        std::vector<model::Check> checks;
        for (const auto& host : hosts_)
            for (const auto& url : urls_) {
                auto& check = checks.emplace_back(host.check);
                check.kind = defaults_.kind;
                check.params = url;
                check.params.edit().insert(params_.begin(), params_.end());
                set_times(check, host.timeout);
            }
        return checks;
    }

private:
    [[nodiscard]] bool is(std::string_view kind) const { return defaults_.kind == kind; }

    Handlers http_handlers() {
        return {{"url",
                 [this](const Statement& s) {
                     if (auto url = url_in(s, scope_)) urls_.push_back(std::move(*url));
                 }},
                {"sni_name",
                 [this](const Statement& s) {
                     if (is("https"))
                         params_.insert_or_assign("server_name", s.take());
                     else
                         scope_.ignore(s, "HTTP_GET has no TLS");
                 }},
                {"nb_get_retry", time_handlers(times_, Block::check, scope_).at("retry")},
                {"virtualhost", [this](const Statement& s) { times_.host = s.take(); }}};
    }

    Handlers script_handlers() {
        return {{"misc_path", [this](const Statement& s) { command_ = program_in(s, scope_).value_or(command_); }},
                {"misc_timeout",
                 [this](const Statement& s) {
                     const auto seconds = number_in(s, 0, 4294, scope_);
                     if (seconds == 0)
                         own_.timeout.reset();
                     else if (seconds)
                         own_.timeout = scope_.fit(std::chrono::seconds(*seconds), {}, std::chrono::hours(1), s);
                 }},
                {"user", [this](const Statement& s) { user_ = user_in(s, 1); }},
                {"misc_dynamic", [this](const Statement& s) {
                     params_.insert_or_assign("weight", std::string("exit"));
                     scope_.warn(
                         s.place,
                         "misc_dynamic: the exit statuses 2 to 102 are 0 to 100 percent of the weight, not the weight");
                 }}};
    }

    Handlers other_handlers() {
        if (is("smtp"))
            return {{"helo_name", [this](const Statement& s) { params_.insert_or_assign("helo", s.take()); }},
                    {"host", [this](const Statement& s) {
                         auto handlers = connection_handlers(hosts_.emplace_back(), scope_);
                         handlers.merge(time_handlers(times_, Block::check, scope_));
                         each_statement(block_of(s, scope_), Block::check, handlers, scope_);
                     }}};

        if (is("dns"))
            return {{"name",
                     [this](const Statement& s) {
                         if (!params_.edit().emplace("name", s.take()).second) scope_.ignore(s, "the first one counts");
                     }},
                    {"type", [this](const Statement& s) { set_record_type(s); }}};

        if (!is("udp")) return {};
        return {{"payload", [this](const Statement& s) { set_payload(s); }},
                {"require_reply", [this](const Statement& s) { set_reply(s); }}};
    }

    void set_record_type(const Statement& s) {
        std::string type = s.take();
        std::ranges::transform(type, type.begin(),
                               [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c; });

        if (is_among(type, "RRSIG DNSKEY"))
            scope_.leave_out(s, "lvsd does not ask for this type");
        else if (!is_among(type, "A NS CNAME SOA MX TXT AAAA"))
            scope_.ignore(s, "it knows no such type");
        else
            params_.insert_or_assign("type", type);
    }

    void set_payload(const Statement& s) {
        const auto digits = hex_in(s, "0123456789abcdef");
        if (!digits) {
            scope_.leave_out(s, "expected pairs of hexadecimal digits; the check sends an empty datagram");
            return;
        }

        const auto bytes = from_hex(*digits).value();
        const auto is_text = [](char c) { return (c >= ' ' && c <= '~') || c == '\r' || c == '\n'; };
        params_.erase("send");
        params_.erase("send_hex");
        if (std::ranges::all_of(bytes, is_text))
            params_.emplace("send", bytes);
        else
            params_.emplace("send_hex", *digits);
    }

    void set_reply(const Statement& s) {
        params_.insert_or_assign("reply", true);
        const auto digits = hex_in(s, "0123456789abcdefx");
        if (!digits)
            scope_.drop(s, true, "expected pairs of hexadecimal digits or XX; any response will do");
        else if (!digits->empty())
            params_.insert_or_assign("expect_hex", *digits);
    }

    // Adds keepalived's defaults. False: keepalived ignores the check.
    bool settle() {
        const bool is_http = is("http") || is("https");
        if ((is_http && urls_.empty()) || (is("script") && command_.empty())) {
            scope_.ignore(statement_, is_http ? "it has no url with a path" : "it has no misc_path");
            return false;
        }

        if (is_http && !times_.host.empty()) params_.emplace("host", times_.host);
        if (is("https")) params_.emplace("verify", false);
        if (is("dns"))
            params_.edit().insert(
                {{"name", std::string(".")}, {"type", std::string("SOA")}, {"protocol", std::string("udp")}});
        if (is("icmp") && own_.check.port) {
            own_.check.port.reset();
            scope_.note(statement_.place, "PING_CHECK has no use for connect_port");
        }
        if (is("script")) {
            warn_if_disabled(command_, user_, statement_.place, globals_, scope_);
            params_.emplace("command", command_);
            params_.emplace("user", user_.empty() ? globals_.script_user : user_);
        }
        return true;
    }

    void set_times(model::Check& check, std::optional<Duration> timeout) const {
        check.interval = times_.interval.value_or(std::chrono::seconds(60));
        const auto inherited = is("script") ? check.interval : times_.timeout.value_or(std::chrono::seconds(5));
        check.timeout = scope_.fit(timeout.value_or(inherited), {}, std::chrono::hours(1), statement_);
        check.rise = 1;
        check.fall = static_cast<std::uint32_t>(times_.retry.value_or(defaults_.retry) + 1);

        const auto delay = times_.retry_delay.value_or(defaults_.delay);
        if (check.fall > 1 && delay < check.interval) check.fast_interval = delay;
        if (check.fall > 1 && delay > check.interval)
            scope_.at("check").warn(
                statement_.place,
                fmt::format("delay_before_retry is {}, but lvsd retries after `interval` at the latest",
                            lvs::to_string(delay)));
        if (check.fall == 1 && times_.retry_delay)
            scope_.at("check").note(statement_.place, "delay_before_retry has no effect without retries");

        if (times_.alpha.value_or(false)) check.start = model::Health::down;
    }

    const Statement& statement_;
    const Defaults& defaults_;
    const Globals& globals_;
    const Scope& scope_;
    CheckTimes times_;
    Connection own_;
    std::vector<Connection> hosts_;
    Params params_;
    std::vector<Params> urls_;
    Words command_;
    std::string user_;
};

}  // namespace

CheckTimes CheckTimes::over(const CheckTimes& outer) const {
    const auto either = [](const auto& mine, const auto& other) { return mine ? mine : other; };
    return {either(interval, outer.interval), either(timeout, outer.timeout), either(retry_delay, outer.retry_delay),
            either(retry, outer.retry),       either(alpha, outer.alpha),     host.empty() ? outer.host : host};
}

Handlers time_handlers(CheckTimes& times, Block block, const Scope& scope) {
    constexpr Duration kShortest = std::chrono::milliseconds(10);
    const bool is_inner = block == Block::check;
    Handlers handlers{{"delay_loop",
                       [&, kShortest](const Statement& s) {
                           if (const auto time = seconds_in(s, std::chrono::microseconds(1), Duration::max(), scope))
                               times.interval = scope.fit(*time, kShortest, kDay, s);
                       }},
                      {"delay_before_retry",
                       [&, kShortest](const Statement& s) {
                           if (const auto time = seconds_in(s, {}, Duration::max(), scope))
                               times.retry_delay = scope.fit(*time, kShortest, kDay, s);
                       }},
                      {"retry",
                       [&, is_inner](const Statement& s) {
                           const auto retry = number_in(s, is_inner ? 0 : 1, 0xffffffff, scope,
                                                        is_inner ? Digits::leading : Digits::only);
                           if (retry) times.retry = scope.fit(*retry, 0, 999, s);
                       }},
                      {"alpha", [&, block](const Statement& s) {
                           if (const auto value = block == Block::service ? true : bool_in(s, scope))
                               times.alpha = value;
                       }}};
    if (is_inner) return handlers;

    handlers.emplace("connect_timeout", [&](const Statement& s) {
        if (const auto time = timeout_in(s, scope)) times.timeout = time;
    });
    handlers.emplace("virtualhost", [&](const Statement& s) { times.host = s.take(); });
    return handlers;
}

std::vector<model::Check> checks_in(const Statement& statement, const CheckTimes& times, const Globals& globals,
                                    const Scope& scope) {
    const auto defaults = std::ranges::find(kKinds, statement.keyword(), &Defaults::word);
    if (!defaults->kind.empty()) return CheckImporter(statement, *defaults, globals, scope).read(times);
    scope.drop(statement, true, fmt::format("{} has no counterpart and is left out", defaults->word));
    return {};
}

bool is_check(std::string_view keyword) {
    return std::ranges::find(kKinds, keyword, &Defaults::word) != kKinds.end();
}

}  // namespace lvs::import_from
