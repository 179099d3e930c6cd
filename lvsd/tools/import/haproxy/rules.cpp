// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules of haproxy.cfg: http-request, http-response, tcp-request, redirect, use_backend, and their older forms.
#include <fmt/format.h>

#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

// "\1" becomes "${1}". `skipped`: so many groups of the original have no counterpart.
std::string with_groups(std::string text, int skipped = 0) {
    for (auto at = text.find('\\'); at != text.npos && at + 1 < text.size(); at = text.find('\\', at + 1))
        if (const int group = text[at + 1] - '0'; group > skipped && group <= 9)
            text.replace(at, 2, fmt::format("${{{}}}", group - skipped));
    return text;
}

// The arguments of "name(a,b)" at the end of an expression.
Words arguments_of(const std::string& expression, std::size_t open) {
    Words out(1);
    for (const char c : expression.substr(open + 1, expression.size() - open - 2)) {
        if (c == ',')
            out.emplace_back();
        else
            out.back().push_back(c);
    }
    return out;
}

class RuleReader {
public:
    RuleReader(const Statement& line, Proxy& proxy, File& file)
        : line_(line), proxy_(proxy), file_(file), rule_{.source = &line} {}

    bool read() {
        const auto& word = line_.keyword();
        if (word == "http-request") return read_request_rule();
        if (word == "http-response" || word == "http-after-response")
            return read_header_rule(1) && add(word == "http-response" ? proxy_.response_rules : proxy_.after_rules);
        if (word == "monitor" && line_.peek() == "fail") return answer(503, 2) && add(proxy_.monitor_failures);
        if (is_among(word, "reqidel rspidel"))
            return read_old_removal() && add(word == "reqidel" ? proxy_.late_rules : proxy_.response_rules);
        if (word == "tcp-request") return read_tcp_rule();
        if (word == "redirect") return read_redirect(1) && add(proxy_.late_rules);
        if (word == "use_backend") return read_switch();
        if (word == "block") return read_block();
        if (word == "reqadd" || word == "rspadd")
            return read_old_header() && add(word == "reqadd" ? proxy_.late_rules : proxy_.response_rules);
        if (word == "reqrep" || word == "reqirep") return read_old_rewrite();
        if (word == "unique-id-header") {
            rule_ = {.kind = Rule::Kind::add_header, .source = &line_, .name = line_.peek(), .value = "${request_id}"};
            next_ = 2;
            return add(proxy_.late_rules);
        }

        if (word != "monitor-uri" || !answer(200, 2)) return false;
        proxy_.monitor.clear();
        if (!add(proxy_.monitor)) return false;

        const auto& uri = line_.peek();
        auto test = read_test({"path", uri.substr(0, uri.find('?'))}, file_);
        if (uri.contains('?')) test.set.match.query = {uri.substr(uri.find('?') + 1)};
        file_.scope.note(line_.place, "lvsd also answers the monitor's path if it has a further query");
        proxy_.monitor.back().condition = {Term{Literal{test}}};
        proxy_.monitor.back().answer = model::Respond{200, "Service ready.\n"};
        return true;
    }

private:
    // The words up to `next_` are understood, and a condition may follow.
    bool add(std::vector<Rule>& list) {
        auto condition = read_condition(line_, next_, proxy_, file_);
        if (!condition) return false;
        rule_.condition = *std::move(condition);
        take_from(line_, 0);
        list.push_back(rule_);
        return true;
    }

    bool answer(std::uint16_t status, std::size_t next) {
        rule_.kind = Rule::Kind::answer;
        rule_.answer = model::Respond{status};
        next_ = next;
        return true;
    }

    bool drop(std::string text) const {
        file_.scope.drop(line_, false, std::move(text));
        return true;
    }

    // It acts before all rules of `http-request`, wherever it stands.
    bool read_block() {
        auto& rules = proxy_.request_rules;
        if (!answer(403, 1) || !add(rules)) return false;
        std::ranges::rotate(rules, rules.end() - 1);
        return true;
    }

    bool read_header_rule(std::size_t at) {
        const auto& action = line_.peek(at);
        rule_.name = line_.peek(at + 1);
        if (action == "replace-header") return read_replacement(at + 2);

        rule_.kind = Rule::Kind::del_header;
        if (action == "set-header") rule_.kind = Rule::Kind::set_header;
        if (action == "add-header") rule_.kind = Rule::Kind::add_header;

        next_ = at + (action == "del-header" ? 2 : 3);
        const auto value = action == "del-header" ? "" : read_format(line_.peek(at + 2), file_);
        rule_.value = value.value_or("");
        return value && is_among(action, "set-header add-header del-header");
    }

