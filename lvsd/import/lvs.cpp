// SPDX-License-Identifier: GPL-2.0-or-later
//
// virtual_server and virtual_server_group.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "lvsd/import/keepalived.hpp"
#include "lvsd/model/members.hpp"

namespace lvs::import_from {
namespace {

using model::Forward;
using model::RealServer;
using model::VirtualService;

constexpr std::size_t kMostAddresses = 4096;  // per service

struct Group {
    std::vector<Endpoint> endpoints;
    std::vector<std::pair<Fwmark, Family>> marks;
};

IpAddress next(const IpAddress& address) {
    std::array<std::uint8_t, 16> bytes{};
    const auto old = address.bytes();
    std::ranges::copy(old, bytes.begin());
    for (std::size_t i = old.size(); i-- > 0;)
        if (++bytes[i] != 0) break;
    return IpAddress::from_bytes(std::span(bytes).first(old.size()));
}

// "192.0.2.1", "192.0.2.1-10", "192.0.2.1-192.0.2.10", "192.0.2.0/29"
std::vector<IpAddress> addresses_in(std::string_view text) {
    std::optional<IpAddress> first;
    std::optional<IpAddress> last;
    if (const auto dash = text.find('-'); dash != std::string_view::npos) {
        first = IpAddress::parse(text.substr(0, dash));
        const auto end = text.substr(dash + 1);
        last = IpAddress::parse(end);
        const auto number = parse_number(end);
        if (first && !last && number && *number < 256 && first->is_v4())
            last = IpAddress::from_v4((first->v4() & 0xffffff00U) | static_cast<std::uint32_t>(*number));
    } else if (const auto prefix = parse_prefix(text); prefix && text.find('/') != std::string_view::npos) {
        if (!prefix->address.is_v4() || prefix->length < 20) return {};
        const auto size = 1U << (32U - prefix->length);
        first = IpAddress::from_v4(prefix->address.v4() & ~(size - 1));
        last = IpAddress::from_v4(first->v4() + size - 1);
    } else {
        first = last = IpAddress::parse(text);
    }
    if (!first || !last || first->family() != last->family() || *last < *first) return {};
    std::vector<IpAddress> out{*first};
    while (out.back() != *last && out.size() < kMostAddresses)
        out.push_back(next(out.back()));
    return out;
}

class ServiceImporter {
public:
    ServiceImporter(const Statement& statement, const Globals& globals, Draft& draft)
        : statement_(statement), globals_(globals), draft_(draft) {
        service_.on_failure = model::OnFailure::remove;
        service_.protocol = model::Protocol::udp;
    }

    // A group with firewall marks becomes several services.
    void run(const std::map<std::string, Group>& groups) {
        Group matches;
        const auto& word = statement_.value();
        if (word == "fwmark") {
            if (const auto mark = Fwmark::make(parse_integer(statement_.word(2)).value_or(0)))
                matches.marks.emplace_back(*mark, Family::ipv4);
        } else if (word == "group") {
            const auto found = groups.find(statement_.word(2));
            if (found != groups.end()) matches = found->second;
        } else if (const auto address = IpAddress::parse(word)) {
            matches.endpoints.push_back({*address, parse_port(statement_.word(2)).value_or(0)});
        }
        if (matches.endpoints.empty() && matches.marks.empty())
            return draft_.note(statement_.place, {},
                               fmt::format("keepalived ignores the virtual server `{} {}`, which has no valid address",
                                           word, statement_.word(2)));
        if (!matches.endpoints.empty()) {
            service_.match = matches.endpoints.front();
            service_.more.assign(matches.endpoints.begin() + 1, matches.endpoints.end());
            service_.family = matches.endpoints.front().address.family();
        } else {
            service_.match = matches.marks.front().first;
        }
        service_.name = draft_.service_name(service_);
        target_ = at("");
        read();
        if (!matches.endpoints.empty()) add(with_prefix(service_));
        for (const auto& [mark, family] : matches.marks) {
            auto marked = service_;
            marked.match = mark;
            if (service_.match != marked.match) marked.name = draft_.service_name(marked);
            marked.more.clear();
            marked.protocol = model::Protocol::tcp;
            marked.family = family_                  ? *family_
                            : marked.servers.empty() ? family
                                                     : marked.servers.front().address.address.family();
            add(with_prefix(std::move(marked)));
        }
    }

private:
    [[nodiscard]] Target at(std::string key) const { return {"virtual_service." + service_.name, std::move(key)}; }

