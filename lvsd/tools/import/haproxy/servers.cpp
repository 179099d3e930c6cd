// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lines `bind` and `server` of haproxy.cfg.
#include <fmt/format.h>

#include "lvsd/base/host.hpp"
#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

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
    std::vector<Endpoint> endpoints;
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
                endpoints.push_back({{}, static_cast<std::uint16_t>(port)});
            endpoints.push_back({*address, static_cast<std::uint16_t>(port)});
        }
    }
    return endpoints;
}

// A directory has the certificates, and perhaps their keys and other files beside them.
void add_certificates(const std::string& written, Bind& bind, const File& file) {
    auto path = file.path_of(written, file.crt_base);
    if (path.ends_with('/')) path.pop_back();
    const auto inside = file.options.read_files ? file.options.read_files(path + "/*") : std::vector<SourceFile>();
    if (inside.empty()) bind.certificates.push_back(written.ends_with('/') ? path + "/*.pem" : path);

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
    if (!lines) {
        file.scope.unsafe(line.place, fmt::format("{} cannot be read; put its files into `certificates`", written));
        return;
    }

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
    if (is_among(word, "v4v6 v6only transparent") || read_option_tuning(line, at)) return true;

    if (word == "ssl") {
        bind.is_encrypted = true;
    } else if (word == "accept-proxy") {
        bind.accepts_proxy = true;
    } else if (word == "maxconn") {
        bind.max_connections = connection_limit(line, ++at, file.scope);
    } else if (word == "no-alpn") {
        bind.offers_http2 = false;
    } else if (word == "crt") {
        add_certificates(line.take(++at), bind, file);
    } else if (word == "crt-list") {
        read_certificate_list(line, line.take(++at), bind, file);
    } else if (word == "alpn" || word == "npn") {
        bind.alpn = line.take(++at);
        bind.offers_http2 = bind.alpn.contains("h2");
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

bool read_server_tls(const Statement& line, std::size_t& at, Server& server, File& file) {
    const auto& word = line.peek(at);
    const auto& value = line.peek(at + 1);
    if (word == "ssl" || word == "no-ssl") {
        server.tls.is_on = word == "ssl";
        return true;
    }

    if (word == "verify" && is_among(value, "none required")) {
        server.tls.verify = value == "none" ? model::Verify::none : model::Verify::full;
    } else if (word == "ca-file") {
        server.tls.ca.path = is_among(value, kSystemAuthorities) ? "" : file.path_of(value, file.ca_base);
    } else if (word == "crt") {
        server.tls.certificate.path = file.path_of(value, file.crt_base);
    } else if (word == "verifyhost") {
        server.tls.name = lower(value);
    } else if (word == "check-sni") {
        server.check_name = value;
    } else if (word == "sni" && value.starts_with("str(") && value.ends_with(')')) {
        server.sni = lower(value.substr(4, value.size() - 5));
    } else if (word == "sni" &&
               (value == "ssl_fc_sni" || read_format("%[" + value + "]", file).value_or("").contains("${authority}") ||
                read_format("%[" + value + "]", file) == "${host}")) {
        server.sni = "${host}";
    } else if (is_among(word, "proto alpn")) {
        server.speaks_http2 = value == "h2";  // with "h2,http/1.1" the server speaks both
        if (word == "proto") server.forces_http2 = server.speaks_http2;
        if (word == "proto" && !is_among(value, "h1 h2")) return false;
    } else if (word == "check-alpn" || (word == "check-proto" && is_among(value, "h1 h2"))) {
        server.checks_http2 = value == "h2";
    } else if (!is_among(word, "ciphers ciphersuites ssl-min-ver") || value == "TLSv1.3") {
        return is_among(word, "no-sslv3 no-tlsv10 no-tlsv11 no-tls-tickets force-tlsv12");
    }
    line.take(++at);
    return true;
}

bool read_server_flag(const std::string& word, Server& server) {
    using enum model::ProxyProtocol;
    const bool is_on = !word.starts_with("no-");
    const auto name = word.substr(is_on ? 0 : 3);

    if (name == "check") {
        server.is_checked = is_on;
    } else if (name == "backup") {
        server.is_backup = is_on;
    } else if (name == "check-ssl") {
        server.checks_tls = is_on;
    } else if (name == "agent-check") {
        server.has_agent = is_on;
    } else if (name == "send-proxy" || name == "send-proxy-v2") {
        const auto version = name == "send-proxy" ? v1 : v2;
        server.proxy_protocol = is_on ? version : off;
    } else if (word == "check-send-proxy") {
        server.checks_proxy = true;
    } else if (word == "disabled" || word == "enabled") {
        server.is_disabled = word == "disabled";
    } else {
        return false;
    }
    return true;
}

bool read_server_value(const Statement& line, std::size_t at, Server& server, const Scope& scope) {
    const auto& word = line.peek(at);
    const auto& value = line.peek(at + 1);
    const auto number = parse_integer(value);
    const auto time = parse_time(value);
    const bool is_small = number && *number >= 0 && *number <= 65535;
    const auto small = static_cast<std::uint16_t>(number.value_or(0));

    if (word == "weight" && is_small) {
        server.server.weight = Weight::make(small).value();
    } else if (word == "maxconn" && number) {
        server.server.upper_threshold = connection_limit(line, at + 1, scope);
    } else if (word == "cookie") {
        server.server.cookie = value;
    } else if (is_among(word, "inter fastinter agent-inter") && time) {
        const auto interval = scope.fit(*time, std::chrono::milliseconds(10), std::chrono::days(1), line);
        if (word == "inter") server.check.interval = interval;
        if (word == "fastinter") server.check.fast_interval = interval;
        if (word == "agent-inter") server.agent_interval = interval;
    } else if (word == "downinter" && time) {
        server.down_interval = time;
    } else if (is_among(word, "rise fall") && number) {
        auto& count = word == "rise" ? server.check.rise : server.check.fall;
        count = static_cast<std::uint32_t>(scope.fit(*number, 1, 1000, line));
    } else if (word == "port" && is_small) {
        server.check.port = small;
    } else if (word == "agent-port" && is_small) {
        server.agent_port = small;
    } else if (word == "addr" && IpAddress::parse(value)) {
        server.check.address = IpAddress::parse(value);
    } else if (word == "on-marked-down" && value == "shutdown-sessions") {
        server.closes_sessions = true;
    } else if (word == "on-marked-up" && value == "shutdown-backup-sessions") {
        server.closes_backup_sessions = true;
    } else if (word == "resolvers") {
        server.resolvers = value;
    } else if (word == "slowstart" && time) {
        server.slow_start = scope.fit(*time, {}, std::chrono::hours(1), line);
    } else {
        return (word == "resolve-prefer" && value == "ipv4") || (is_among(word, "maxqueue minconn") && value == "0") ||
               (word == "init-addr" && value.find_first_of(".:") == value.npos);
    }
    return true;
}

// False: lvsd cannot reach such a server.
bool read_server_address(const std::string& text, model::RealServer& server) {
    const auto [host, port] = split_address(text);
    const auto number = parse_number(port.empty() ? "0" : port);
    const auto address = IpAddress::parse(host == "localhost" ? "127.0.0.1" : host);
    if (!number || *number > 65535 || (!address && (host.empty() || !normalise_host(host))) ||
        (address && address->is_unspecified()))
        return false;

    server.address = {address.value_or(IpAddress()), static_cast<std::uint16_t>(*number)};
    server.host = address ? "" : host;
    if (!host.starts_with('_') || !port.empty()) return true;

    server.source = model::ServerSource::srv;
    server.address.port = 1;
    server.weight = Weight::of(1);
    return true;
}

// Empty: those of /etc/resolv.conf.
Words name_servers_of(const std::string& section, const File& file) {
    const auto found = file.resolvers.find(section);
    if (found == file.resolvers.end()) return {};

    Words servers;
    for (const auto& line : found->second) {
        if (line.keyword() != "nameserver") continue;
        const auto [host, port] = split_address(line.peek(2).substr(line.peek(2).find('@') + 1));
        const auto address = IpAddress::parse(host == "localhost" ? "127.0.0.1" : host);
        const auto number = parse_port(port);
        if (address && number)
            servers.push_back(to_string(Endpoint{*address, *number}));
        else
            file.scope.leave_out(line, "write its IP address and port into `name_servers`");
    }

    for (const auto& line : found->second)
        if (line.keyword() == "parse-resolv-conf" && !servers.empty())
            file.scope.warn(line.place, "add the servers of /etc/resolv.conf to `name_servers`");
    return servers;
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
    } else if (is_among(word, "force-tlsv12 no-tls-tickets prefer-client-ciphers")) {
        file.scope.note(line.place, "lvsd always has TLS 1.3 and session tickets, and its own order of ciphers counts");
    } else if (!is_among(word, "no-sslv3 no-tlsv10 no-tlsv11")) {
        return false;
    }
    line.take(first);
    return true;
}

// OpenSSL skips such words, and lvsd takes them for mistakes.
std::string known_ciphers(const Bind& bind, const File& file, const Scope& scope) {
    const auto& has_cipher = file.options.has_cipher;
    if (!has_cipher || !bind.is_encrypted) return bind.tls.ciphers;

    Words known, unknown;
    for (const auto& word : split_words(bind.tls.ciphers, ":,; ")) {
        auto& list = word.find_first_of("!-+@") == 0 || has_cipher(std::string(word)) ? known : unknown;
        list.emplace_back(word);
    }

    const auto place = bind.source->place;
    if (!unknown.empty())
        scope.at("ciphers").note(place, fmt::format("OpenSSL here lacks {}", fmt::join(unknown, ", ")));

    const auto ciphers = fmt::format("{}", fmt::join(known, ":"));
    if (!ciphers.empty() && has_cipher(ciphers)) return ciphers;
    scope.warn(place, "the list has no cipher of TLS 1.2, so lvsd offers its own; see `ciphers` and `tls_min_version`");
    return model::TlsSettings().ciphers;
}

void read_bind(const Statement& line, Proxy& proxy, File& file) {
    const std::size_t first = line.keyword() == "bind" ? 1 : 2;
    bool is_only_v6 = false;
    for (auto at = first; at < line.size(); ++at)
        is_only_v6 |= line.peek(at) == "v6only";

    const auto addresses = bound_addresses(line.peek(first), is_only_v6);
    const auto& written = line.peek(first);
    if (written.starts_with('/') || is_among(written.substr(0, written.find('@')), "unix abns quic4 quic6")) {
        leave_out_closed(line, "lvsd listens only on TCP ports", file.scope);
        return;
    }
    if (!addresses) {
        // Its clients could reach a service on all addresses instead.
        file.scope.leave_out(line, "write its address and port as numbers");
        return;
    }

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
    if (!bind.is_encrypted) {
        bind.tls = {};
        bind.certificates.clear();
        bind.alpn.clear();
        bind.offers_http2 = true;
    }
    proxy.binds.push_back(std::move(bind));
}

void read_server(const Statement& line, Proxy& proxy, File& file) {
    auto server = proxy.default_server;
    server.source = &line;

    // The options begin at this word.
    std::size_t first = line.keyword() == "server" ? 3 : 1;
    if (line.keyword() == "server-template") first = 4;
    for (auto at = first; at < line.size(); ++at) {
        const auto word = at;
        if (read_server_flag(line.peek(at), server) || read_server_tls(line, at, server, file) ||
            read_option_tuning(line, at)) {
            line.take(word);
        } else if (read_server_value(line, at, server, file.scope)) {
            line.take(word);
            line.take(++at);
        } else {
            skip_harmless_option(line, at, file.scope);
        }
    }

    if (first != 1 && !read_server_address(line.peek(first - 1), server.server)) {
        leave_out_closed(line, "a server of lvsd has an IP address or a host name, and a fixed port", file.scope);
        return;
    }
    for (std::size_t at = 0; at < first; ++at)
        line.take(at);
    if (first == 1) {
        proxy.default_server = std::move(server);
        return;
    }

    server.server.name = Draft::valid_name(line.peek());
    if (!server.server.host.empty()) server.server.name_servers = name_servers_of(server.resolvers, file);

    // Without `resolvers`, HAProxy looks a host name up only when it starts.
    const bool has_host_name = !server.server.host.empty() && server.server.source == model::ServerSource::file;
    if (has_host_name && server.resolvers.empty()) server.server.resolve = model::Resolve::start;
    proxy.servers.push_back(std::move(server));
}

}  // namespace lvs::import_from::haproxy
