// SPDX-License-Identifier: GPL-2.0-or-later
//
// ldirectord.cf: settings for all services, then each `virtual` with its indented settings. The defaults are those of
// the program in resource-agents 4.12.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

using model::VirtualService;

// A setting is a Statement of its key and its value. A server has a word for each part of its value.
using Settings = std::map<std::string, const Statement*, std::less<>>;

constexpr std::string_view kInheritedKeys =
    "checktimeout negotiatetimeout checkinterval checkcount failurecount quiescent fallback fallback6";
constexpr std::string_view kCheckKeys =
    "checktimeout negotiatetimeout checkinterval checkcount failurecount checkport checkcommand service request "
    "receive "
    "httpmethod virtualhost login passwd database secret";
constexpr std::string_view kProcessKeys = "autoreload logfile supervised fork comment";
constexpr std::string_view kMailKeys = "emailalertfrom emailalertfreq emailalertstatus smtp";

// The `service` of ldirectord, its usual port, and the kind of check. An empty kind: the check only connects.
struct Application {
    std::string_view service;
    std::uint16_t port = 0;
    std::string_view kind = {};
};
constexpr std::array kApplications = std::to_array<Application>(
    {{"http", 80, "http"}, {"https", 443, "https"}, {"smtp", 25, "smtp"}, {"submission", 587, "smtp"},
     {"dns", 53, "dns"},   {"simpletcp", 0, "tcp"}, {"ftp", 21},          {"pop", 110},
     {"nntp", 119},        {"imap", 143},           {"ldap", 389},        {"ldaps", 636},
     {"imaps", 993},       {"pops", 995},           {"oracle", 1521},     {"radius", 1812},
     {"http_proxy", 3128}, {"mysql", 3306},         {"sip", 5060},        {"pgsql", 5432}});

std::string unquoted(std::string_view text) {
    text = trim(text);
    if (text.size() >= 2 && text.front() == '"' && text.back() == '"') text = text.substr(1, text.size() - 2);
    return std::string(text);
}

// Splits at blanks and commas outside of double quotes. The quotes stay.
void split_server(std::string_view text, Words& into) {
    bool is_quoted = false;
    bool is_in_word = false;
    for (const char c : text) {
        if (c == '"') is_quoted = !is_quoted;
        const bool separates = !is_quoted && (c == ' ' || c == '\t' || c == ',');
        if (!separates && !is_in_word) into.emplace_back();
        if (!separates) into.back() += c;
        is_in_word = !separates;
    }
}

bool is_pattern(std::string_view text) {
    return text.find_first_of("^$*+?[](){}|\\") != std::string_view::npos;
}

// The settings of the lines, of which the last one of each key counts. Drops those that need no translation.
Settings settings_of(const std::vector<Statement>& lines, const Scope& scope) {
    Settings settings;
    for (const auto& line : lines) {
        const auto& key = line.keyword();
        if (is_among(key, kProcessKeys))
            scope.drop(
                line, false,
                fmt::format("{}: for ldirectord's own process; lvsd has a service manager, and reloads on request",
                            key));
        else if (is_among(key, kMailKeys))
            scope.drop(line, false, fmt::format("{}: see mail.md", key));
        else if (key == "emailalert")
            scope.drop(line, true, "emailalert: add mail-notify to [notify], as mail.md shows");
        else if (key == "fallbackcommand")
            scope.leave_out(line, "`notify` runs a program for each event");

        if (is_among(key, "virtual virtual6 real real6")) continue;
        const auto* earlier = std::exchange(settings[key], &line);
        if (earlier != nullptr && !earlier->is_taken(0))
            scope.drop(*earlier, false, fmt::format("a later line replaces {}", earlier->text()));
    }
    return settings;
}

class VirtualImporter {
public:
    VirtualImporter(const Statement& source, const Settings& common, Draft& draft)
        : source_(source), common_(common), draft_(draft), scope_(draft), own_(settings_of(source.block, scope_)) {}

