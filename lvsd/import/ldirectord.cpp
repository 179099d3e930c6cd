// SPDX-License-Identifier: GPL-2.0-or-later
//
// ldirectord.cf: settings for all services, then each `virtual` with its indented settings.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>

#include "lvsd/import/formats.hpp"

namespace lvs::import_from {
namespace {

using model::VirtualService;

struct Setting {
    std::string value;
    Place place;
};
using Settings = std::map<std::string, Setting, std::less<>>;

struct Virtual {
    Setting address;
    Settings own;
    std::vector<Setting> servers;
    Family family = Family::ipv4;  // says which family a firewall mark is for
};

// Known settings besides kUsed. They cause no warning, and the import reads some of them.
constexpr std::array<std::string_view, 21> kIgnored{"autoreload",     "logfile",        "supervised",
                                                    "fork",           "cleanstop",      "readdquiescent",
                                                    "service",        "checktype",      "negotiatetimeout",
                                                    "checktimeout",   "checkinterval",  "checkcount",
                                                    "failurecount",   "quiescent",      "fallback",
                                                    "emailalertfrom", "emailalertfreq", "emailalertstatus",
                                                    "smtp",           "login",          "passwd"};
constexpr std::array<std::string_view, 14> kUsed{"scheduler", "persistent", "netmask",   "protocol",    "request",
                                                 "receive",   "httpmethod", "checkport", "virtualhost", "checkcommand",
                                                 "database",  "secret",     "ops",       "fallback6"};

// Maps a `service` of ldirectord to a kind of check. Other services get a TCP check.
constexpr std::array<std::pair<std::string_view, std::string_view>, 6> kServices{{{"http", "http"},
                                                                                  {"https", "https"},
                                                                                  {"smtp", "smtp"},
                                                                                  {"submission", "smtp"},
                                                                                  {"dns", "dns"},
                                                                                  {"simpletcp", "tcp"}}};

std::string unquoted(std::string_view text) {
    text = trim(text);
    if (text.size() >= 2 && text.front() == '"' && text.back() == '"') text = text.substr(1, text.size() - 2);
    return as_utf8(text);
}

std::string service_of_port(std::uint16_t port) {
    switch (port) {
        case 25:
            return "smtp";
        case 53:
            return "dns";
        case 80:
            return "http";
        case 443:
            return "https";
        case 587:
            return "submission";
        default:
            return port == 21 || port == 110 || port == 143 || port == 389 || port == 3306 || port == 5432 ? "other"
                                                                                                           : "none";
    }
}

class VirtualImporter {
public:
    VirtualImporter(const Virtual& source, const Settings& common, Draft& draft)
        : source_(source), common_(common), draft_(draft) {}

    void run() {
        if (!read_address())
            return draft_.warn(
                source_.address.place, {},
                fmt::format("the service `{}` is left out: write its address as a number", source_.address.value));
        service_.name = draft_.service_name(service_);
        service_.on_failure = text("quiescent") == "no" ? model::OnFailure::remove : model::OnFailure::weight0;
        if (const auto scheduler = text("scheduler"); !scheduler.empty()) service_.scheduler = scheduler;
        if (const auto time = number("persistent", 1, 31 * 24 * 3600))
            service_.persistence = std::chrono::seconds(*time);
        if (service_.family == Family::ipv6) service_.persistence_prefix = 128;
        if (const auto mask = parse_mask(text("netmask")); mask && service_.persistence)
            service_.persistence_prefix = *mask;
        service_.one_packet = text("ops") == "yes" && service_.protocol == model::Protocol::udp;
        const auto check = read_check();
        for (const auto& server : source_.servers)
            add_servers(server, check);
        add_fallback();
        if (!text("fallbackcommand").empty())
            draft_.warn(source_.address.place, at(""),
                        "fallbackcommand has no counterpart: `notify` runs a program for each event");
        draft_.config.services.push_back(std::move(service_));
    }

private:
    [[nodiscard]] Target at(std::string key) const { return {"virtual_service." + service_.name, std::move(key)}; }