    void read() {
        auto handlers = service_handlers();
        handlers.merge(quorum_handlers());
        handlers.merge(time_handlers(times_, target_, draft_));
        each_statement(statement_, handlers, target_, draft_);
        if (!has_protocol_ && std::holds_alternative<Endpoint>(service_.match))
            draft_.note(statement_.place, at("protocol"), "keepalived takes UDP, as `protocol` is missing");
        if (service_.protocol != model::Protocol::udp) service_.one_packet = false;
        settle_persistence();
        settle_scheduler();
        for (const auto& server : servers_)
            add_server(server);
        settle_quorum();
        if (inhibited_ != 0 && inhibited_ == service_.servers.size()) service_.on_failure = model::OnFailure::weight0;
        if (inhibited_ != 0 && inhibited_ != service_.servers.size())
            draft_.warn(statement_.place, at("on_failure"),
                        "only some servers have inhibit_on_failure; here all have the same");
        if (!sorry_.words.empty()) add_sorry();
    }

    // ---- contradictory settings, resolved as keepalived does

    void settle_persistence() {
        const auto* endpoint = std::get_if<Endpoint>(&service_.match);
        const bool needs_it = endpoint != nullptr && endpoint->port == 0;
        if ((is_persistent_ || needs_it) && !service_.persistence) service_.persistence = std::chrono::minutes(6);
        if (!service_.persistence) service_.persistence_engine.clear();
    }

    // Call it last: a service for a firewall mark gets its family from its servers.
    [[nodiscard]] VirtualService with_prefix(VirtualService service) const {
        const std::uint8_t longest = service.family == Family::ipv4 ? 32 : 128;
        service.persistence_prefix = mask_ && service.persistence ? std::min(*mask_, longest) : longest;
        return service;
    }

    void settle_scheduler() {
        const auto& keys = model::service_members().keys();
        const auto& known = std::ranges::find(keys, "scheduler", &KeySpec::key)->choices;
        if (std::ranges::find(known, service_.scheduler) == known.end()) {
            draft_.note(statement_.place, at(""),
                        fmt::format("keepalived ignores the unknown scheduler `{}`", service_.scheduler));
            service_.scheduler = "wlc";
        }
        std::erase_if(service_.scheduler_flags, [this](const std::string& flag) {
            return !flag.starts_with("flag-") && !flag.starts_with(service_.scheduler + "-");
        });
    }

    void settle_quorum() {
        std::uint64_t weight = 0;
        for (const auto& server : service_.servers)
            weight += static_cast<std::uint64_t>(server.weight.value());
        if (service_.quorum > weight && !service_.servers.empty()) {
            draft_.note(statement_.place, at("quorum"), "keepalived lowers the quorum to the weight of all servers");
            service_.quorum = static_cast<std::uint32_t>(weight);
        }
        if (service_.quorum_hysteresis >= service_.quorum) service_.quorum_hysteresis = 0;
    }

