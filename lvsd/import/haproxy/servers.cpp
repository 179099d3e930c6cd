// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lines `bind` and `server` of haproxy.cfg, and health checks.
#include <fmt/core.h>

#include "lvsd/base/host.hpp"
#include "lvsd/import/formats.hpp"
#include "lvsd/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

constexpr std::size_t kMaxPorts = 2048;  // in one bind
constexpr std::string_view kSystemAuthorities =
    "/etc/ssl/certs/ca-certificates.crt @system-ca /etc/pki/tls/certs/ca-bundle.crt";

// Nobody reaches a listener or a server that is left out as a whole, so its options do not count.
void leave_out_closed(const Statement& line, std::string_view why, const Scope& scope) {
    take_from(line, 0);
    scope.warn(line.place, fmt::format("{} is left out: {}", line.text(), why));
}

// The last colon begins the port, also after an IPv6 address without brackets.
std::pair<std::string, std::string> split_address(std::string text) {
    const bool is_v6 = text.starts_with("ipv6@") || text.starts_with("tcp6@");
    for (const std::string_view family : {"ipv4@", "ipv6@", "tcp@", "tcp4@", "tcp6@"})
        if (text.starts_with(family)) text.erase(0, family.size());
    const auto colon = text.ends_with(']') ? text.npos : text.rfind(':');
    auto host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (is_v6 && (host.empty() || host == "*")) host = "::";
    return {host, colon == text.npos ? "" : text.substr(colon + 1)};
}

std::optional<std::vector<Endpoint>> bound_addresses(std::string_view list, bool is_only_v6) {
    std::vector<Endpoint> out;
    for (const auto& item : split_flags(std::string(list))) {
        const auto [host, ports] = split_address(item);
        const auto address =
            host.empty() || host == "*" ? IpAddress() : IpAddress::parse(host == "localhost" ? "127.0.0.1" : host);
        const auto first = parse_number(ports.substr(0, ports.find('-'))),
                   last = parse_number(ports.substr(ports.find('-') + 1));
        if (!address || !first || !last || *first == 0 || *last > 65535 || *last - *first >= kMaxPorts)
            return std::nullopt;
        for (auto port = *first; port <= *last; ++port) {
            if (address->is_v6() && address->is_unspecified() && !is_only_v6)
                out.push_back({{}, static_cast<std::uint16_t>(port)});
            out.push_back({*address, static_cast<std::uint16_t>(port)});
        }
    }
    return out;
}

// A directory has the certificates, and perhaps their keys and other files beside them.
void add_certificates(const std::string& written, Bind& bind, const File& file) {
    auto path = file.path_of(written, file.crt_base);
    if (path.ends_with('/')) path.pop_back();
    const auto inside = file.options.read_files ? file.options.read_files(path + "/*") : std::vector<SourceFile>();
    if (inside.empty()) return bind.certificates.push_back(written.ends_with('/') ? path + "/*.pem" : path);
    for (const auto& [name, text] : inside) {
        const auto dot = name.rfind('.');
        const bool has_ending = dot != name.npos && dot > path.size() && is_among(name.substr(dot), ".pem .crt");
        const auto pattern = has_ending ? path + "/*" + name.substr(dot) : name;
        if (text.contains("BEGIN CERTIFICATE") && !name.ends_with(".issuer") &&
            std::ranges::count(bind.certificates, pattern) == 0)
            bind.certificates.push_back(pattern);
    }
}

void read_certificate_list(const Statement& line, const std::string& written, Bind& bind, File& file) {
    const auto lines = file.lines_in(written);
    if (!lines)
        return file.scope.unsafe(line.place,
                                 fmt::format("{} cannot be read; put its files into `certificates`", written));
    for (const auto& each : *lines) {
        add_certificates(each.substr(0, each.find_first_of(" \t")), bind, file);
        const auto open = each.find('[');
        const auto options =
            open == each.npos ? Words() : split_command(each.substr(open + 1, each.rfind(']') - open - 1));
        for (std::size_t at = 0; at < options.size(); at += 2)
            if (!is_among(options[at], "alpn npn ocsp-update"))
                file.scope.unsafe(
                    line.place,
                    fmt::format("the options in {} are left out; in lvsd all names of a service have the same ones",
                                written));
    }
}

