// SPDX-License-Identifier: GPL-2.0-or-later
//
// The health checks of haproxy.cfg.
#include <fmt/core.h>

#include <utility>

#include "lvsd/base/regex.hpp"
#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

using namespace std::string_literals;

constexpr std::string_view kCheckOptions =
    "httpchk tcp-check ssl-hello-chk mysql-check pgsql-check redis-check smtpchk ldap-check external-check";

Params default_request() {
    return {{"status", std::vector<StatusRange>{{200, 399}}},
            {"method", std::string("OPTIONS")},
            {"path", std::string("/")},
            {"http", std::string("1.0")}};
}

std::string http_version(std::string_view written) {
    return written.starts_with("HTTP/1.0") ? "1.0" : "1.1";
}

bool is_check_step(const Statement& line) {
    return is_among(line.keyword(), "http-check tcp-check") && is_among(line.peek(), "connect send expect");
}

void add_check_header(const std::string& name, const std::string& value, Params& params) {
    if (lower(name) == "host")
        params["host"] = value;
    else if (!is_among(lower(name), "connection content-length"))
        std::get<Words>(params.edit().try_emplace("headers", Words()).first->second).push_back(name + ": " + value);
}

// Old versions had headers in the version: "HTTP/1.1\r\nHost: example.org".
model::Check read_http_check(const Statement& line) {
    model::Check check{.kind = "http", .params = default_request()};
    if (line.size() > 3) check.params["method"] = line.take(2);
    if (line.size() > 2) check.params["path"] = line.take(line.size() > 3 ? 3 : 2);
    if (line.size() > 4) check.params["http"] = http_version(line.peek(4));

    std::string rest;
    for (std::size_t at = 4; at < line.size(); ++at)
        rest += line.take(at) + ' ';
    for (const auto header : lines_of(rest))
        if (const auto colon = header.find(':'); colon != header.npos)
            add_check_header(std::string(header.substr(0, colon)), std::string(trim(header.substr(colon + 1))),
                             check.params);
    return check;
}

model::Check tcp_exchange(std::string sent, std::string expected) {
    return {.kind = "tcp", .params = {{"send", std::move(sent)}, {"expect", std::move(expected)}}};
}

// The StartupMessage of protocol 3.0 names only the user. Any authentication request passes, so nobody logs in.
model::Check pgsql_check(const std::string& user) {
    const auto body = "\0\3\0\0user\0"s + user + "\0\0"s;
    const auto length = body.size() + 4;
    return tcp_exchange("\0\0"s + static_cast<char>(length >> 8U) + static_cast<char>(length) + body, "R\0\0\0"s);
}

// A ClientHello of SSL 3.0 with one cipher. An alert passes like a ServerHello: both records have the major version 3.
model::Check ssl_hello_check() {
    const auto random = std::string(32, '.');
    return tcp_exchange("\x16\3\0\0\x2d\1\0\0\x29\3\0"s + random + "\0\0\2\0\x2f\1\0"s, "\3");
}

// Without a user, HAProxy only reads the greeting, which is packet 0 with protocol version 10. With a user it logs in
// without a password. That packet is no UTF-8, so `send` cannot hold it, and the check `mysql` does the same login.
model::Check mysql_check(const std::string& user) {
    if (user.empty()) return {.kind = "tcp", .params = {{"expect", "\0\0\0\n"s}}};
    return {.kind = "mysql", .params = {{"user", user}, {"tls", false}, {"keep_connection", false}}};
}