    bool read_replacement(std::size_t at) {
        const auto value = read_format(line_.peek(at + 1), file_);
        rule_.kind = Rule::Kind::replace_header;
        rule_.header_regex = line_.peek(at);
        rule_.value = with_groups(value.value_or(""));
        next_ = at + 2;
        return value && !rule_.header_regex.contains(" =>") && !rule_.value.contains('\\');
    }

    // rspidel ^Server:.*
    bool read_old_removal() {
        const auto& text = line_.peek();
        const auto colon = text.find(':');
        if (!text.starts_with('^') || colon == text.npos || !is_among(text.substr(colon), ": :.* :.*$")) return false;
        rule_.kind = Rule::Kind::del_header;
        rule_.name = text.substr(1, colon - 1);
        next_ = 2;
        return regex_for(rule_.name) == rule_.name;
    }

    bool read_old_header() {
        const auto& text = line_.peek();
        const auto colon = text.find(':');
        if (colon == text.npos) return false;
        rule_ = {.kind = Rule::Kind::add_header,
                 .source = &line_,
                 .name = text.substr(0, colon),
                 .value = std::string(trim(text.substr(colon + 1)))};
        next_ = 2;
        return true;
    }

    // HAProxy searches the whole URL, and lvsd only the path. That is the same if the last group takes the rest.
    bool rewrite_url(const std::string& regex, const std::string& text) {
        rule_.kind = Rule::Kind::rewrite;
        rule_.regex = regex;
        rule_.value = text;
        return (regex.ends_with("(.*)") || regex.ends_with("(.*)$")) && !regex.contains("\\?") && text.ends_with('}') &&
               !text.contains('?');
    }

    // reqrep ^([^\ :]*)\ /old/(.*) \1\ /new/\2
    bool read_old_rewrite() {
        const auto &regex = line_.peek(), &text = line_.peek(2);
        const auto end = regex.find(") ");
        if (!regex.starts_with("^([^ ") || end == regex.npos || !text.starts_with("\\1 ")) return false;
        const auto path = regex.substr(end + 2);
        if (path == "/(.*)" && text == "\\1 /\\2") return drop("a `reqrep` that changes nothing is left out");
        next_ = 3;
        return rewrite_url((line_.keyword() == "reqirep" ? "(?i)^" : "^") + path, with_groups(text.substr(3), 1)) &&
               add(proxy_.late_rules);
    }

    bool read_rewrite() {
        const auto& action = line_.peek();
        rule_.kind = Rule::Kind::rewrite;
        next_ = action.starts_with("set-") ? 3 : 4;
        const auto& text = line_.peek(next_ - 1);

        if (const std::string_view regsub = action == "set-uri" ? "%[url,regsub(^" : "%[path,regsub(^";
            next_ == 3 && text.starts_with(regsub) && text.ends_with(")]")) {
            auto arguments = arguments_of(text.substr(0, text.size() - 1), regsub.size() - 2);
            if (arguments.size() == 3 && arguments.back().empty()) arguments.pop_back();
            const auto prefix = arguments[0].substr(1);
            if (action == "set-uri" && (!prefix.starts_with('/') || regex_for(prefix) != prefix)) return false;
            if (arguments.back().ends_with('/') && !prefix.contains("/?") && !prefix.ends_with('/'))
                file_.scope.warn(line_.place, "where this rule makes two slashes of one, the server now gets only one");
            if (arguments.size() != 2 || arguments[0].find_first_of("(|") != std::string::npos) return false;
            std::tie(rule_.regex, rule_.value) = std::pair(arguments[0] + "(.*)", arguments[1] + "${1}");
            return true;
        }

        const auto value = read_format(text, file_);
        if (!value || action == "set-uri") return false;
        if (action == "replace-uri")
            return !line_.peek(2).contains("://") && rewrite_url(line_.peek(2), with_groups(*value));
        rule_.regex = action == "set-path" ? "" : line_.peek(2);
        rule_.value = with_groups(*value);
        return true;
    }