bool read_bind_option(const Statement& line, std::size_t& at, Bind& bind, std::string& verify, File& file) {
    const auto& word = line.peek(at);
    if (word == "ssl") return bind.is_encrypted = true;
    if (word == "accept-proxy") return bind.accepts_proxy = true;
    if (is_among(word, "v4v6 v6only transparent defer-accept tfo")) return true;
    if (is_among(word, "name id maxconn backlog process thread shards")) return !line.take(++at).empty();
    if (word == "crt") {
        add_certificates(line.take(++at), bind, file);
    } else if (word == "crt-list") {
        read_certificate_list(line, line.take(++at), bind, file);
    } else if (word == "alpn" || word == "npn") {
        bind.alpn = line.take(++at);
    } else if (word == "ca-file") {
        bind.tls.client_ca.path = file.path_of(line.take(++at), file.ca_base);
    } else if (word == "crl-file") {
        file.scope.unsafe(
            line.place, fmt::format("lvsd accepts revoked certificates until you append {} to the file of `client_ca`",
                                    line.take(++at)));
    } else if (word == "verify") {
        verify = line.take(++at);
    } else if (word == "proto" && line.peek(at + 1) == "h2") {
        line.take(++at);
    } else {
        return read_tls_option(line, at, bind.tls, file);
    }
    return true;
}

bool read_server_tls(const Statement& line, std::size_t& at, Server& out, File& file) {
    const auto& word = line.peek(at);
    const auto& value = line.peek(at + 1);
    if (word == "ssl" || word == "no-ssl") {
        out.tls.is_on = word == "ssl";
        return true;
    }
    if (word == "verify" && is_among(value, "none required")) {
        out.tls.verify = value == "none" ? model::Verify::none : model::Verify::full;
    } else if (word == "ca-file") {
        out.tls.ca.path = is_among(value, kSystemAuthorities) ? "" : file.path_of(value, file.ca_base);
    } else if (word == "crt") {
        out.tls.certificate.path = file.path_of(value, file.crt_base);
    } else if (word == "verifyhost") {
        out.tls.name = lower(value);
    } else if (word == "check-sni") {
        out.check_name = value;
    } else if (word == "sni" && value.starts_with("str(") && value.ends_with(')')) {
        out.sni = lower(value.substr(4, value.size() - 5));
    } else if (word == "sni" &&
               (value == "ssl_fc_sni" || read_format("%[" + value + "]", file).value_or("").contains("${authority}") ||
                read_format("%[" + value + "]", file) == "${host}")) {
        out.sni = "${host}";
    } else if (is_among(word, "proto alpn")) {
        out.speaks_http2 = value == "h2";  // with "h2,http/1.1" the server speaks both
        if (word == "proto" && !is_among(value, "h1 h2")) return false;
    } else if (!is_among(word, "ciphers ciphersuites ssl-min-ver check-alpn") || value == "TLSv1.3") {
        return is_among(word, "no-sslv3 no-tlsv10 no-tlsv11 no-tls-tickets force-tlsv12");
    }
    line.take(++at);
    return true;
}

bool read_server_flag(const std::string& word, Server& out) {
    using enum model::ProxyProtocol;
    const bool is_on = !word.starts_with("no-");
    const auto name = word.substr(is_on ? 0 : 3);
    if (name == "check") {
        out.is_checked = is_on;
    } else if (name == "backup") {
        out.is_backup = is_on;
    } else if (name == "check-ssl") {
        out.checks_tls = is_on;
    } else if (name == "agent-check") {
        out.has_agent = is_on;
    } else if (name == "send-proxy" || name == "send-proxy-v2") {
        out.proxy_protocol = !is_on ? off : name == "send-proxy" ? v1 : v2;
    } else if (word == "check-send-proxy") {
        out.checks_proxy = true;
    } else if (word == "disabled" || word == "enabled") {
        out.is_disabled = word == "disabled";
    } else {
        return word == "tfo";
    }
    return true;
}