// Returns the check that asks a server what this `option` has asked it. A check that asked more could fail on a server
// that HAProxy used.
model::Check read_check_option(const Statement& line) {
    const auto& name = line.peek();
    const auto user = line.take_if(2, "user") ? line.take(3) : "";
    if (is_among(name, "smtpchk mysql-check")) take_from(line, 2);

    if (name == "httpchk") return read_http_check(line);
    if (name == "pgsql-check") return pgsql_check(user);
    if (name == "mysql-check") return mysql_check(user);
    if (name == "redis-check") return tcp_exchange("*1\r\n$4\r\nPING\r\n", "+PONG\r\n");
    if (name == "ssl-hello-chk") return ssl_hello_check();
    if (name == "smtpchk") return {.kind = "smtp", .params = {{"helo", line.size() == 4 ? line.peek(3) : "localhost"}}};
    if (name == "ldap-check") return {.kind = "ldap"};
    return {.kind = name == "external-check" ? "script" : "tcp"};
}

// Empty: the text is invalid, or it leaves no status.
std::vector<StatusRange> parse_statuses(bool is_regex, const std::string& text, bool is_negated) {
    const auto regex = Regex::compile(text);
    if (!regex) return {};

    std::vector<std::pair<std::uint64_t, std::uint64_t>> listed;
    for (const auto& item : is_regex ? Words() : split_flags(text)) {
        const auto first = parse_number(item.substr(0, item.find('-'))),
                   last = parse_number(item.substr(item.find('-') + 1));
        if (!first || !last) return {};
        listed.emplace_back(*first, *last);
    }

    std::vector<StatusRange> statuses;
    for (std::uint16_t status = 200; status < 600; ++status) {
        const auto has_it = [status](const auto& range) { return range.first <= status && status <= range.second; };
        const bool matches =
            is_regex ? regex->search(std::to_string(status)) == Regex::Found::yes : std::ranges::any_of(listed, has_it);
        if (matches == is_negated) continue;
        if (statuses.empty() || statuses.back().last + 1 != status) statuses.push_back({status, status});
        statuses.back().last = status;
    }
    return statuses;
}

// Returns the key that it has set. Empty: lvsd has none.
std::string read_expectation(const Statement& line, Params& params) {
    const bool is_negated = line.peek(2).starts_with('!');
    const std::size_t at = line.peek(2) == "!" ? 3 : 2;
    const auto kind = line.peek(at).substr(is_negated && at == 2 ? 1 : 0);
    const auto& text = line.peek(at + 1);

    std::string key = "status";
    if (is_among(kind, "string rstring")) {
        key = kind == "string" && !is_negated ? "body" : "body_regex";
        params[key] =
            is_negated ? fmt::format("\\A(?!(?s:.*?)(?:{}))", kind == "string" ? regex_for(text) : text) : text;
        params.emplace("status", std::vector<StatusRange>{{200, 599}});
    } else {
        const auto statuses = parse_statuses(kind == "rstatus", text, is_negated);
        if (!is_among(kind, "status rstatus") || statuses.empty()) return {};
        params[key] = statuses;
    }

    for (std::size_t word = 2; word <= at + 1; ++word)
        line.take(word);
    return key;
}

void read_check_request(const Statement& line, Params& params) {
    for (std::size_t at = 2; at < line.size(); ++at) {
        const auto& word = line.peek(at);
        if (word == "meth") {
            params["method"] = line.take(at + 1);
        } else if (is_among(word, "uri body")) {
            params[word == "uri" ? "path" : "send"] = line.take(at + 1);
        } else if (word == "hdr" && !line.peek(at + 2).contains('%')) {
            add_check_header(line.take(at + 1), line.take(at + 2), params);
            line.take(at++);
        } else if (word == "ver") {
            params["http"] = http_version(line.peek(at + 1));
        } else if (word != "comment") {
            continue;
        }
        line.take(at);
        line.take(++at);
    }
}

