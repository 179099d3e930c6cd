// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks of a real server. keepalived counts retries after the first failure, so `retry 3` is `fall = 4`. A single
// success brings a server back.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/config/config.hpp"
#include "lvsd/import/keepalived.hpp"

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

std::string text_of_hex(std::string_view text) {
    std::string digits;
    for (const char c : text)
        if (c != ' ') digits += c;
    std::string out;
    for (std::size_t i = 0; i + 1 < digits.size(); i += 2)
        out += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
    return out;
}

class CheckImporter {
public:
    CheckImporter(const Defaults& defaults, const Target& target, Draft& draft)
        : defaults_(defaults), target_(target), draft_(draft) {}

    std::vector<model::Check> read(const Statement& statement, const CheckTimes& outer) {
        check_.kind = defaults_.kind;
        CheckTimes times;
        auto handlers = time_handlers(times, target_, draft_);
        handlers.merge(socket_handlers());
        handlers.merge(kind_handlers(times));
        each_statement(statement, handlers, target_, draft_);
        times = times.over(outer);
        set_times(times);
        if (defaults_.kind == "http" || defaults_.kind == "https") return http_checks(times);
        if (defaults_.kind == "dns") {
            check_.params.try_emplace("name", std::string("."));
            check_.params.try_emplace("type", std::string("SOA"));
        }
        return {check_};
    }

private:
    using Handler = std::function<void(const Statement&)>;

    Handler text(const char* key) {
        return [this, key](const Statement& s) { check_.params.insert_or_assign(key, as_utf8(s.value())); };
    }

    Handlers socket_handlers() {
        const auto address = [](std::optional<IpAddress>& into) {
            return [&into](const Statement& s) { into = IpAddress::parse(s.value()); };
        };
        const auto port = [this](const Statement& s) {
            const auto number = number_in(s, 1, 65535, target_, draft_);
            if (number) check_.port = static_cast<std::uint16_t>(*number);
        };
        return {{"connect_ip", address(check_.address)},
                {"connect_port", port},
                {"bindto", address(check_.source)},
                {"bind_if", [this](const Statement& s) { check_.interface = s.value(); }},
                {"fwmark",
                 [this](const Statement& s) {
                     if (const auto mark = number_in(s, 1, 0xffffffff, target_, draft_))
                         check_.fwmark = Fwmark::make(*mark);
                 }},
                {"host", [this](const Statement& s) { each_statement(s, socket_handlers(), target_, draft_); }}};
    }

    Handlers kind_handlers(CheckTimes& times) {
        if (defaults_.kind == "smtp") return {{"helo_name", text("helo")}};
        if (defaults_.kind == "dns")
            return {{"name", text("name")}, {"type", [this](const Statement& s) { set_record_type(s); }}};
        if (defaults_.kind == "http" || defaults_.kind == "https")
            return {{"url", [this](const Statement& s) { urls_.push_back(s); }}};
        if (defaults_.kind == "udp")
            return {{"payload", [this](const Statement& s) { set_payload(s); }},
                    {"require_reply", [this](const Statement& s) {
                         check_.params.insert_or_assign("reply", true);
                         if (s.words.size() > 1)
                             draft_.warn(s.place, target_,
                                         "any answer will do: the bytes of require_reply are not compared");
                     }}};
        if (defaults_.kind != "script") return {};
        return {
            {"misc_path",
             [this](const Statement& s) { check_.params.insert_or_assign("command", program_in(s.value())); }},
            {"misc_timeout", [this, &times](const Statement& s) { times.timeout = seconds_in(s, target_, draft_); }},
            {"user", text("user")},
            {"misc_dynamic", [this](const Statement& s) {
                 check_.params.insert_or_assign("weight", std::string("exit"));
                 draft_.warn(
                     s.place, target_,
                     "misc_dynamic: the exit statuses 2 to 102 are 0 to 100 percent of the weight, not the weight");
             }}};
    }

    void set_record_type(const Statement& s) {
        std::string type = s.value();
        std::ranges::transform(type, type.begin(),
                               [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c; });
        check_.params.insert_or_assign("type", type);
    }

    void set_payload(const Statement& s) {
        std::string digits;
        for (std::size_t i = 1; i < s.words.size(); ++i)
            digits += s.words[i];
        const bool is_hex = std::ranges::all_of(digits, [](char c) {
            return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F') || c == ' ';
        });
        const auto bytes = is_hex ? text_of_hex(digits) : "";
        if (is_hex && std::ranges::all_of(bytes, [](char c) { return static_cast<unsigned char>(c) < 0x80; }))
            check_.params.insert_or_assign("send", bytes);
        else
            draft_.warn(s.place, target_, "the payload is no text and left out: the check sends an empty datagram");
    }

    void set_times(const CheckTimes& times) {
        const auto least = std::chrono::milliseconds(10);
        check_.interval = std::clamp<Duration>(times.interval.value_or(std::chrono::seconds(60)), least, kDay);
        const auto usual = defaults_.kind == "script" ? check_.interval : Duration(std::chrono::seconds(5));
        check_.timeout =
            std::clamp<Duration>(times.timeout.value_or(usual), std::chrono::milliseconds(1), std::chrono::hours(1));
        check_.rise = 1;
        check_.fall =
            static_cast<std::uint32_t>(std::clamp<std::int64_t>(times.retry.value_or(defaults_.retry) + 1, 1, 1000));
        const auto delay = times.retry_delay.value_or(defaults_.delay);
        if (check_.fall > 1 && delay >= least && delay < check_.interval) check_.fast_interval = delay;
        if (times.alpha.value_or(false)) check_.start = model::Health::down;
    }