    Handlers service_handlers() {
        const auto scheduler = [this](const Statement& s) { service_.scheduler = lower(s.value()); };
        const auto forward = [this](const Statement& s) { read_forward(s, service_.forward, service_.tunnel); };
        Handlers out{
            {"lb_algo", scheduler},
            {"lvs_sched", scheduler},
            {"lb_kind", forward},
            {"lvs_method", forward},
            {"protocol",
             [this](const Statement& s) {
                 for (const auto& protocol : model::kProtocols)
                     if (protocol.text == lower(s.value())) service_.protocol = protocol.value;
                 has_protocol_ = true;
             }},
            {"ops", [this](const Statement&) { service_.one_packet = true; }},
            {"persistence_timeout",
             [this](const Statement& s) {
                 is_persistent_ = true;
                 const auto time = s.words.size() > 1 ? seconds_in(s, target_, draft_) : std::nullopt;
                 if (time && *time >= std::chrono::seconds(1))
                     service_.persistence = std::min<Duration>(std::chrono::floor<std::chrono::seconds>(*time),
                                                               std::chrono::hours(31 * 24));
             }},
            {"persistence_granularity", [this](const Statement& s) { mask_ = parse_mask(s.value()); }},
            {"persistence_engine", [this](const Statement& s) { service_.persistence_engine = s.value(); }},
            {"ip_family", [this](const Statement& s) { family_ = s.value() == "inet6" ? Family::ipv6 : Family::ipv4; }},
            {"inhibit_on_failure", [this](const Statement&) { inhibits_ = true; }},
            {"smtp_alert", [](const Statement&) {}},
            {"sorry_server", [this](const Statement& s) { sorry_ = s; }},
            {"sorry_server_lvs_method", [this](const Statement& s) { sorry_forward_ = s; }},
            {"real_server", [this](const Statement& s) { servers_.push_back(s); }},
        };
        for (const auto* flag : {"flag-1", "flag-2", "flag-3", "sh-port", "sh-fallback", "mh-port", "mh-fallback"})
            out.emplace(flag, [this, flag](const Statement&) {
                if (std::ranges::find(service_.scheduler_flags, flag) == service_.scheduler_flags.end())
                    service_.scheduler_flags.emplace_back(flag);
            });
        return out;
    }

    Handlers quorum_handlers() {
        const auto number = [this](std::uint32_t& into) {
            return [this, &into](const Statement& s) {
                into = static_cast<std::uint32_t>(number_in(s, 0, 0x7fffffff, target_, draft_).value_or(into));
            };
        };
        return {{"quorum", number(service_.quorum)},
                {"hysteresis", number(service_.quorum_hysteresis)},
                {"quorum_up", [this](const Statement& s) { add_program(programs_, "quorum-up", s); }},
                {"quorum_down", [this](const Statement& s) { add_program(programs_, "quorum-down", s); }}};
    }

    void read_forward(const Statement& s, Forward& forward, model::Tunnel& tunnel) {
        for (const auto& word : model::kForwards)
            if (word.text == lower(s.value())) forward = word.value;
        for (std::size_t i = 2; i < s.words.size(); ++i) {
            for (const auto& type : model::kTunnelTypes)
                if (type.text == s.words[i]) tunnel.type = type.value;
            if (s.words[i] == "port") tunnel.port = parse_port(s.word(i + 1)).value_or(0);
            if (s.words[i] == "csum") tunnel.checksum = model::TunnelChecksum::checksum;
            if (s.words[i] == "remcsum") tunnel.checksum = model::TunnelChecksum::remote;
        }
        if (tunnel.type == model::TunnelType::gue && tunnel.port == 0) tunnel = {};
    }

    // ---- servers

    // Only NAT changes the port of a packet.
    std::optional<RealServer> server_at(const Statement& s, Forward forward) {
        const auto address = IpAddress::parse(s.value());
        if (!address) {
            draft_.note(s.place, at("servers"),
                        fmt::format("keepalived ignores the server `{}`, which is no address", s.value()));
            return std::nullopt;
        }
        RealServer out;
        const auto* endpoint = std::get_if<Endpoint>(&service_.match);
        const std::uint16_t own = endpoint != nullptr ? endpoint->port : std::uint16_t{0};
        const auto port = parse_port(s.word(2)).value_or(0);
        out.address = {*address, port == 0 || forward != Forward::nat ? own : port};
        out.forward = forward;
        out.tunnel = service_.tunnel;
        const auto has_other_port = [own](const Endpoint& other) { return other.port != own; };
        out.follows_port = out.address.port == own && std::ranges::any_of(service_.more, has_other_port);
        return out;
    }