    void run() {
        if (!read_address()) {
            scope_.leave_out(source_, "write its address as a number");
            return;
        }

        const auto name = text("servicename");
        service_.name = name.empty() ? draft_.service_name(service_) : draft_.name("virtual_service", name);
        scope_ = Scope(draft_, {"virtual_service." + service_.name, ""});

        read_service();
        const auto check = read_check();
        for (const auto& line : source_.block)
            if (is_among(line.keyword(), "real real6")) add_servers(line, check);
        add_fallback();
        if (!service_.forward) service_.forward = model::Forward::dr;  // it has no server; "gate" is the default

        for (const auto& [key, line] : own_)
            if (is_among(key, kCheckKeys) && !line->is_taken(0))
                scope_.drop(*line, false, fmt::format("the check has no use for {}", line->text()));
        draft_.config.services.push_back(std::move(service_));
    }

private:
    // ---- settings

    [[nodiscard]] static const Statement* find_in(const Settings& settings, std::string_view key) {
        const auto found = settings.find(key);
        return found == settings.end() ? nullptr : found->second;
    }
    [[nodiscard]] const Statement* find(std::string_view key) const {
        const auto* own = find_in(own_, key);
        return own != nullptr || !is_among(key, kInheritedKeys) ? own : find_in(common_, key);
    }

    // Takes the setting. With `choices`, another value is left out.
    [[nodiscard]] std::string text(std::string_view key, std::string_view choices = {}) const {
        const auto* line = find(key);
        if (line == nullptr) return {};
        line->take(0);
        auto out = unquoted(line->take());
        if (choices.empty() || is_among(out, choices)) return out;
        scope_.leave_out(*line, fmt::format("expected one of {}", choices));
        return {};
    }

    [[nodiscard]] std::optional<std::int64_t> number(const Statement* line, std::int64_t max) const {
        if (line == nullptr) return std::nullopt;
        line->take(0);
        const auto value = parse_integer(unquoted(line->take()));
        if (value && *value >= 1) return scope_.fit(*value, 1, max, *line);
        scope_.leave_out(*line, "expected a number above 0");
        return std::nullopt;
    }

    [[nodiscard]] std::uint16_t own_port() const {
        const auto* endpoint = service_.first_address();
        return endpoint != nullptr ? endpoint->port : std::uint16_t{0};
    }

    bool read_address() {
        service_.family = source_.take(0) == "virtual6" ? Family::ipv6 : Family::ipv4;
        if (const auto mark = Fwmark::make(parse_integer(source_.take()).value_or(0))) {
            service_.fwmark = mark;
            (void)text("protocol", "fwm");
            return true;
        }

        const auto endpoint = endpoint_in(source_.peek());
        if (!endpoint) return false;
        set_addresses(service_, {*endpoint});
        service_.family = endpoint->address.family();
        const auto protocol = text("protocol", "tcp udp");
        if (protocol == "udp" || (protocol.empty() && endpoint->port == 53))
            set_protocol(service_, model::Protocol::udp);
        return true;
    }

    void read_service() {
        const auto quiescent = text("quiescent", "yes no");
        service_.on_failure = quiescent == "yes" ? model::OnFailure::weight0 : model::OnFailure::remove;
        if (quiescent.empty())
            scope_.at("on_failure")
                .note({},
                      "ldirectord 4 removes a failed server, although its manual says that quiescent is the default");

        service_.scheduler = text("scheduler");
        if (service_.scheduler.empty()) service_.scheduler = "wrr";
        service_.scheduler_flags = split_flags(text("schedflags"));
        settle_fallback(service_, draft_);

        if (const auto time = number(find("persistent"), 31 * 24 * 3600))
            service_.persistence = std::chrono::seconds(*time);
        if (service_.family == Family::ipv6) service_.persistence_prefix = 128;
        if (const auto* mask = find("netmask"); mask != nullptr && !service_.persistence)
            scope_.drop(*mask, false, "netmask has no effect without persistent");
        else if (mask != nullptr && parse_mask(mask->peek()))
            service_.persistence_prefix = *parse_mask(text("netmask"));

        service_.one_packet = text("ops", "yes no") == "yes";
        if (!service_.has(model::Protocol::udp) && service_.one_packet) {
            service_.one_packet = false;
            scope_.note(source_.place, "ops has no effect without UDP");
        }
    }

    // ---- checks