bool read_server_value(const std::string& word, const std::string& value, Server& out) {
    const auto number = parse_number(value);
    const auto time = parse_time(value);
    const bool is_small = number && *number <= 65535;
    const auto small = static_cast<std::uint16_t>(number.value_or(0));
    if (word == "weight" && is_small) {
        out.server.weight = Weight::make(small).value();
    } else if (word == "maxconn" && number) {
        out.server.upper_threshold = static_cast<std::uint32_t>(std::min<std::uint64_t>(*number, 1U << 30U));
    } else if (word == "cookie") {
        out.server.cookie = value;
    } else if (is_among(word, "inter fastinter agent-inter") && time) {
        (word == "inter"       ? out.check.interval
         : word == "fastinter" ? out.check.fast_interval
                               : out.agent_interval) =
            std::clamp<Duration>(*time, std::chrono::milliseconds(10), std::chrono::days(1));
    } else if (is_among(word, "rise fall") && is_small) {
        (word == "rise" ? out.check.rise : out.check.fall) = std::clamp<std::uint32_t>(small, 1, 1000);
    } else if (is_among(word, "port agent-port") && is_small) {
        (word == "port" ? out.check.port : out.agent_port) = small;
    } else if (word == "addr" && IpAddress::parse(value)) {
        out.check.address = IpAddress::parse(value);
    } else if (word == "on-marked-down" && value == "shutdown-sessions") {
        out.closes_sessions = true;
    } else if (word == "on-marked-up" && value == "shutdown-backup-sessions") {
        out.closes_backup_sessions = true;
    } else if (word == "resolvers") {
        out.server.resolve = model::Resolve::follow;
    } else if (word == "slowstart" && time) {
        out.slow_start = std::min<Duration>(*time, std::chrono::hours(1));
    } else {
        return is_among(word,
                        "id init-addr resolve-prefer resolve-opts downinter minconn maxqueue pool-max-conn "
                        "pool-purge-delay pool-low-conn");
    }
    return true;
}

// False: lvsd cannot reach such a server.
bool read_server_address(const std::string& text, model::RealServer& out) {
    const auto [host, port] = split_address(text);
    const auto number = parse_number(port.empty() ? "0" : port);
    const auto address = IpAddress::parse(host == "localhost" ? "127.0.0.1" : host);
    if (!number || *number > 65535 || (!address && (host.empty() || !normalise_host(host))) ||
        (address && address->is_unspecified()))
        return false;
    out.address = {address.value_or(IpAddress()), static_cast<std::uint16_t>(*number)};
    out.host = address ? "" : host;
    out.is_srv = host.starts_with('_') && port.empty();
    out.resolve = address      ? model::Resolve::never
                  : out.is_srv ? model::Resolve::follow
                               : std::max(out.resolve, model::Resolve::start);
    if (!out.is_srv) return true;
    out.address.port = 1;
    out.weight = Weight::of(1);
    return true;
}

// ---- checks -----------------------------------------------------------------------------------------------

void add_check_header(const std::string& name, const std::string& value, Params& params) {
    if (lower(name) == "host") return void(params["host"] = value);
    if (is_among(lower(name), "connection content-length")) return;
    std::get<Words>(params.try_emplace("headers", Words()).first->second).push_back(name + ": " + value);
}

// Old versions had headers in the version: "HTTP/1.1\r\nHost: example.org".
void read_http_check(const Statement& line, model::Check& check) {
    check = {.kind = "http", .params = {{"status", std::vector<StatusRange>{{200, 399}}}}};
    check.params["method"] = line.size() > 3 ? line.take(2) : "OPTIONS";
    check.params["path"] = line.size() > 2 ? line.take(line.size() > 3 ? 3 : 2) : "/";
    std::string rest;
    for (std::size_t at = 4; at < line.size(); ++at)
        rest += line.take(at) + ' ';
    for (const auto header : lines_of(rest))
        if (const auto colon = header.find(':'); colon != header.npos)
            add_check_header(std::string(header.substr(0, colon)), std::string(trim(header.substr(colon + 1))),
                             check.params);
}