    void add_server(const Statement& s) {
        Forward forward = service_.forward;
        model::Tunnel tunnel = service_.tunnel;
        for (const auto& line : s.block)
            if (line.keyword() == "lvs_method") read_forward(line, forward, tunnel);
        auto server = server_at(s, forward);
        if (!server) return;
        const auto is_same = [&](const RealServer& other) { return other.address == server->address; };
        if (std::ranges::any_of(service_.servers, is_same))
            return draft_.warn(s.place, at("servers"),
                               fmt::format("{} is listed twice; the first counts", to_string(server->address)));
        server->tunnel = tunnel;
        CheckTimes times;
        bool inhibits = inhibits_;
        const auto address = to_string(server->address);
        auto handlers = time_handlers(times, target_, draft_);
        const auto threshold = [this](std::uint32_t& into) {
            return [this, &into](const Statement& line) {
                into = static_cast<std::uint32_t>(number_in(line, 0, 0xffffffff, target_, draft_).value_or(0));
            };
        };
        handlers.merge(Handlers{
            {"weight",
             [&](const Statement& line) {
                 if (const auto weight = number_in(line, 0, 65535, target_, draft_))
                     server->weight = *Weight::make(*weight);
             }},
            {"lvs_method", [](const Statement&) {}},
            {"inhibit_on_failure", [&](const Statement& line) { inhibits = parse_bool(line.value()).value_or(true); }},
            {"uthreshold", threshold(server->upper_threshold)},
            {"lthreshold", threshold(server->lower_threshold)},
            {"notify_up", [&](const Statement& line) { add_program(programs_, "up", line, address); }},
            {"notify_down", [&](const Statement& line) { add_program(programs_, "down", line, address); }},
            {"smtp_alert", [](const Statement&) {}}});
        for (const auto& line : s.block)
            if (is_check(line.keyword())) handlers.emplace(line.keyword(), [](const Statement&) {});
        each_statement(s, handlers, target_, draft_);
        if (server->lower_threshold > server->upper_threshold) server->lower_threshold = 0;
        inhibited_ += inhibits ? 1U : 0U;
        server->checks = checks_in(s, times.over(times_), target_, draft_);
        const auto port = parse_port(s.word(2)).value_or(0);
        for (auto& check : server->checks) {
            if (!check.port && port != 0) check.port = port;
            if (check.port == server->address.port) check.port.reset();
        }
        service_.servers.push_back(std::move(*server));
    }

    void add_sorry() {
        Forward forward = service_.forward;
        model::Tunnel tunnel = service_.tunnel;
        if (!sorry_forward_.words.empty()) read_forward(sorry_forward_, forward, tunnel);
        auto server = server_at(sorry_, forward);
        if (!server) return;
        server->tunnel = tunnel;
        const auto is_same = [&](const RealServer& other) { return other.address == server->address; };
        if (std::ranges::any_of(service_.servers, is_same))
            return draft_.warn(sorry_.place, at(""), "the sorry server is a real server as well and left out");
        service_.sorry_server = std::move(server);
    }

    // ---- the result

    void add(VirtualService service) {
        const bool has_router = add_quorum_router();
        auto programs = programs_;
        if (has_router)
            std::erase_if(programs.list, [](const auto& program) { return program.when.starts_with("quorum-"); });
        if (const auto script = service_script(programs, globals_); !script.empty()) {
            service.notify = {"/bin/sh", "-c", script};
            use_notify(draft_, globals_, {"server-state", "service-quorum"});
        }
        const auto& added = draft_.config.services.emplace_back(std::move(service));
        if (!has_router) return;
        auto& router = draft_.config.routers.back();
        model::Tracker tracker;
        tracker.name = draft_.name("tracker", added.name);
        tracker.kind = model::TrackerKind::service;
        tracker.target = added.name;
        router.track = {{tracker.name, 0}};
        draft_.config.trackers.push_back(std::move(tracker));
    }