    std::optional<model::Check> read_check() {
        auto type = text("checktype");
        if (type == "on") return std::nullopt;
        if (type == "off") {
            scope_.unsafe(source_.place, "checktype=off keeps all servers out; here they are used without a check");
            return std::nullopt;
        }
        if (!type.empty() && !is_among(type, "negotiate connect ping external external-perl"))
            scope_.warn(source_.place,
                        fmt::format("checktype={} has no counterpart; here every check negotiates", type));
        if (!is_among(type, "connect ping external external-perl")) type = "negotiate";

        model::Check check;
        if (type == "ping" || (type == "connect" && service_.has(model::Protocol::udp))) {
            check.kind = "icmp";
            if (number(find("checkcount"), 1000).value_or(1) != 1)
                scope_.warn(source_.place, "checkcount: a check sends one ping; raise `fall`");
        } else if (type.starts_with("external")) {
            if (type != "external") scope_.warn(source_.place, "external-perl: lvsd runs the file as a program");
            set_command(check);
        } else {
            check.kind = "tcp";
            if (type == "negotiate" && !negotiate(check)) return std::nullopt;
            if (const auto port = number(find("checkport"), 65535)) check.port = static_cast<std::uint16_t>(*port);
        }
        set_times(check, type == "negotiate");
        return check;
    }

    // Either timeout of the service comes before both global ones.
    void set_times(model::Check& out, bool is_negotiation) const {
        const auto* first = is_negotiation ? "negotiatetimeout" : "checktimeout";
        const auto* second = is_negotiation ? "checktimeout" : "negotiatetimeout";
        std::optional<std::int64_t> timeout;
        for (const auto* line :
             {find_in(own_, first), find_in(own_, second), find_in(common_, first), find_in(common_, second)})
            if (!timeout) timeout = number(line, 3600);
        out.timeout = std::chrono::seconds(timeout.value_or(is_negotiation ? 30 : 5));

        const auto* fork = find_in(common_, "fork");
        const bool forks = fork != nullptr && fork->peek() == "yes";  // otherwise all services have one interval
        out.interval = std::chrono::seconds(
            number(forks ? find("checkinterval") : find_in(common_, "checkinterval"), 86400).value_or(10));
        out.rise = 1;
        out.fall = static_cast<std::uint32_t>(number(find("failurecount"), 1000).value_or(1));
    }

    void set_command(model::Check& out) const {
        out.kind = "script";
        const auto* endpoint = service_.first_address();
        const auto address = endpoint != nullptr ? to_string(endpoint->address) : source_.peek();
        const auto command = text("checkcommand");
        out.params["command"] =
            Words{"/bin/sh", "-c",
                  fmt::format("exec {} {} {} $LVSD_CHECK_ADDRESS $LVSD_CHECK_PORT",
                              shell_word(command.empty() ? "/bin/true" : command), address, own_port())};
        out.params["user"] = std::string("root");
    }

    // False: ldirectord does not check the servers.
    bool negotiate(model::Check& out) {
        auto service = text("service");
        const auto usual = std::ranges::find(kApplications, own_port(), &Application::port);
        if (service.empty()) service = usual == kApplications.end() || own_port() == 0 ? "none" : usual->service;
        if (service == "none") {
            scope_.note(source_.place,
                        "ldirectord does not check these servers: it knows no service to negotiate with");
            return false;
        }

        const auto known = std::ranges::find(kApplications, service, &Application::service);
        if (known != kApplications.end()) usual_port_ = known->port;
        if (known != kApplications.end() && !known->kind.empty())
            out.kind = known->kind;
        else
            scope_.at("check").warn(
                source_.place, fmt::format("ldirectord talks to the service ({}); this check only connects", service));

        if (out.kind.starts_with("http")) set_http(out, text("request"), text("receive"));
        if (service == "simpletcp" || service == "dns") set_exchange(out, text("request"), text("receive"));
        return true;
    }