std::optional<std::vector<StatusRange>> parse_statuses(const std::string& kind, std::string text) {
    if (kind == "rstatus") {
        for (const auto* rest : {"[0-9][0-9]", "[0-9]{2}", "\\d\\d", ".."})
            if (const auto at = text.find(rest); at != text.npos) text.erase(at, std::string_view(rest).size());
        if (text.find_first_not_of("^$()[]|2345") != text.npos) return std::nullopt;
    }
    std::vector<StatusRange> out;
    for (const char c : kind == "rstatus" ? text : "")
        if (const auto first = static_cast<std::uint16_t>(100 * (c - '0')); c >= '2' && c <= '5')
            out.push_back({first, static_cast<std::uint16_t>(first + 99)});
    for (const auto& item : kind == "status" ? split_flags(text) : Words()) {
        const auto first = parse_number(item.substr(0, item.find('-'))),
                   last = parse_number(item.substr(item.find('-') + 1));
        if (!first || !last || *first < 100 || *last > 599 || *first > *last) return std::nullopt;
        out.push_back({static_cast<std::uint16_t>(*first), static_cast<std::uint16_t>(*last)});
    }
    return out.empty() ? std::nullopt : std::optional(out);
}

bool read_expectation(const Statement& line, Params& params) {
    const auto& kind = line.peek(2);
    if (kind == "string" || kind == "rstring")
        params[kind == "string" ? "body" : "body_regex"] = line.take(3);
    else if (const auto statuses = parse_statuses(kind, line.peek(3)))
        params["status"] = *statuses;
    else
        return false;
    if (kind.ends_with("string") && param<std::vector<StatusRange>>(params, "status") == nullptr)
        params["status"] = std::vector<StatusRange>{{200, 599}};
    line.take(2);
    line.take(3);
    return true;
}

void read_check_step(const Statement& line, Proxy& proxy) {
    auto& params = proxy.check_steps;
    for (std::size_t at = 2; at < line.size(); ++at) {
        const auto& word = line.peek(at);
        if (is_among(word, "meth uri body") && line.peek() == "send") {
            params[word == "meth" ? "method" : word == "uri" ? "path" : "send"] = line.take(at + 1);
        } else if (word == "hdr" && !line.peek(at + 2).contains('%')) {
            add_check_header(line.take(at + 1), line.take(at + 2), params);
            line.take(at++);
        } else if (const auto port = parse_port(line.peek(at + 1)); word == "port" && port) {
            proxy.check_port = port;
        } else if (word == "ssl" || word == "default" || word == "linger") {
            proxy.checks_tls |= line.take(at) == "ssl";
            continue;
        } else if (word != "ver" && word != "comment") {
            continue;
        }
        line.take(at);
        line.take(++at);
    }
}

// `step` names the kind of the line.
void warn_if_repeated(const Statement& line, const std::string& step, Proxy& proxy, const Scope& scope) {
    if (!proxy.single_steps.insert(step).second)
        scope.warn(line.place,
                   fmt::format("a check of lvsd has only one `{}`, so this one replaces the earlier one; add "
                               "another check for that",
                               step));
}

// lvsd sends one text and expects one.
void read_dialogue(Params& params, const std::vector<const Statement*>& steps, const Scope& scope) {
    for (const auto* step : steps) {
        const bool sends = step->peek() == "send" && !params.contains("expect") && step->size() == 3;
        const bool expects = step->peek(2) == "string" && !params.contains("expect") && step->size() == 4;
        if (sends)
            params["send"] = (params.contains("send") ? std::get<std::string>(params["send"]) : "") + step->peek(2);
        if (expects) params["expect"] = step->peek(3);
        if (!sends && !expects)
            scope.warn(step->place,
                       "this step of `tcp-check` is left out: a check of lvsd sends one text and expects one");
    }
}