    // ---- http: a check for each url

    std::vector<model::Check> http_checks(const CheckTimes& times) {
        if (defaults_.kind == "https") check_.params.emplace("verify", false);
        if (!times.host.empty()) check_.params.insert_or_assign("host", times.host);
        std::vector<model::Check> out;
        for (const auto& url : urls_) {
            auto one = check_;
            read_url(url, one.params);
            if (std::ranges::find(out, one) == out.end()) out.push_back(std::move(one));
        }
        if (out.empty()) out.push_back(check_);
        return out;
    }

    void read_url(const Statement& url, Params& params) {
        bool is_negated = false;
        std::string options;
        each_statement(
            url,
            {{"path", [&](const Statement& s) { params.insert_or_assign("path", as_utf8(s.value())); }},
             {"virtualhost", [&](const Statement& s) { params.insert_or_assign("host", as_utf8(s.value())); }},
             {"status_code", [&](const Statement& s) { set_status(s, params); }},
             {"regex", [&](const Statement& s) { params.insert_or_assign("body_regex", as_utf8(s.value())); }},
             {"regex_no_match", [&](const Statement&) { is_negated = true; }},
             {"regex_options",
              [&](const Statement& s) {
                  for (std::size_t i = 1; i < s.words.size(); ++i)
                      options += s.words[i] == "caseless"    ? "i"
                                 : s.words[i] == "multiline" ? "m"
                                 : s.words[i] == "dotall"    ? "s"
                                                             : "";
              }},
             {"digest",
              [&](const Statement& s) {
                  draft_.warn(
                      s.place, target_,
                      "digest has no counterpart: only the status counts; `body` or `body_regex` look at the page");
              }}},
            target_, draft_);
        auto* regex =
            std::get_if<std::string>(params.contains("body_regex") ? &params.find("body_regex")->second : nullptr);
        if (regex == nullptr) return;
        if (!options.empty()) *regex = fmt::format("(?{}){}", options, *regex);
        if (is_negated) *regex = fmt::format("(?s)\\A(?!.*(?:{}))", *regex);
    }

    void set_status(const Statement& statement, Params& params) {
        std::vector<StatusRange> out;
        for (std::size_t i = 1; i < statement.words.size(); ++i) {
            const std::string_view word = statement.words[i];
            const auto dash = word.find('-');
            const auto first = parse_number(word.substr(0, dash));
            const auto last = dash == std::string_view::npos ? first : parse_number(word.substr(dash + 1));
            if (first && last && *first >= 100 && *first <= *last && *last <= 599)
                out.push_back({static_cast<std::uint16_t>(*first), static_cast<std::uint16_t>(*last)});
        }
        if (!out.empty()) params.insert_or_assign("status", out);
    }

    const Defaults& defaults_;
    const Target& target_;
    Draft& draft_;
    model::Check check_;
    std::vector<Statement> urls_;
};

}  // namespace

CheckTimes CheckTimes::over(const CheckTimes& outer) const {
    const auto either = [](const auto& mine, const auto& other) { return mine ? mine : other; };
    return {either(interval, outer.interval), either(timeout, outer.timeout), either(retry_delay, outer.retry_delay),
            either(retry, outer.retry),       either(alpha, outer.alpha),     host.empty() ? outer.host : host};
}

Handlers time_handlers(CheckTimes& times, const Target& target, Draft& draft) {
    const auto seconds = [&target, &draft](std::optional<Duration>& into) {
        return [&](const Statement& s) { into = seconds_in(s, target, draft); };
    };
    const auto retry = [&](const Statement& s) { times.retry = number_in(s, 0, 999, target, draft); };
    return {{"delay_loop", seconds(times.interval)},
            {"connect_timeout", seconds(times.timeout)},
            {"delay_before_retry", seconds(times.retry_delay)},
            {"retry", retry},
            {"nb_get_retry", retry},
            {"alpha", [&](const Statement& s) { times.alpha = parse_bool(s.value()); }},
            {"virtualhost", [&](const Statement& s) { times.host = as_utf8(s.value()); }}};
}

std::vector<model::Check> checks_in(const Statement& server, const CheckTimes& times, const Target& target,
                                    Draft& draft) {
    std::vector<model::Check> out;
    for (const auto& statement : server.block) {
        const auto defaults = std::ranges::find(kKinds, statement.keyword(), &Defaults::word);
        if (defaults == kKinds.end()) continue;
        if (defaults->kind.empty()) {
            draft.warn(statement.place, target, fmt::format("{} has no counterpart and is left out", defaults->word));
            continue;
        }
        for (auto& check : CheckImporter(*defaults, target, draft).read(statement, times))
            if (std::ranges::find(out, check) == out.end()) out.push_back(std::move(check));
    }
    return out;
}

bool is_check(std::string_view keyword) {
    return std::ranges::find(kKinds, keyword, &Defaults::word) != kKinds.end();
}

}  // namespace lvs::import_from