CheckSteps read_connect(const Statement& line) {
    CheckSteps steps{.follows_server = false, .seen = {"connect"}};
    for (std::size_t at = 2; at < line.size(); ++at) {
        const auto &word = line.peek(at), &value = line.peek(at + 1);
        steps.follows_server |= line.take_if(at, "default");
        steps.uses_tls |= line.take_if(at, "ssl");
        steps.sends_proxy |= line.take_if(at, "send-proxy");
        line.take_if(at, "linger");

        if (word == "port" && parse_port(value))
            steps.port = parse_port(value);
        else if (word == "addr" && IpAddress::parse(value))
            steps.address = IpAddress::parse(value);
        else if (word == "sni")
            steps.sni = value;
        else if (word == "alpn" || (word == "proto" && is_among(value, "h1 h2")))
            steps.speaks_http2 = value == "h2";
        else if (word != "comment")
            continue;
        line.take(at);
        line.take(++at);
    }
    return steps;
}

// `step` names the kind of the line.
void warn_if_repeated(const Statement& line, const std::string& step, Proxy& proxy, const Scope& scope) {
    if (!proxy.steps.seen.insert(step).second)
        scope.warn(line.place,
                   fmt::format("a check of lvsd has only one `{}`, so this one replaces the earlier one; add "
                               "another check for that",
                               step));
}

// lvsd sends one text and expects one.
void read_dialogue(Params& params, const std::vector<const Statement*>& steps, const Scope& scope) {
    std::string sent;
    for (const auto* step : steps) {
        const bool is_complete = params.contains("expect");
        const auto expected = expected_text(*step);
        if (!is_complete && step->peek() == "send")
            sent += step->peek(2);
        else if (!is_complete && expected)
            params["expect"] = *expected;
        else
            scope.warn(step->place,
                       "this step of `tcp-check` is left out: a check of lvsd sends one text and expects one");
    }
    if (sent.empty()) return;

    params["send"] = sent;
    if (!params.contains("expect"))
        scope.warn(steps.back()->place, "unlike HAProxy, lvsd waits for an answer to the text that its check sends");
}

void add_check_tls(const Server& server, const std::string& sni, model::Check& check, const Scope& scope) {
    if (check.kind == "tcp" && check.params.empty()) check.kind = "tls";
    if (check.kind == "http") check.kind = "https";
    if (is_among(check.kind, "tcp redis ldap")) check.params["tls"] = true;
    if (!is_among(check.kind, "tcp tls https redis ldap")) {
        scope.warn(server.source->place, "the check of this server uses no TLS");
        return;
    }

    const auto& tls = server.tls;
    auto name = sni.empty() ? server.check_name : sni;
    if (name.empty()) name = tls.name;
    if (!name.empty()) check.params["server_name"] = name;
    if (tls.verify == model::Verify::none || name.empty())
        check.params["verify"] = false;
    else if (!tls.ca.path.empty())
        check.params["ca"] = tls.ca;

    if (!tls.certificate.path.empty()) {
        check.params["key"] = tls.certificate;
        check.params["certificate"] = tls.certificate;
    }
}

// The program gets the arguments and the fixed variables that HAProxy gave it.
Params external_check(const Server& server, const Proxy& backend, const File& file) {
    Words command{"/usr/bin/env", "HAPROXY_PROXY_NAME=" + backend.name, "HAPROXY_SERVER_NAME=" + server.source->peek()};
    if (!backend.check_path.empty()) command.push_back("PATH=" + backend.check_path);

    const bool listens = !backend.binds.empty() && !backend.binds.front().addresses.empty();
    const auto own = listens ? backend.binds.front().addresses.front() : Endpoint{};
    const std::string script =
        "export HAPROXY_PROXY_ADDR=$1 HAPROXY_PROXY_PORT=$2 HAPROXY_SERVER_ADDR=$LVSD_CHECK_ADDRESS "
        "HAPROXY_SERVER_PORT=$LVSD_CHECK_PORT; exec \"$0\" $1 $2 $LVSD_CHECK_ADDRESS $LVSD_CHECK_PORT";
    command.insert(command.end(),
                   {"/bin/sh", "-c", script, backend.check_command, listens ? to_string(own.address) : "NOT_USED",
                    listens ? std::to_string(own.port) : "NOT_USED"});
    return {{"command", command}, {"user", file.user}};
}