void add_check_tls(const Server& server, model::Check& out, const Scope& scope) {
    out.kind = out.kind == "tcp" ? "tls" : out.kind == "http" ? "https" : out.kind;
    if (out.kind == "redis" || out.kind == "ldap") out.params["tls"] = true;
    if (!is_among(out.kind, "tls https redis ldap"))
        return scope.warn(server.source->place, "the check of this server uses no TLS");
    const auto& tls = server.tls;
    const auto name = !server.check_name.empty() ? server.check_name : tls.name;
    if (!name.empty()) out.params["server_name"] = name;
    if (tls.verify == model::Verify::none || name.empty())
        out.params["verify"] = false;
    else if (!tls.ca.path.empty())
        out.params["ca"] = tls.ca;
    if (!tls.certificate.path.empty()) out.params["certificate"] = out.params["key"] = tls.certificate;
}

}  // namespace

bool read_tls_option(const Statement& line, std::size_t& at, model::TlsSettings& tls, File& file) {
    const auto& word = line.peek(at);
    const auto first = at;
    if (word == "ciphers") {
        tls.ciphers = line.take(++at);
    } else if (word == "ssl-min-ver" || word == "force-tlsv13" || word == "no-tlsv12") {
        const auto version = word == "ssl-min-ver" ? line.take(++at) : "TLSv1.3";
        tls.min_version = version == "TLSv1.3" ? model::TlsVersion::v1_3 : model::TlsVersion::v1_2;
        if (!is_among(version, "TLSv1.2 TLSv1.3"))
            file.scope.warn(line.place, "lvsd refuses peers that have only TLS 1.1 or older");
    } else if (is_among(word, "ciphersuites curves ecdhe")) {
        line.take(++at);
        file.scope.note(line.place, "lvsd offers the usual curves, and the usual ciphers of TLS 1.3");
    } else if (!is_among(word, "no-sslv3 no-tlsv10 no-tlsv11 force-tlsv12 no-tls-tickets prefer-client-ciphers")) {
        return false;
    }
    line.take(first);
    return true;
}

void read_bind(const Statement& line, Proxy& proxy, File& file) {
    const std::size_t first = line.keyword() == "bind" ? 1 : 2;
    bool is_only_v6 = false;
    for (auto at = first; at < line.size(); ++at)
        is_only_v6 |= line.peek(at) == "v6only";
    const auto addresses = bound_addresses(line.peek(first), is_only_v6);
    const auto& written = line.peek(first);
    if (written.starts_with('/') || is_among(written.substr(0, written.find('@')), "unix abns quic4 quic6"))
        return leave_out_closed(line, "lvsd listens only on TCP ports", file.scope);
    // Its clients could reach a service on all addresses instead.
    if (!addresses) return file.scope.leave_out(line, "write its address and port as numbers");
    Bind bind{.source = &line, .addresses = *addresses, .tls = file.tls};
    line.take(0);
    line.take(first);
    std::string verify = "none";
    for (auto at = first + 1; at < line.size(); ++at)
        if (const auto word = at; read_bind_option(line, at, bind, verify, file))
            line.take(word);
        else
            skip_harmless_option(line, at, file.scope);
    if (verify != "none" && bind.tls.client_ca.path.empty())
        file.scope.unsafe(line.place, "without `client_ca`, lvsd asks no client for a certificate");
    if (verify == "none") bind.tls.client_ca = {};
    if (verify == "optional") bind.tls.client_certificate = model::ClientCertificate::optional;
    if (!bind.is_encrypted) bind.tls = {};
    proxy.binds.push_back(std::move(bind));
}