    [[nodiscard]] std::string text(std::string_view key) const {
        for (const auto* settings : {&source_.own, &common_})
            if (const auto found = settings->find(key); found != settings->end()) return unquoted(found->second.value);
        return {};
    }

    [[nodiscard]] std::optional<std::int64_t> number(std::string_view key, std::int64_t least,
                                                     std::int64_t most) const {
        const auto value = parse_integer(text(key));
        return value && *value >= least && *value <= most ? value : std::nullopt;
    }

    bool read_address() {
        const auto protocol = text("protocol");
        const auto& address = source_.address.value;
        if (const auto mark = parse_number(address)) {
            const auto valid = Fwmark::make(static_cast<std::int64_t>(std::min<std::uint64_t>(*mark, 0xffffffffff)));
            if (valid) service_.match = *valid;
            service_.family = source_.family;
            return valid.has_value();
        }
        const auto endpoint = endpoint_in(address);
        if (!endpoint) return false;
        service_.match = *endpoint;
        service_.family = endpoint->address.family();
        const bool is_udp = protocol == "udp" || (protocol.empty() && endpoint->port == 53);
        service_.protocol = is_udp ? model::Protocol::udp : model::Protocol::tcp;
        return true;
    }

    // ---- checks

    std::optional<model::Check> read_check() {
        auto type = text("checktype");
        if (type.empty()) type = "negotiate";
        if (type == "on") return std::nullopt;
        if (type == "off") {
            draft_.warn(source_.address.place, at(""),
                        "checktype=off keeps all servers out; here they are used without a check");
            return std::nullopt;
        }
        model::Check out;
        set_times(out, type);
        if (const auto port = number("checkport", 1, 65535)) out.port = static_cast<std::uint16_t>(*port);
        const bool is_udp = service_.protocol == model::Protocol::udp;
        if (type == "ping" || (type == "connect" && is_udp)) {
            out.kind = "icmp";
            out.port.reset();
        } else if (type == "external" || type == "external-perl") {
            set_command(out);
        } else if (type == "connect") {
            out.kind = "tcp";
        } else {
            negotiate(out);
        }
        return out;
    }

    void set_times(model::Check& out, std::string_view type) {
        const bool is_negotiation = type == "negotiate";
        const auto first = number(is_negotiation ? "negotiatetimeout" : "checktimeout", 1, 3600);
        const auto second = number(is_negotiation ? "checktimeout" : "negotiatetimeout", 1, 3600);
        out.timeout = std::chrono::seconds(first.value_or(second.value_or(is_negotiation ? 30 : 5)));
        out.interval = std::chrono::seconds(number("checkinterval", 1, 86400).value_or(10));
        out.rise = 1;
        out.fall = static_cast<std::uint32_t>(number("failurecount", 1, 1000).value_or(1));
    }

    void set_command(model::Check& out) {
        out.kind = "script";
        out.port.reset();
        const auto* endpoint = std::get_if<Endpoint>(&service_.match);
        const auto address = endpoint != nullptr ? to_string(endpoint->address) : source_.address.value;
        auto command = text("checkcommand");
        if (command.empty()) command = "/bin/true";
        out.params["command"] = Words{"/bin/sh", "-c",
                                      fmt::format("exec {} {} {} $LVSD_CHECK_ADDRESS $LVSD_CHECK_PORT", command,
                                                  address, endpoint != nullptr ? endpoint->port : 0)};
        out.params["user"] = std::string("root");
    }