// HAProxy sends the header Host only if the file has it.
void settle_request(Params& params, bool speaks_http2) {
    auto& path = std::get<std::string>(params["path"]);
    if (path.starts_with("http://") || path.starts_with("https://")) {
        const auto begin = path.find("//") + 2;
        const auto slash = std::min(path.find('/', begin), path.size());
        params["host"] = path.substr(begin, slash - begin);
        path = slash == path.size() ? "/" : path.substr(slash);
    }
    if (speaks_http2) params["http"] = std::string("2");
    if (std::get<std::string>(params["http"]) == "1.1") params.emplace("host", std::string());
}

// Without `timeout check`, a check may take as long as its interval.
void settle_check_times(const Server& server, const Proxy& backend, model::Check& check, const Scope& scope) {
    WrittenTime timeout{check.interval, server.source};
    const auto written = backend.timeouts.find("check");
    if (written != backend.timeouts.end() && written->second.value != Duration{}) timeout = written->second;

    check.timeout = scope.fit(timeout.value, std::chrono::milliseconds(1), std::chrono::hours(1), *timeout.source);
    check.fast_interval = scope.fit(check.fast_interval, {}, check.interval, *server.source);
    if (server.down_interval.value_or(check.interval) != check.interval)
        scope.warn(server.source->place, "`downinter` is left out: lvsd checks a server that is down at `interval`");
}

model::Check check_of(const Server& server, const Proxy& backend, const CheckSteps& steps, bool is_first,
                      const Scope& scope) {
    auto check = server.check;
    const bool is_last = &steps == &backend.steps;
    check.kind = backend.check_option == "tcp-check" && !is_last ? "tcp" : backend.check.kind;
    if (check.kind == "http") {
        check.params = steps.params;
        const auto request = is_first ? backend.check.params : default_request();
        check.params.edit().insert(request.begin(), request.end());
        settle_request(check.params, steps.speaks_http2 ||
                                         (steps.follows_server && server.checks_http2.value_or(server.forces_http2)));
    } else if (is_last) {
        check.params = backend.check.params;
    }
    if (check.kind == "tcp") read_dialogue(check.params, steps.dialogue, scope);

    settle_check_times(server, backend, check, scope);
    if (check.kind == "script") return check;

    const bool is_like_traffic = !check.port && !check.address;
    if (steps.port) check.port = steps.port;
    if (steps.address) check.address = steps.address;
    if (steps.uses_tls || (steps.follows_server && server.checks_tls.value_or(server.tls.is_on && is_like_traffic)))
        add_check_tls(server, steps.sni, check, scope);
    else if (server.tls.is_on && is_among(check.kind, "tcp http redis ldap smtp"))
        check.params["tls"] = false;  // otherwise the check would take the TLS of the traffic

    using enum model::ProxyProtocol;
    auto header = steps.follows_server && is_like_traffic ? server.proxy_protocol : off;
    if (steps.sends_proxy || (steps.follows_server && server.checks_proxy))
        header = std::max(server.proxy_protocol, v1);
    const auto inherited = check.port || check.address ? off : server.proxy_protocol;
    if (header != inherited) check.proxy_protocol = header;
    return check;
}

}  // namespace

std::optional<std::string> expected_text(const Statement& step) {
    const auto& text = step.peek(3);
    const bool is_plain = step.peek(2) == "string" ||
                          (step.peek(2) == "rstring" && text.find_first_of("\\^$.|?*+()[{") == std::string::npos);
    const bool ends_there = step.size() == 4 || (step.size() == 6 && step.peek(4) == "comment");
    if (step.peek() != "expect" || !is_plain || !ends_there) return std::nullopt;
    return text;
}