void read_server(const Statement& line, Proxy& proxy, File& file) {
    auto server = proxy.default_server;
    server.source = &line;
    const std::size_t first = line.keyword() == "server" ? 3 : line.keyword() == "server-template" ? 4 : 1;
    for (auto at = first; at < line.size(); ++at) {
        const auto word = at;
        if (read_server_flag(line.peek(at), server) || read_server_tls(line, at, server, file)) {
            line.take(word);
        } else if (read_server_value(line.peek(at), line.peek(at + 1), server)) {
            line.take(word);
            line.take(++at);
        } else {
            skip_harmless_option(line, at, file.scope);
        }
    }
    if (first != 1 && !read_server_address(line.peek(first - 1), server.server))
        return leave_out_closed(line, "a server of lvsd has an IP address or a host name, and a fixed port",
                                file.scope);
    for (std::size_t at = 0; at < first; ++at)
        line.take(at);
    if (first == 1) return void(proxy.default_server = std::move(server));
    server.server.name = Draft::valid_name(line.peek());
    proxy.servers.push_back(std::move(server));
}

bool read_check(const Statement& line, Proxy& proxy, File& file) {
    static const std::map<std::string, std::string, std::less<>> kinds{
        {"tcp-check", "tcp"},     {"ssl-hello-chk", "tls"}, {"mysql-check", "mysql"}, {"pgsql-check", "postgres"},
        {"redis-check", "redis"}, {"smtpchk", "smtp"},      {"ldap-check", "ldap"}};
    const auto &word = line.keyword(), &name = line.peek();
    if (word == "option" && name == "httpchk") {
        read_http_check(line, proxy.check);
    } else if (word == "option" && kinds.contains(name)) {
        proxy.check = {.kind = kinds.at(name)};
        if (name == "ssl-hello-chk") proxy.check.params["verify"] = false;
        if (line.take_if(2, "user")) proxy.check.params["user"] = line.take(3);
        if (name == "smtpchk" && line.size() == 4) proxy.check.params["helo"] = line.peek(3);
        if (name == "smtpchk" || name == "mysql-check") take_from(line, 2);
    } else if (word == "no" && name == "option" && (line.peek(2) == "httpchk" || kinds.contains(line.peek(2)))) {
        proxy.check = {.kind = "tcp"};
        line.take(2);
    } else if (word == "http-check" && name == "expect") {
        if (!read_expectation(line, proxy.check_steps)) return false;
        warn_if_repeated(line, "expect " + line.peek(2), proxy, file.scope);
    } else if ((word == "http-check" && name == "send") || (word.ends_with("p-check") && name == "connect")) {
        read_check_step(line, proxy);
        warn_if_repeated(line, name, proxy, file.scope);
    } else if (word == "tcp-check" && is_among(name, "send expect")) {
        proxy.dialogue.push_back(&line);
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

std::vector<model::Check> checks_of(const Server& server, const Proxy& backend, const Scope& scope) {
    std::vector<model::Check> out;
    if (server.is_checked) {
        auto& check = out.emplace_back(server.check);
        check.kind = backend.check.kind;
        check.params = check.kind == "http" ? backend.check_steps : Params();
        check.params.insert(backend.check.params.begin(), backend.check.params.end());
        if (check.kind == "tcp") read_dialogue(check.params, backend.dialogue, scope);
        const auto timeout = backend.timeouts.find("check");
        check.timeout = std::clamp<Duration>(timeout != backend.timeouts.end() ? timeout->second : check.interval,
                                             std::chrono::milliseconds(1), std::chrono::hours(1));
        check.fast_interval = std::min(check.fast_interval, check.interval);
        const bool is_same_target = !check.port && !check.address && !backend.check_port;
        if (backend.check_port) check.port = backend.check_port;
        if (backend.checks_tls || server.checks_tls.value_or(server.tls.is_on && is_same_target))
            add_check_tls(server, check, scope);
        if (server.checks_proxy && !is_same_target)
            check.proxy_protocol = std::max(server.proxy_protocol, model::ProxyProtocol::v1);
    }
    if (server.has_agent)
        out.push_back({.kind = "agent", .interval = server.agent_interval, .port = server.agent_port});
    return out;
}

}  // namespace lvs::import_from::haproxy