    bool read_redirect(std::size_t at) {
        std::string kind, query = "${query}";
        std::optional<std::string> target;
        rule_.kind = Rule::Kind::answer;
        auto& redirect = rule_.answer.emplace<model::Redirect>();

        for (next_ = at; is_among(line_.peek(next_), "location prefix scheme code drop-query"); ++next_) {
            const auto& word = line_.peek(next_);
            if (word == "drop-query") {
                query.clear();
            } else if (const auto& value = line_.peek(++next_); word == "code") {
                redirect.status = static_cast<std::uint16_t>(parse_number(value).value_or(0) % 1000);
            } else {
                kind = word;
                target = line_.keyword() == "redirect" ? std::optional(value) : read_format(value, file_);
            }
        }
        if (!target) return false;

        if (redirect.status == 302) redirect.status = 0;
        if (kind == "location")
            redirect.url = *target;
        else if (kind == "scheme")
            redirect.url = *target + "://${authority}${path}" + query;
        else
            redirect.url = (*target == "/" ? "" : *target) + "${path}" + query;
        return true;
    }

    // The arguments of deny and return.
    bool read_answer(std::uint16_t status) {
        answer(status, 2);
        auto& respond = std::get<model::Respond>(rule_.answer);
        for (; next_ < line_.size() && !is_among(line_.peek(next_), "if unless"); next_ += 2) {
            const auto &word = line_.peek(next_), &value = line_.peek(next_ + 1);
            const auto header = word == "hdr" ? read_format(line_.peek(next_ + 2), file_) : std::nullopt;
            const auto files = word == "file" && file_.options.read_files
                                   ? file_.options.read_files(file_.path_of(value))
                                   : std::vector<SourceFile>();

            if (const auto number = parse_number(value);
                is_among(word, "status deny_status") && number && *number >= 200 && *number < 600)
                respond.status = static_cast<std::uint16_t>(*number);
            else if (word == "string" || word == "lf-string" || files.size() == 1)
                respond.body = files.empty() ? value : files.front().text;
            else if (word == "content-type" && value != "text/plain")
                rule_.answer_headers.push_back("Content-Type: " + value);
            else if (header)
                rule_.answer_headers.push_back(value + ": " + *header);
            else if (word != "content-type")
                return false;

            if (word == "lf-string" && value.contains('%'))
                file_.scope.warn(line_.place, "a `body` of lvsd is a fixed text; remove the parts with % from it");
            if (header) ++next_;
        }
        return true;
    }

    // Returns the value of `rate_limit_by` for the key of `track-sc`. Empty: lvsd has none.
    static std::string rate_key_of(const std::string& key) {
        if (key == "src") return "client";
        if (key == "path") return "path";

        const auto inner = key.substr(key.find('(') + 1, key.size() - key.find('(') - 2);
        const auto fetch = key.ends_with(')') && !key.contains(',') ? key.substr(0, key.find('(')) : key;
        if (is_among(fetch, "hdr req.hdr req.fhdr")) return "header " + inner;
        if (is_among(fetch, "req.cook cook")) return "cookie " + inner;
        if (is_among(fetch, "url_param urlp")) return "query " + inner;
        return {};
    }

    // "track-sc0 src table limits"
    bool read_tracking(std::size_t at) {
        rule_.kind = Rule::Kind::track;
        rule_.name = line_.peek(at).substr(8);
        rule_.value = rate_key_of(line_.peek(at + 1));

        const bool names_table = line_.peek(at + 2) == "table";
        rule_.table = names_table ? line_.peek(at + 3) : proxy_.name;
        next_ = at + (names_table ? 4 : 2);
        return !rule_.value.empty();
    }

    bool read_request_rule() {
        const auto& action = line_.peek();
        if (action == "capture" || action == "set-log-level")
            return drop("lvsd writes to the journal, in its own format");
        if (action.starts_with("set-var(")) {
            proxy_.request_rules.push_back(
                {.kind = Rule::Kind::set_variable, .source = &line_, .name = action.substr(8, action.size() - 9)});
            return drop("a rule that uses a variable has its expression instead, or a remark");
        }
        if (action == "use-service" && line_.peek(2) == "prometheus-exporter") {
            file_.scope.note(line_.place, "lvsd serves its metrics on `listen` of [metrics]");
            proxy_.is_for_operators = true;
            return answer(404, 3) && add(proxy_.request_rules);
        }
        if (action == "set-src") {
            file_.scope.leave_out(line_,
                                  "put the proxies that may name a client into `trusted_proxies`; `allow` and `deny` "
                                  "then test that client, and not the proxy");
            return true;
        }
        if (action == "tarpit") {
            file_.scope.warn(line_.place, "lvsd has no tarpit, so it refuses these requests at once");
            return read_answer(500) && add(proxy_.request_rules);
        }
        if (action == "auth") {
            rule_.realm = line_.peek(2) == "realm" ? line_.peek(3) : proxy_.name;
            answer(403, line_.peek(2) == "realm" ? 4 : 2);
            return add(proxy_.request_rules);
        }

        next_ = 2;
        return read_request_action(action) && add(proxy_.request_rules);
    }