// Since version 2.2 a section has either the steps of `defaults` or its own. `option httpchk` is a step, too.
void begin_checks(std::span<const Statement> section, Proxy& proxy, const Scope& scope) {
    bool has_option = false, has_request = false;
    for (const auto& line : section) {
        has_request |= line.keyword() == "http-check" && line.peek() == "send";
        if (line.keyword() == "no" && line.peek(2) == proxy.check_option) proxy.check_option.clear();
        if (line.keyword() != "option" || !is_among(line.peek(), kCheckOptions)) continue;
        proxy.check_option = line.peek();
        has_option = true;
    }
    if (!has_option && !proxy.check_option.empty() && std::ranges::none_of(section, is_check_step)) return;

    if (!proxy.steps.seen.empty())
        scope.note(section.front().place,
                   "as since HAProxy 2.2, a section with its own check has no steps from `defaults`");
    proxy.steps = {};
    proxy.earlier_steps.clear();
    if (has_request && proxy.check.kind == "http") proxy.check.params = default_request();
}

bool read_check(const Statement& line, Proxy& proxy, File& file) {
    const auto &word = line.keyword(), &name = line.peek();
    if (word == "option" && is_among(name, kCheckOptions)) {
        proxy.check = read_check_option(line);
    } else if (word == "no" && name == "option" && is_among(line.peek(2), kCheckOptions)) {
        proxy.check = {.kind = "tcp"};
        line.take(2);
    } else if (word == "external-check" && name == "path") {
        proxy.check_path = line.take(2);
    } else if (word == "external-check" && name == "command") {
        proxy.check_command = line.take(2);
        if (file.options.program_state && file.options.program_state(proxy.check_command) == ProgramState::missing)
            file.scope.warn(line.place,
                            "this program is missing, so its servers are down; install it, or write its path outside "
                            "of the chroot");
        file.scope.note(line.place,
                        "the program gets the names, addresses and ports from HAProxy's variables, but no others; "
                        "if it needs more rights, see `script_sandbox`");
    } else if (is_check_step(line) && proxy.check_option != (word == "http-check" ? "httpchk" : "tcp-check")) {
        file.scope.drop(line, false, fmt::format("HAProxy ignores `{}` without its option", word));
    } else if (is_check_step(line) && name == "connect") {
        if (!proxy.steps.seen.empty()) proxy.earlier_steps.push_back(proxy.steps);
        proxy.steps = read_connect(line);
    } else if (word == "http-check" && name == "expect") {
        const auto key = read_expectation(line, proxy.steps.params);
        if (key.empty()) return false;
        warn_if_repeated(line, key, proxy, file.scope);
    } else if (word == "http-check" && name == "send") {
        read_check_request(line, proxy.steps.params);
        warn_if_repeated(line, name, proxy, file.scope);
    } else if (is_check_step(line)) {
        proxy.steps.seen.insert(name);
        proxy.steps.dialogue.push_back(&line);
        take_from(line, 2);
    } else if (word.ends_with("p-check") && is_among(name, "comment send-state")) {
        file.scope.drop(line, false, "a check of lvsd has no comment, and sends no state");
    } else {
        return false;
    }

    line.take(0);
    line.take(1);
    return true;
}

std::vector<model::Check> checks_of(const Server& server, const Proxy& backend, const File& file, const Scope& scope) {
    std::vector<model::Check> checks;
    if (server.is_checked) {
        const auto add = [&](const CheckSteps& steps) {
            auto check = check_of(server, backend, steps, checks.empty(), scope);
            if (std::ranges::count(checks, check) == 0) checks.push_back(std::move(check));
        };
        std::ranges::for_each(backend.earlier_steps, add);
        add(backend.steps);
        if (backend.check.kind == "script") checks.back().params = external_check(server, backend, file);
    }

    if (server.has_agent)
        checks.push_back({.kind = "agent", .interval = server.agent_interval, .port = server.agent_port});
    return checks;
}

}  // namespace lvs::import_from::haproxy