    void set_exchange(model::Check& out, std::string request, const std::string& receive) const {
        const auto scope = scope_.at("check");
        if (request.starts_with('/')) request.erase(0, 1);

        if (out.kind == "dns") {
            out.params["name"] = request.empty() ? std::string(".") : request;
            if (request.empty()) out.params["type"] = std::string("SOA");
            if (!receive.empty()) out.params["answer"] = receive;
            if (IpAddress::parse(request) || !IpAddress::parse(receive))
                scope.warn(source_.place,
                           "ldirectord matches `receive` as a pattern with A and PTR records; set `name`, `type` and "
                           "`answer`");
            return;
        }

        if (service_.has(model::Protocol::udp)) out.kind = "udp";
        for (auto at = request.find("\\n"); at != std::string::npos; at = request.find("\\n", at + 1))
            request.replace(at, 2, "\n");
        if (!request.empty()) out.params["send"] = request;
        if (!receive.empty()) out.params["expect"] = receive;
        if (is_pattern(receive)) scope.warn(source_.place, "`receive` is a pattern, but `expect` is plain text");
    }

    void set_http(model::Check& out, std::string request, const std::string& receive) const {
        const auto scope = scope_.at("check");
        scope.warn(source_.place,
                   "ldirectord follows redirects, lvsd does not; if the page redirects, name its target in `path`");
        if (const auto scheme = request.find("://"); scheme != std::string::npos) {
            scope.warn(source_.place, fmt::format("only the path of {} is left", request));
            request = request.substr(std::min(request.find('/', scheme + 3), request.size()));
        }

        out.params["path"] = request.starts_with('/') ? request : "/" + request;
        out.params.erase("body_regex");
        if (!receive.empty()) out.params["body_regex"] = receive;
        if (const auto host = text("virtualhost"); !host.empty()) out.params["host"] = host;
        if (lower(text("httpmethod", "GET HEAD get head")) == "head") out.params["method"] = std::string("HEAD");
        if (out.kind == "https") out.params["verify"] = false;
    }

    // ---- servers

    // Takes "10.0.0.1->10.0.0.4:80 gate". All servers of a range have the same port, which is 0 if the line has none.
    [[nodiscard]] std::vector<model::RealServer> servers_in(const Statement& line) const {
        constexpr std::uint32_t kMax = 4096;
        line.take(0);
        const auto& range = line.take();
        const auto arrow = range.find("->");
        const auto first = endpoint_in(range.substr(0, arrow));
        const auto last = arrow == std::string::npos ? first : endpoint_in(range.substr(arrow + 2));
        const bool is_range = first && last && first->address.is_v4() && last->address.is_v4() &&
                              first->address.v4() <= last->address.v4() &&
                              last->address.v4() - first->address.v4() < kMax;
        if (!first || (arrow != std::string::npos && !is_range)) {
            scope_.at("servers").leave_out(line, "write its address as a number");
            return {};
        }

        model::RealServer server;
        server.forward = model::Forward::dr;
        if (line.take_if(2, "masq")) server.forward = model::Forward::nat;
        if (line.take_if(2, "ipip")) server.forward = model::Forward::tun;
        line.take_if(2, "gate");
        server.address = {first->address, last->port};

        std::vector servers{server};
        while (server.address.address != last->address) {
            server.address.address = IpAddress::from_v4(server.address.address.v4() + 1);
            servers.push_back(server);
        }
        return servers;
    }

    // Only NAT changes the port of a packet. False: the service has this server already.
    bool settle_port(model::RealServer& server, const Statement& line) const {
        const auto written = server.address.port;
        if (server.forward != model::Forward::nat || written == 0) server.address.port = own_port();
        if (written != 0 && written != server.address.port)
            scope_.at("servers").note(
                line.place, "only NAT changes the port of a packet; the port of a server counts for its check");

        const auto port = written != 0 ? written : usual_port_;
        server.checks.edit_each([&](model::Check& check) {
            if (!check.port && port != 0 && port != server.address.port && check.kind != "icmp") check.port = port;
        });

        const bool is_new = std::ranges::count(service_.servers, server.address, &model::RealServer::address) == 0;
        if (!is_new)
            scope_.at("servers").warn(line.place,
                                      fmt::format("{} is listed twice; the first counts", to_string(server.address)));
        return is_new;
    }