    // If quorum_up is "ip addr add PREFIX dev INTERFACE" and quorum_down is the matching "del", a virtual router
    // without peers replaces both commands. It also removes the address when lvsd stops.
    bool add_quorum_router() {
        const auto address_of = [this](std::string_view when,
                                       std::string_view verb) -> std::optional<model::VirtualAddress> {
            for (const auto& program : programs_.list) {
                const auto& argv = program.argv;
                const auto at = !argv.empty() && argv.front() == "/usr/bin/env" ? 1U : 0U;
                if (program.when != when || argv.size() != at + 6 || argv[at + 4] != "dev") continue;
                const bool is_ip = ("/" + argv[at]).ends_with("/ip") && argv[at + 1].starts_with("a");
                const auto prefix = parse_prefix(argv[at + 3]);
                if (!is_ip || argv[at + 2] != verb || !prefix) continue;
                model::VirtualAddress out(*prefix);
                out.device = argv[at + 5];
                return out;
            }
            return std::nullopt;
        };
        auto address = address_of("quorum-up", "add");
        const auto removed = address_of("quorum-down", "del");
        if (!address || address != removed || address->device.size() > 15) return false;
        model::VirtualRouter router;
        router.interface = std::exchange(address->device, {});
        std::set<Vrid> taken;
        for (const auto& other : draft_.config.routers)
            if (other.interface == router.interface) taken.insert(other.vrid);
        while (taken.contains(router.vrid) && router.vrid.value() < 255)
            router.vrid = *Vrid::make(router.vrid.value() + 1);
        router.name = draft_.name("virtual_router", "quorum");
        router.advert_interval = std::chrono::milliseconds(100);
        router.addresses = {*address};
        draft_.note(
            statement_.place, {"virtual_router." + router.name, ""},
            "quorum_up and quorum_down: this router has no other director, and has the address while the service "
            "has its quorum. Its interface needs some address of its own");
        draft_.config.routers.push_back(std::move(router));
        return true;
    }

    const Statement& statement_;
    const Globals& globals_;
    Draft& draft_;
    Target target_;
    VirtualService service_;
    std::vector<Statement> servers_;
    Statement sorry_, sorry_forward_;
    CheckTimes times_;
    Programs programs_;
    std::optional<std::uint8_t> mask_;
    std::optional<Family> family_;
    bool has_protocol_ = false, is_persistent_ = false, inhibits_ = false;
    std::size_t inhibited_ = 0;
};

Group read_group(const Statement& statement, Draft& draft) {
    Group out;
    std::set<Endpoint> seen;
    for (const auto& line : statement.block) {
        if (line.keyword() == "fwmark") {
            if (const auto mark = Fwmark::make(parse_integer(line.value()).value_or(0)))
                out.marks.emplace_back(*mark, line.word(2) == "inet6" ? Family::ipv6 : Family::ipv4);
            continue;
        }
        const auto addresses = addresses_in(line.keyword());
        if (addresses.empty())
            draft.warn(line.place, {}, fmt::format("`{}` is no range of addresses and left out", line.keyword()));
        for (const auto& address : addresses) {
            const Endpoint endpoint{address, parse_port(line.value()).value_or(0)};
            if (out.endpoints.size() < kMostAddresses && seen.insert(endpoint).second)
                out.endpoints.push_back(endpoint);
        }
    }
    return out;
}

}  // namespace

void import_services(const std::vector<Statement>& statements, const Globals& globals, Draft& draft) {
    std::map<std::string, Group> groups;
    for (const auto& statement : statements)
        if (statement.keyword() == "virtual_server_group") groups[statement.value()] = read_group(statement, draft);
    for (const auto& statement : statements)
        if (statement.keyword() == "virtual_server") ServiceImporter(statement, globals, draft).run(groups);
}

}  // namespace lvs::import_from
