// SPDX-License-Identifier: GPL-2.0-or-later
//
// The settings of HAProxy's process, its logs, its limits and its tuning. A word of tuning gets a LOOK, unless a list
// kUnnoticed* has it. tests/netns/proxy/test_haproxy_behaviour.py reads these lists, and tries each word in HAProxy.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

constexpr std::string_view kUnnoticedInGlobal =
    "nbthread cpu-map spread-checks max-spread-checks maxpipes tune.maxrewrite tune.maxaccept tune.maxpollevents "
    "tune.ssl.default-dh-param tune.ssl.cachesize tune.ssl.lifetime tune.ssl.maxrecord";
constexpr std::string_view kUnnoticedInProxy = "backlog fullconn http-reuse hash-type";
constexpr std::string_view kUnnoticedOptions =
    "http-server-close http-keep-alive http-pretend-keepalive http-no-delay tcpka clitcpka srvtcpka "
    "abortonclose splice-auto splice-request splice-response tcp-smart-accept tcp-smart-connect idle-close-on-response";
constexpr std::string_view kUnnoticedInBind = "name id backlog thread shards tfo";
constexpr std::string_view kUnnoticedInServer = "id pool-max-conn pool-purge-delay pool-low-conn tfo";

// These start, confine, name or reload the process.
constexpr std::string_view kOfProcess =
    "daemon chroot user group uid gid pidfile master-worker nbproc ulimit-n hard-stop-after grace "
    "server-state-file server-state-base load-server-state-from-file description node id quiet debug "
    "bind-process mworker-max-reloads insecure-fork-wanted external-check localpeer strict-limits "
    "fd-hard-limit expose-experimental-directives";
constexpr std::string_view kOfHandshakes =
    "ssl-dh-param-file ssl-default-bind-ciphersuites ssl-default-server-ciphers ssl-default-server-ciphersuites";
constexpr std::string_view kOfLogs =
    "log-format log-format-sd log-tag log-send-hostname capture declare error-log-format";
constexpr std::string_view kOptionsOfLogs =
    "httplog tcplog httpslog dontlognull logasap log-health-checks log-separate-errors contstats socket-stats "
    "http-ignore-probes";
constexpr const char* kLogRemark = "lvsd writes to the journal, in its own format; see `access_log_file`";
constexpr const char* kTuningRemark = "tuning that changes no response is left out";

// The behaviour of lvsd. Empty: the word is none of these.
std::string_view instead_of(std::string_view word) {
    if (is_among(word, "httpclose forceclose")) return "the connection of a client stays open after a response";
    if (word == "http-buffer-request") return "a server gets a request before its body is complete";
    if (word == "http-use-proxy-header") return "lvsd removes the header Proxy-Connection";
    if (word == "nolinger") return "lvsd closes connections without a reset";
    if (word == "independent-streams") return "data in either direction keeps a connection open";
    if (word == "prefer-last-server") return "each request can get another server; see `sticky_cookie`";
    if (word == "http-reuse") return "requests of several clients share a connection to a server";
    if (word == "retry-on") return "lvsd repeats no request because of the status of its response";
    if (word == "hash-balance-factor") return "the hash ignores the load; see `upper_threshold`";
    if (is_among(word, "maxconnrate maxsslconn")) return "see `rate_limit` and `max_connections` of each service";
    return word.starts_with("tune.") || word == "http-use-htx" ? "lvsd has no such setting" : "";
}

bool drop_with_note(const Statement& line, const char* text, const File& file) {
    file.scope.drop(line, false, text);
    return true;
}

bool drop_noticed(const Statement& line, std::string_view word, const File& file) {
    if (instead_of(word).empty()) return false;
    take_from(line, 0);
    file.scope.warn(line.place, fmt::format("{} is left out: {}", line.text(), instead_of(word)));
    return true;
}

// "log TARGET [len N] [format F] FACILITY [LEVEL]". Returns whether it takes requests, which have the level info.
bool read_log(const Statement& line, const File& file) {
    const auto& target = line.peek();
    drop_with_note(line, kLogRemark, file);
    if (target == "global") return file.has_log;
    if (!target.contains('/') && !target.contains("127.0.0.1") &&
        !is_among(target.substr(0, target.find_first_of(":@")), "stdout stderr fd localhost"))
        file.scope.warn(line.place,
                        fmt::format("lvsd sends no log to {}; let rsyslog forward the journal there", target));

    std::size_t at = 2;
    while (is_among(line.peek(at), "len format sample profile"))
        at += 2;
    return !is_among(line.peek(at + 1), "emerg alert crit err warning notice");
}