    void negotiate(model::Check& out) {
        auto service = text("service");
        const auto* endpoint = std::get_if<Endpoint>(&service_.match);
        if (service.empty()) service = service_of_port(endpoint != nullptr ? endpoint->port : 0);
        const auto known = std::ranges::find(kServices, service, [](const auto& entry) { return entry.first; });
        out.kind = known != kServices.end() ? known->second : "tcp";
        if (known == kServices.end() && service != "none")
            draft_.warn(source_.address.place, at("check"),
                        fmt::format("ldirectord talks to the service ({}); this check only connects", service));
        const auto request = text("request");
        const auto receive = text("receive");
        if (out.kind == "http" || out.kind == "https") set_http(out, request, receive);
        if (service == "simpletcp") {
            if (!request.empty()) out.params["send"] = with_line_ends(request);
            if (!receive.empty()) out.params["expect"] = receive;
        }
        if (out.kind == "dns") {
            out.params["name"] = request.empty() ? std::string(".") : request;
            if (request.empty()) out.params["type"] = std::string("SOA");
            if (!receive.empty()) out.params["answer"] = receive;
        }
    }

    static std::string with_line_ends(std::string text) {
        for (auto at = text.find("\\n"); at != std::string::npos; at = text.find("\\n", at + 1))
            text.replace(at, 2, "\n");
        return text;
    }

    void set_http(model::Check& out, std::string request, const std::string& receive) {
        if (const auto scheme = request.find("://"); scheme != std::string::npos) {
            const auto slash = request.find('/', scheme + 3);
            request = slash == std::string::npos ? "/" : request.substr(slash);
        }
        if (!request.empty()) out.params["path"] = request.starts_with('/') ? request : "/" + request;
        if (!receive.empty()) out.params["body_regex"] = receive;
        if (const auto host = text("virtualhost"); !host.empty()) out.params["host"] = host;
        if (text("httpmethod") == "HEAD") out.params["method"] = std::string("HEAD");
        if (out.kind == "https") out.params["verify"] = false;
    }

    // ---- servers

    struct Read {
        std::vector<model::RealServer> servers;
        Words rest;  // the words after the forwarding method
    };

    // Parses "10.0.0.1->10.0.0.4:80 gate 2". All servers of a range have the same port.
    std::optional<Read> read_servers(const Setting& setting) {
        Read out;
        auto words = split_command(setting.value);
        if (words.empty()) return std::nullopt;
        auto forward = service_.forward;
        if (words.size() > 1) {
            const auto& word = words[1];
            forward = word == "gate" ? model::Forward::dr : word == "ipip" ? model::Forward::tun : model::Forward::nat;
            out.rest.assign(words.begin() + 2, words.end());
        }
        const auto arrow = words.front().find("->");
        const auto first = endpoint_in(words.front().substr(0, arrow));
        const auto last = arrow == std::string::npos ? first : endpoint_in(words.front().substr(arrow + 2));
        if (!first || !last) return std::nullopt;
        const auto* endpoint = std::get_if<Endpoint>(&service_.match);
        const std::uint16_t own = endpoint != nullptr ? endpoint->port : std::uint16_t{0};
        model::RealServer server;
        server.forward = forward;
        server.address = {first->address, forward == model::Forward::nat && last->port != 0 ? last->port : own};
        out.servers.push_back(server);
        constexpr std::uint32_t kMost = 4096;
        if (!first->address.is_v4() || !last->address.is_v4()) return out;
        for (auto at = first->address.v4(); at < last->address.v4() && out.servers.size() < kMost;) {
            server.address.address = IpAddress::from_v4(++at);
            out.servers.push_back(server);
        }
        return out;
    }

    // A weight, "u:100" or "l:50".
    static bool read_option(const std::string& word, model::RealServer& out) {
        const auto weight = parse_integer(word);
        if (weight) out.weight = Weight::make(*weight).value_or(out.weight);
        if (!word.starts_with("u:") && !word.starts_with("l:")) return weight.has_value();
        const auto limit =
            std::min<std::uint64_t>(parse_number(std::string_view(word).substr(2)).value_or(0), 0xffffffff);
        (word.starts_with("u:") ? out.upper_threshold : out.lower_threshold) = static_cast<std::uint32_t>(limit);
        return true;
    }