    bool read_request_action(const std::string& action) {
        if (action == "allow") return true;
        if (action.ends_with("-header")) return read_header_rule(1);
        if (is_among(action, "set-path set-uri replace-path replace-uri")) return read_rewrite();
        if (action == "redirect") return read_redirect(2);
        if (action == "deny") return read_answer(403);
        if (action == "return") return read_answer(200);
        if (is_among(action, "reject silent-drop")) {
            file_.scope.note(line_.place, "lvsd refuses a request with status 403, instead of closing");
            return answer(403, 2);
        }
        return action.starts_with("track-sc") && read_tracking(1);
    }

    bool read_tcp_rule() {
        const auto &phase = line_.peek(), &action = line_.peek(2);
        if (phase == "inspect-delay") {
            take_from(line_, 0);
            return true;
        }
        if (action == "capture") return drop("lvsd writes to the journal, in its own format");

        next_ = 3;
        const bool is_known = action == "accept" || (is_among(action, "reject silent-drop")
                                                         ? answer(403, 3)
                                                         : action.starts_with("track-sc") && read_tracking(2));
        if (!is_known) return false;

        if (phase == "content") return add(proxy_.content_rules);
        if (phase == "session") return add(proxy_.session_rules);
        return phase == "connection" && add(proxy_.connection_rules);
    }

    // use_backend %[req.hdr(host),lower,map(/etc/haproxy/hosts.map,default)] becomes a rule for each line of the map.
    bool read_switch() {
        const auto& name = line_.peek();
        rule_ = {.kind = Rule::Kind::use_backend, .source = &line_, .name = name};
        next_ = 2;
        if (!name.contains('%')) return add(proxy_.switches);

        const auto map = name.find(",map"), open = name.find('(', map);
        if (!name.starts_with("%[") || !name.ends_with(")]") || map == name.npos || open == name.npos) return false;
        if (name.find(')', open) != name.size() - 2) return false;  // a converter follows the map

        const auto method = name.substr(map + 4, open - map - 4);
        const auto arguments = arguments_of(name.substr(0, name.size() - 1), open);
        auto lines = file_.lines_in(arguments.front());
        std::vector<Rule> whole;
        if (!lines || !is_among(method + "_", "_ _str_ _beg_ _end_ _sub_ _dom_ _dir_ _reg_") || !add(whole))
            return false;
        file_.scope.note(line_.place,
                         fmt::format("the routes have the values of {}; later changes of that file have no effect",
                                     arguments.front()));

        // In a map of prefixes the longest one wins.
        if (method == "_beg")
            std::ranges::stable_sort(*lines, std::greater(),
                                     [](const std::string& each) { return each.find_first_of(" \t"); });
        for (const auto& entry : *lines) {
            const auto key = entry.substr(0, entry.find_first_of(" \t"));
            auto& rule = proxy_.switches.emplace_back(whole.front());
            rule.name = trim(std::string_view(entry).substr(key.size()));
            auto test =
                read_test({name.substr(2, map - 2), "-m", method.empty() ? "str" : method.substr(1), "--", key}, file_);
            if (!test.header.empty() && test.header != "host")
                test = {.doubt = "a map takes the last value of a header, and lvsd cannot"};
            for (auto& term : rule.condition)
                term.push_back({test});
        }

        // A name that is no backend sends the request to the default backend.
        proxy_.switches.emplace_back(whole.front()).name = arguments.size() > 1 ? arguments[1] : proxy_.default_backend;
        return true;
    }

    const Statement& line_;
    Proxy& proxy_;
    File& file_;
    Rule rule_;
    std::size_t next_ = 0;
};

}  // namespace

bool read_rule(const Statement& statement, Proxy& proxy, File& file) {
    return RuleReader(statement, proxy, file).read();
}

}  // namespace lvs::import_from::haproxy