bool read_process_limit(const Statement& line, File& file) {
    constexpr std::int64_t kReserve = 1024;  // bytes of a buffer that HAProxy keeps for rewrites
    const auto& word = line.keyword();
    const auto number = parse_integer(line.peek()).value_or(-1);
    if (number < 0) return false;

    const auto fit = [&](std::int64_t value, std::int64_t least, std::int64_t max) {
        return static_cast<std::uint32_t>(file.scope.fit(value, least, max, line));
    };
    if (word == "maxconn")
        file.proxy.max_connections = connection_limit(line, 1, file.scope);
    else if (word == "tune.bufsize")
        file.proxy.max_header_size = fit(number - kReserve, 1024, 65536);
    else if (word == "tune.http.maxhdr")
        file.proxy.max_headers = fit(number, 10, 1000);
    else if (is_among(word, "tune.h2.max-concurrent-streams tune.h2.fe.max-concurrent-streams"))
        file.proxy.http2_max_streams = fit(number == 0 ? INT32_MAX : number, 1, 10'000);
    else if (word == "tune.comp.maxlevel")
        file.compress_level = static_cast<std::uint8_t>(fit(number, 1, 9));
    else
        return false;

    line.take(0);
    line.take(1);
    return true;
}

bool read_switched_tuning(const Statement& line, Proxy& proxy, const File& file) {
    const bool is_on = line.keyword() == "option";
    const auto& name = line.peek(is_on ? 1 : 2);
    if (is_among(name, kOptionsOfLogs)) return drop_with_note(line, kLogRemark, file);
    if (is_among(name, kUnnoticedOptions)) return drop_with_note(line, kTuningRemark, file);

    if (name == "dontlog-normal")
        proxy.logs_only_errors = is_on;
    else if (name == "redispatch")
        proxy.redispatches = is_on && line.peek(2) != "0";
    else if (name == "disable-h2-upgrade")
        proxy.takes_plain_http2 = !is_on;
    else if (line.peek() == "log")
        proxy.has_log = false;
    else if (is_on || instead_of(name).empty())
        return drop_noticed(line, name, file);

    take_from(line, 0);
    return true;
}

}  // namespace

std::uint32_t connection_limit(const Statement& line, std::size_t at, const Scope& scope) {
    const auto limit = parse_integer(line.take(at)).value_or(0);
    return static_cast<std::uint32_t>(scope.fit(limit, 0, 10'000'000, line));
}

bool read_tuning(const Statement& line, File& file) {
    const auto& word = line.keyword();
    if (word == "log") {
        file.has_log |= read_log(line, file);
        return true;
    }

    if (is_among(word, "user uid")) file.user = word == "user" ? line.peek() : "nobody";
    if (is_among(word, kOfProcess)) return drop_with_note(line, "the settings of HAProxy's process are left out", file);
    if (is_among(word, kOfLogs)) return drop_with_note(line, kLogRemark, file);
    if (word == "unique-id-format") return drop_with_note(line, "the id of a request has lvsd's own format", file);
    if (is_among(word, kOfHandshakes))
        return drop_with_note(line, "lvsd has the usual DH groups, ciphers of TLS 1.3 and ciphers for servers", file);
    if (is_among(word, kUnnoticedInGlobal)) return drop_with_note(line, kTuningRemark, file);
    return read_process_limit(line, file) || drop_noticed(line, word, file);
}

bool read_proxy_tuning(const Statement& line, Proxy& proxy, File& file) {
    const auto& word = line.keyword();
    if (word == "option" || word == "no") return read_switched_tuning(line, proxy, file);
    if (is_among(word, kUnnoticedInProxy) && line.peek() != "never") return drop_with_note(line, kTuningRemark, file);

    const auto number = parse_integer(line.peek());
    if (word == "log")
        proxy.has_log |= read_log(line, file);
    else if (word == "maxconn" && number)
        proxy.max_connections = connection_limit(line, 1, file.scope);
    else if (word == "retries" && number)
        proxy.retries = static_cast<std::uint32_t>(file.scope.fit(*number, 0, 100, line));
    else if (word != "retry-on" || line.peek() != "conn-failure" || line.size() != 2)
        return read_tuning(line, file);

    line.take(0);
    line.take(1);
    return true;
}

bool read_option_tuning(const Statement& line, std::size_t& at) {
    if (!is_among(line.peek(at), line.keyword() == "bind" ? kUnnoticedInBind : kUnnoticedInServer)) return false;
    if (line.peek(at) != "tfo") line.take(++at);
    return true;
}

}  // namespace lvs::import_from::haproxy