    void add_servers(const Setting& setting, const std::optional<model::Check>& check) {
        auto read = read_servers(setting);
        if (!read)
            return draft_.warn(
                setting.place, at("servers"),
                fmt::format("the server `{}` is left out: write its address as a number", setting.value));
        model::RealServer options;
        Words texts;  // request and receive
        for (const auto& word : read->rest)
            if (!read_option(word, options))
                texts.push_back(as_utf8(word.ends_with(',') ? word.substr(0, word.size() - 1) : word));
        auto own = check;
        if (own && own->kind.starts_with("http") && !texts.empty())
            set_http(*own, texts.front(), texts.size() > 1 ? texts[1] : text("receive"));
        for (auto& server : read->servers) {
            server.weight = options.weight;
            server.upper_threshold = options.upper_threshold;
            server.lower_threshold = options.lower_threshold;
            if (own) server.checks = {*own};
            if (service_.servers.empty()) service_.forward = server.forward;
            const auto is_same = [&](const model::RealServer& other) { return other.address == server.address; };
            if (std::ranges::none_of(service_.servers, is_same)) service_.servers.push_back(server);
        }
    }

    void add_fallback() {
        const auto fallback =
            text(service_.family == Family::ipv6 && !text("fallback6").empty() ? "fallback6" : "fallback");
        if (fallback.empty()) return;
        auto read = read_servers({fallback, {}});
        const auto is_same = [&](const model::RealServer& other) {
            return other.address == read->servers.front().address;
        };
        if (!read || std::ranges::any_of(service_.servers, is_same))
            return draft_.warn(source_.address.place, at(""), fmt::format("fallback `{}` is left out", fallback));
        service_.sorry_server = read->servers.front();
    }

    const Virtual& source_;
    const Settings& common_;
    Draft& draft_;
    VirtualService service_;
};

}  // namespace

void import_ldirectord(const SourceFile& file, Draft& draft) {
    const auto number = draft.add_file(file.path);
    Settings common;
    std::vector<Virtual> services;
    std::uint32_t line = 0;
    for (const auto text : lines_of(file.text)) {
        const Place place{number, ++line};
        if (line > kMaxStatements) {
            draft.warn(place, {}, "the file is too long; the rest is left out");
            break;
        }
        const auto content = trim(text);
        if (content.empty() || content.starts_with('#')) continue;
        const auto equals = content.find('=');
        const auto key = lower(trim(content.substr(0, equals)));
        const auto value = equals == std::string_view::npos ? "" : std::string(trim(content.substr(equals + 1)));
        const bool is_indented = text.starts_with(' ') || text.starts_with('\t');
        if (key == "virtual" || key == "virtual6") {
            services.push_back({{value, place}, {}, {}, key == "virtual6" ? Family::ipv6 : Family::ipv4});
        } else if ((key == "real" || key == "real6") && !services.empty()) {
            services.back().servers.push_back({value, place});
        } else {
            (is_indented && !services.empty() ? services.back().own : common)
                .insert_or_assign(key, Setting{value, place});
            const bool is_known = std::ranges::find(kIgnored, key) != kIgnored.end() ||
                                  std::ranges::find(kUsed, key) != kUsed.end() || key.starts_with("emailalert") ||
                                  key == "fallbackcommand";
            if (!is_known) draft.warn(place, {}, fmt::format("`{}` is left out", key));
        }
    }
    for (const auto& service : services)
        if (const auto mail = service.own.find("emailalert"); mail != service.own.end()) common.insert(*mail);
    if (const auto mail = common.find("emailalert"); mail != common.end())
        draft.warn(mail->second.place, {},
                   "mail alerts have no counterpart: alert on the metrics, or let a program in [notify] send mail by "
                   "SMTP");
    for (const auto& service : services)
        VirtualImporter(service, common, draft).run();
}

}  // namespace lvs::import_from