    // After the method: a weight, "REQUEST" "RECEIVE", l:50 and u:100.
    void add_servers(const Statement& line, std::optional<model::Check> check) {
        auto servers = servers_in(line);
        model::RealServer options;
        for (std::size_t i = 3; i < line.size() && !servers.empty(); ++i) {
            const auto& word = line.peek(i);
            const auto limit =
                word.starts_with("u:") || word.starts_with("l:") ? parse_integer(word.substr(2)).value_or(-1) : -1;
            if (i == 3 && parse_integer(word)) {
                options.weight = *Weight::make(scope_.fit(*parse_integer(line.take(i)), 0, 65535, line));
            } else if (limit >= 0) {
                auto& threshold = line.take(i).starts_with('u') ? options.upper_threshold : options.lower_threshold;
                threshold = static_cast<std::uint32_t>(limit);
            } else if (word.starts_with('"') && line.peek(i + 1).starts_with('"') && check &&
                       check->kind.starts_with("http")) {
                set_http(*check, unquoted(line.take(i)), unquoted(line.take(i + 1)));
                ++i;
            }
        }

        for (auto& server : servers) {
            server.weight = options.weight;
            server.upper_threshold = options.upper_threshold;
            server.lower_threshold = options.lower_threshold;
            if (check) server.checks = {*check};
            if (service_.servers.empty()) service_.forward = server.forward;
            if (settle_port(server, line)) service_.servers.push_back(server);
        }
    }

    void add_fallback() {
        const auto* line = find(service_.family == Family::ipv6 ? "fallback6" : "fallback");
        if (line == nullptr) return;
        auto servers = servers_in(*line);
        if (servers.size() > 1)
            scope_.leave_out(*line, "expected one address");
        else if (!servers.empty() && settle_port(servers.front(), *line))
            service_.sorry_server = servers.front();
    }

    const Statement& source_;
    const Settings& common_;
    Draft& draft_;
    Scope scope_;
    Settings own_;
    VirtualService service_;
    std::uint16_t usual_port_ = 0;  // the usual port of the `service`, for a server without a port
};

// The settings of a service are the block of its `virtual`. There, # begins a comment anywhere in a line.
std::vector<Statement> read_settings(const SourceFile& file, Draft& draft) {
    Place place{draft.add_file(file.path), 0};
    std::vector<Statement> statements;
    for (const auto text : lines_of(file.text)) {
        ++place.line;
        if (place.line > kMaxStatements) {
            draft.unsafe(place, {}, "the file is too long; the rest is left out");
            break;
        }

        const bool is_inner =
            (text.starts_with(' ') || text.starts_with('\t')) && !statements.empty() && statements.back().has_block;
        const auto content = trim(is_inner ? text.substr(0, text.find('#')) : text);
        if (content.empty() || content.starts_with('#')) continue;

        const auto equals = std::min(content.find('='), content.size());
        Words words{std::string(trim(content.substr(0, equals)))};
        const auto value = trim(content.substr(std::min(equals + 1, content.size())));
        if (is_among(words.front(), "real real6 fallback fallback6"))
            split_server(value, words);
        else
            words.emplace_back(value);

        auto& added = (is_inner ? statements.back().block : statements).emplace_back(std::move(words), place);
        added.has_block = !is_inner && is_among(added.keyword(), "virtual virtual6");
    }
    return statements;
}

}  // namespace

std::vector<Statement> import_ldirectord(const SourceFile& file, Draft& draft) {
    auto statements = read_settings(file, draft);
    const Scope scope(draft);
    const auto common = settings_of(statements, scope);

    for (const auto& statement : statements) {
        if (statement.has_block) VirtualImporter(statement, common, draft).run();
        if (statement.keyword() != "cleanstop" || !is_among(statement.peek(), "yes no")) continue;
        statement.take(0);
        draft.config.global.on_stop = statement.take() == "no" ? model::OnStop::keep : model::OnStop::remove;
    }

    for (const auto& [key, line] : common)
        if (is_among(key, kInheritedKeys) && !line->is_taken(0))
            scope.drop(*line, false, fmt::format("no service uses {}", line->text()));
    lift_sandbox(draft);
    draft.is_recognised =
        statements.empty() || std::ranges::any_of(statements, [](const Statement& line) { return line.is_taken(0); });
    return statements;
}

}  // namespace lvs::import_from
