// SPDX-License-Identifier: GPL-2.0-or-later
//
// virtual_server and virtual_server_group.
#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

using model::Forward;
using model::RealServer;
using model::VirtualService;

struct Group {
    std::vector<Endpoint> endpoints;
    std::vector<std::pair<Fwmark, std::optional<Family>>> marks;
    const Statement* statement = nullptr;
    bool is_used = false;
};

struct Method {
    Forward forward = Forward::nat;
    model::Tunnel tunnel;
};

// A real_server or the sorry_server.
struct ServerBlock {
    const Statement* statement = nullptr;
    Endpoint address;              // port 0: none
    std::optional<Method> method;  // its own, or that of the virtual server when the block began
    std::optional<Weight> weight = {};
    std::optional<bool> inhibits = {}, alerts = {};
    std::uint32_t upper_threshold = 0, lower_threshold = 0;
    CheckTimes times = {};
    Programs programs = {};
    std::vector<const Statement*> check_blocks = {};
    std::vector<model::Check> checks = {};
};

// keepalived knows no names of ports. A missing port is 0.
std::optional<std::uint16_t> port_in(const Statement& s, std::size_t at) {
    if (s.size() <= at) return 0;
    return parse_number(s.peek(at)) ? parse_port(s.take(at)) : std::nullopt;
}

// "KEYWORD ADDRESS [PORT]". keepalived cuts a prefix length off.
std::optional<Endpoint> endpoint_of(const Statement& s, const Scope& scope) {
    const auto& text = s.take();
    const auto address = IpAddress::parse(text.substr(0, text.find('/')));
    const auto port = port_in(s, 2);
    if (!address || !port)
        scope.leave_out(s, "expected an address, and a port as a number");
    else if (text.find('/') != std::string::npos)
        scope.note(s.place, fmt::format("keepalived ignores the prefix length in {}", s.text()));
    return address && port ? std::optional(Endpoint{*address, *port}) : std::nullopt;
}

// "type gue port 6080 csum". If one word is wrong, keepalived uses none of them.
std::optional<model::Tunnel> tunnel_in(const Statement& s) {
    using enum model::TunnelChecksum;
    model::Tunnel tunnel;
    for (std::size_t i = 2; i < s.size(); ++i) {
        const auto& word = s.take(i);
        const auto type =
            std::ranges::find(model::kTunnelTypes, s.peek(i + 1), [](const auto& known) { return known.text; });
        if (word == "type" && type != model::kTunnelTypes.end()) {
            tunnel.type = type->value;
            s.take(++i);
        } else if (word == "port") {
            tunnel.port = port_in(s, ++i).value_or(0);
            if (tunnel.port == 0) return std::nullopt;
        } else if (is_among(word, "nocsum csum remcsum")) {
            tunnel.checksum = word == "csum" ? checksum : none;
            if (word == "remcsum") tunnel.checksum = remote;
        } else {
            return std::nullopt;
        }
    }

    const bool is_gue = tunnel.type == model::TunnelType::gue;
    const bool has_checksum =
        is_gue || tunnel.checksum == none || (tunnel.type == model::TunnelType::gre && tunnel.checksum == checksum);
    return is_gue == (tunnel.port != 0) && has_checksum ? std::optional(tunnel) : std::nullopt;
}

void read_method(const Statement& s, std::optional<Method>& into, const Scope& scope) {
    if (!is_among(s.peek(), "NAT DR TUN")) {
        scope.ignore(s, "expected NAT, DR or TUN, in capitals");
        return;
    }

    if (!into) into = Method();
    into->forward = s.take() == "NAT" ? Forward::nat : Forward::tun;
    if (s.peek() == "DR") into->forward = Forward::dr;

    if (into->forward != Forward::tun)
        into->tunnel = {};
    else if (const auto tunnel = tunnel_in(s))
        into->tunnel = *tunnel;
    else
        scope.drop(s, false,
                   fmt::format("keepalived ignores the options of {}: they do not describe a tunnel", s.text()));
}

std::optional<Weight> weight_of(const Statement& s, std::int64_t least, const Scope& scope) {
    const auto weight = number_in(s, least, 0x7fffffff, scope);
    return weight ? Weight::make(scope.fit(*weight, 0, 65535, s)) : std::nullopt;
}

class ServiceImporter {
public:
    ServiceImporter(const Statement& statement, const Globals& globals, Draft& draft)
        : statement_(statement), globals_(globals), draft_(draft), scope_(draft) {
        service_.on_failure = model::OnFailure::remove;
    }

    // A group with firewall marks becomes several services.
    void run(std::map<std::string, Group>& groups) {
        if (!read_match(groups)) return;
        if (std::ranges::find(statement_.block, "real_server", &Statement::keyword) == statement_.block.end()) {
            scope_.ignore(statement_, "it has no real server");
            return;
        }

        std::vector<VirtualService> services;
        if (!matches_.endpoints.empty()) {
            set_addresses(services.emplace_back(), matches_.endpoints);
            family_ = matches_.endpoints.front().address.family();
        }
        for (const auto& [mark, family] : matches_.marks)
            services.emplace_back().fwmark = mark;
        for (auto& service : services)
            service.name = draft_.service_name(service);

        scope_ = Scope(draft_, {"virtual_service." + services.front().name, ""});
        read();

        auto mark = matches_.marks.begin();
        for (auto& service : services) {
            const auto own = service.fwmark ? (mark++)->second : std::nullopt;
            service.family = own.value_or(family_.value_or(Family::ipv4));
            add(service);
        }
    }

private:
    bool read_match(std::map<std::string, Group>& groups) {
        if (statement_.take_if(1, "fwmark")) {
            const auto mark = Fwmark::make(parse_integer(statement_.take(2)).value_or(0));
            if (mark)
                matches_.marks.emplace_back(*mark, std::nullopt);
            else
                scope_.leave_out(statement_, "expected a decimal mark above 0");
        } else if (statement_.take_if(1, "group")) {
            if (const auto found = groups.find(statement_.take(2)); found != groups.end()) {
                found->second.is_used = true;
                matches_ = found->second;
            }
            if (matches_.endpoints.empty() && matches_.marks.empty())
                scope_.ignore(statement_, "the group does not exist or is empty");
        } else if (const auto endpoint = endpoint_of(statement_, scope_)) {
            matches_.endpoints.push_back(*endpoint);
        }
        return !matches_.endpoints.empty() || !matches_.marks.empty();
    }

    void read() {
        auto handlers = service_handlers();
        handlers.merge(scheduler_handlers());
        handlers.merge(quorum_handlers());
        handlers.merge(time_handlers(times_, Block::service, scope_));
        each_statement(statement_.block, Block::service, handlers, scope_);

        for (auto& server : servers_)
            read_checks(server);
        settle_family();
        settle_protocol();
        settle_quorum();

        const auto inhibited = static_cast<std::size_t>(
            std::ranges::count_if(servers_, [this](const auto& one) { return one.inhibits.value_or(inhibits_); }));
        if (inhibited != 0 && inhibited == servers_.size())
            service_.on_failure = model::OnFailure::weight0;
        else if (inhibited != 0)
            scope_.at("on_failure")
                .warn(statement_.place, "only some servers have inhibit_on_failure; here all have the same");
    }

    Handlers service_handlers() {
        const auto method = [this](const Statement& s) { read_method(s, method_, scope_); };
        return {
            {"lb_kind", method},
            {"lvs_method", method},
            {"protocol",
             [this](const Statement& s) {
                 const auto found = std::ranges::find(model::kProtocols, lower(s.take()),
                                                      [](const auto& known) { return known.text; });
                 if (found == model::kProtocols.end())
                     scope_.ignore(s, "expected TCP, UDP or SCTP");
                 else if (matches_.endpoints.empty())
                     scope_.ignore(s, "a firewall mark has no protocol");
                 else
                     protocol_ = found->value;
             }},
            {"ops", [this](const Statement&) { service_.one_packet = true; }},
            {"persistence_timeout",
             [this](const Statement& s) {
                 const auto seconds = s.size() == 1 ? 360 : number_in(s, 1, 31 * 24 * 3600, scope_, Digits::only);
                 if (seconds) service_.persistence = std::chrono::seconds(*seconds);
             }},
            {"persistence_granularity",
             [this](const Statement& s) {
                 granularity_ = &s;
                 if (parse_mask(s.peek()) && !service_.persistence) service_.persistence = std::chrono::minutes(6);
             }},
            {"persistence_engine", [this](const Statement& s) { service_.persistence_engine = s.take(); }},
            {"ip_family",
             [this](const Statement& s) {
                 const auto family = s.take() == "inet6" ? Family::ipv6 : Family::ipv4;
                 if (!is_among(s.peek(), "inet inet6") || family_.value_or(family) != family)
                     scope_.drop(s, matches_.statement != nullptr,
                                 fmt::format("{} is not the family of the service", s.text()));
                 else
                     family_ = family;
             }},
            {"inhibit_on_failure", [this](const Statement&) { inhibits_ = true; }},
            {"weight", [this](const Statement& s) { weight_ = weight_of(s, 1, scope_).value_or(weight_); }},
            {"sorry_server",
             [this](const Statement& s) {
                 if (const auto address = endpoint_of(s, scope_)) sorry_ = ServerBlock{&s, *address, method_};
             }},
            {"sorry_server_lvs_method",
             [this](const Statement& s) {
                 if (sorry_)
                     read_method(s, sorry_->method, scope_);
                 else
                     scope_.ignore(s, "no sorry_server is above it");
             }},
            {"real_server", [this](const Statement& s) { read_server(s); }},
        };
    }

    // A flag is a bit, and its name counts only for the scheduler so far.
    Handlers scheduler_handlers() {
        const auto scheduler = [this](const Statement& s) {
            if (is_among(s.peek(), "rr wrr lc wlc lblc lblcr sh mh dh fo ovf sed nq twos"))
                service_.scheduler = s.take();
            else
                scope_.ignore(s, "it knows no such scheduler");
        };

        Handlers handlers{{"lb_algo", scheduler}, {"lvs_sched", scheduler}};
        for (const std::string_view flag :
             {"flag-1", "flag-2", "flag-3", "sh-port", "sh-fallback", "mh-port", "mh-fallback"})
            handlers.emplace(flag, [this, flag](const Statement& s) {
                auto& flags = service_.scheduler_flags;
                if (!flag.starts_with("flag-") && !flag.starts_with(service_.scheduler + "-"))
                    scope_.ignore(s, "its scheduler is not set above it");
                else if (std::ranges::find(flags, flag) == flags.end())
                    flags.emplace_back(flag);
            });
        return handlers;
    }

    Handlers quorum_handlers() {
        return {{"quorum",
                 [this](const Statement& s) {
                     service_.quorum = static_cast<std::uint32_t>(number_in(s, 1, 0xffffffff, scope_).value_or(1));
                 }},
                {"hysteresis",
                 [this](const Statement& s) {
                     service_.quorum_hysteresis = static_cast<std::uint32_t>(
                         number_in(s, 0, 0xffffffff, scope_).value_or(service_.quorum_hysteresis));
                 }},
                {"smtp_alert", [this](const Statement& s) { read_alert(s, alerts_, globals_, scope_); }},
                {"omega", [this](const Statement& s) { omega_ = &s; }},
                {"quorum_up", [this](const Statement& s) { add_program(programs_, "quorum-up", s, globals_, scope_); }},
                {"quorum_down",
                 [this](const Statement& s) { add_program(programs_, "quorum-down", s, globals_, scope_); }}};
    }

    // ---- servers

    void read_server(const Statement& block) {
        const auto address = endpoint_of(block, scope_);
        if (!address) return;
        if (std::ranges::find(servers_, *address, &ServerBlock::address) != servers_.end()) {
            scope_.ignore(block, "the server is listed twice, and the first counts");
            return;
        }

        auto& server = servers_.emplace_back(ServerBlock{&block, *address, method_});
        const auto threshold = [this](std::uint32_t& into) {
            return [this, &into](const Statement& s) {
                into = static_cast<std::uint32_t>(number_in(s, 0, 0xffffffff, scope_).value_or(into));
            };
        };
        auto handlers = time_handlers(server.times, Block::server, scope_);
        handlers.merge(Handlers{
            {"weight",
             [&](const Statement& s) {
                 if (const auto weight = weight_of(s, 0, scope_)) server.weight = weight;
             }},
            {"lvs_method", [&](const Statement& s) { read_method(s, server.method, scope_); }},
            {"inhibit_on_failure",
             [&](const Statement& s) {
                 if (const auto value = bool_in(s, scope_)) server.inhibits = value;
             }},
            {"smtp_alert", [&](const Statement& s) { read_alert(s, server.alerts, globals_, scope_); }},
            {"uthreshold", threshold(server.upper_threshold)},
            {"lthreshold", threshold(server.lower_threshold)},
            {"notify_up", [&](const Statement& s) { add_program(server.programs, "up", s, globals_, scope_); }},
            {"notify_down", [&](const Statement& s) { add_program(server.programs, "down", s, globals_, scope_); }}});
        for (const auto& line : block.block)
            if (is_check(line.keyword()))
                handlers.emplace(line.keyword(), [&](const Statement& s) { server.check_blocks.push_back(&s); });
        each_statement(block_of(block, scope_), Block::server, handlers, scope_);

        if (server.lower_threshold <= server.upper_threshold) return;
        scope_.warn(
            block.place,
            fmt::format("the kernel refuses {}, because lthreshold is above uthreshold; here it has no lower threshold",
                        block.text()));
        server.lower_threshold = 0;
    }

    void read_checks(ServerBlock& server) {
        for (const auto* block : server.check_blocks)
            for (auto& check : checks_in(*block, server.times.over(times_), globals_, scope_)) {
                const bool has_port = check.kind != "script" && check.kind != "icmp";
                if (has_port && !check.port && server.address.port != 0) check.port = server.address.port;
                if (has_port && !check.port)
                    scope_.warn(block->place,
                                "neither the server nor its check has a port: keepalived checks port 0 and fails, lvsd "
                                "checks that of the service");
                if (std::ranges::find(server.checks, check) == server.checks.end())
                    server.checks.push_back(std::move(check));
            }
    }

    [[nodiscard]] Method method_of(const ServerBlock& server) const {
        return server.method.value_or(method_.value_or(Method()));
    }

    // Only NAT changes the port of a packet.
    [[nodiscard]] RealServer server_for(const VirtualService& service, const ServerBlock& block) const {
        const auto* endpoint = service.first_address();
        const std::uint16_t own = endpoint != nullptr ? endpoint->port : std::uint16_t{0};
        RealServer server;
        server.forward = method_of(block).forward;
        server.tunnel = method_of(block).tunnel;

        const bool has_own_port = block.address.port != 0 && server.forward == Forward::nat;
        server.address = {block.address.address, has_own_port ? block.address.port : own};
        if (block.address.port != 0 && block.address.port != server.address.port)
            scope_.at("servers").note(
                block.statement->place,
                "only NAT changes the port of a packet; the port of a server counts for its checks");
        server.follows_port =
            !has_own_port && std::ranges::any_of(service.ports, [own](const model::VirtualPorts& other) {
                return other.first.port != own;
            });

        server.upper_threshold = block.upper_threshold;
        server.lower_threshold = block.lower_threshold;
        server.checks = block.checks;
        server.checks.edit_each([&server](model::Check& check) {
            if (check.port == server.address.port) check.port.reset();
        });
        return server;
    }

    // ---- contradictory settings, resolved as keepalived does

    // A service for a firewall mark gets its family from its servers. Only a tunnel leads to the other family.
    void settle_family() {
        const auto is_foreign = [this](const ServerBlock& server) {
            const auto family = server.address.address.family();
            if (server.method && server.method->forward == Forward::tun) return false;
            if (!family_) family_ = family;
            if (family != family_)
                scope_.leave_out(*server.statement, "only a tunnel leads to a server of another family");
            return family != family_;
        };
        std::erase_if(servers_, is_foreign);
        if (sorry_ && is_foreign(*sorry_)) sorry_.reset();

        const auto is_v6 = [](const ServerBlock& server) { return server.address.address.is_v6(); };
        if (!family_ && matches_.statement == nullptr && std::ranges::all_of(servers_, is_v6)) family_ = Family::ipv6;
    }

    void settle_protocol() {
        const auto place = statement_.place;
        if (!protocol_ && !matches_.endpoints.empty())
            scope_.at("protocol").note(place, "keepalived takes UDP, as `protocol` is missing");
        if (protocol_.value_or(model::Protocol::udp) != model::Protocol::udp && service_.one_packet) {
            service_.one_packet = false;
            scope_.note(place, "keepalived ignores `ops` without UDP");
        }

        if (!service_.persistence && std::ranges::count(matches_.endpoints, 0, &Endpoint::port) != 0)
            service_.persistence = std::chrono::minutes(6);
        if (!service_.persistence && !service_.persistence_engine.empty()) {
            service_.persistence_engine.clear();
            scope_.note(place, "keepalived ignores persistence_engine without persistence");
        }
    }

    void settle_quorum() {
        std::uint64_t weight = 0;
        for (const auto& server : servers_)
            weight += static_cast<std::uint64_t>(server.weight.value_or(weight_).value());
        if (service_.quorum > weight) {
            scope_.at("quorum").note(statement_.place, "keepalived lowers the quorum to the weight of all servers");
            service_.quorum = static_cast<std::uint32_t>(weight);
        }

        if (service_.quorum_hysteresis == 0 || service_.quorum_hysteresis < service_.quorum) return;
        scope_.at("quorum_hysteresis").note(statement_.place, "keepalived lowers the hysteresis below the quorum");
        service_.quorum_hysteresis = std::max(service_.quorum, 1U) - 1;
    }

    // keepalived wants a netmask for IPv4 and a length for IPv6. Another value stays in the account.
    [[nodiscard]] std::uint8_t prefix_for(Family family) const {
        const bool is_v4 = family == Family::ipv4;
        const bool fits =
            granularity_ != nullptr && parse_mask(granularity_->peek()) && granularity_->peek().contains('.') == is_v4;
        if (fits) return *parse_mask(granularity_->take());
        return is_v4 ? 32 : 128;
    }

    // ---- the result

    void add_servers(VirtualService& service, Programs& programs) const {
        const auto is_new = [&](const RealServer& server) {
            return std::ranges::count(service.servers, server.address, &RealServer::address) == 0;
        };
        for (const auto& block : servers_) {
            auto server = server_for(service, block);
            if (!is_new(server)) {
                scope_.leave_out(*block.statement, "in IPVS it is the same server as an earlier one");
                continue;
            }
            server.weight = block.weight.value_or(weight_);
            for (auto program : block.programs.list) {
                program.server = to_string(server.address);
                programs.list.push_back(std::move(program));
            }
            service.servers.push_back(std::move(server));
        }

        if (sorry_) service.sorry_server = server_for(service, *sorry_);
        if (!sorry_ || is_new(*service.sorry_server)) return;
        scope_.leave_out(*sorry_->statement, "it is a real server as well");
        service.sorry_server.reset();
    }

    // Only real servers send mail by default.
    void add_mail(const VirtualService& service, std::set<std::string>& only) const {
        if (alerts_.value_or(globals_.alerts_checks.value_or(false))) only.insert("service-quorum/" + service.name);
        const auto all = "server-state/" + service.name;
        std::set<std::string> some;
        for (const auto& block : servers_)
            if (!block.check_blocks.empty() && block.alerts.value_or(globals_.alerts_checks.value_or(true)))
                some.insert(all + '/' + to_string(server_for(service, block).address));
        if (!some.empty() && some.size() == service.servers.size()) some = {all};
        only.merge(some);
    }

    // `match` has the name, the addresses or the mark, and the family.
    void add(const VirtualService& match) {
        auto service = service_;
        std::tie(service.name, service.ports, service.fwmark, service.family) =
            std::tie(match.name, match.ports, match.fwmark, match.family);
        if (!service.fwmark) set_protocol(service, protocol_.value_or(model::Protocol::udp));
        service.forward = method_.value_or(Method()).forward;
        service.tunnel = method_.value_or(Method()).tunnel;
        service.persistence_prefix = prefix_for(service.family);
        settle_fallback(service, draft_);

        const bool has_router = add_quorum_router();
        auto programs = has_router ? Programs() : programs_;
        add_servers(service, programs);

        // In keepalived, a server that fails one check leaves all ports of its group.
        service.check_ports = std::ranges::none_of(service.servers, &RealServer::follows_port);
        if (globals_.mail != nullptr) add_mail(service, globals_.mail->only);
        if (omega_ != nullptr)
            scope_.drop(*omega_,
                        std::ranges::any_of(programs.list, [](const auto& one) { return one.when.ends_with("down"); }),
                        "omega: lvsd does not run the programs of quorum_down and notify_down when it stops");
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
    Scope scope_;
    Group matches_;
    VirtualService service_;  // the settings that all services of this block share
    std::deque<ServerBlock> servers_;
    std::optional<ServerBlock> sorry_;
    std::optional<Method> method_;
    std::optional<model::Protocol> protocol_;
    std::optional<Family> family_;
    Weight weight_ = Weight::of(1);
    CheckTimes times_;
    Programs programs_;
    const Statement *granularity_ = nullptr, *omega_ = nullptr;
    bool inhibits_ = false;
    std::optional<bool> alerts_;
};

Group read_server_group(const Statement& statement, const Scope& scope) {
    Group group;
    group.statement = &statement;
    std::set<Endpoint> seen;
    for (const auto& line : block_of(statement, scope)) {
        if (line.take_if(0, "fwmark")) {
            const auto mark = Fwmark::make(parse_integer(line.take()).value_or(0));
            std::optional<Family> family;
            if (line.take_if(2, "inet6")) family = Family::ipv6;
            if (line.take_if(2, "inet")) family = Family::ipv4;
            if (mark)
                group.marks.emplace_back(*mark, family);
            else
                scope.leave_out(line, "expected a decimal mark above 0");
            continue;
        }

        const auto addresses = addresses_in(line.take(0));
        const auto port = port_in(line, 1);
        if (addresses.empty() || !port || group.endpoints.size() + addresses.size() > kMaxAddresses) {
            scope.leave_out(line,
                            fmt::format("expected an address or a range, and a port; a group has at most {} addresses",
                                        kMaxAddresses));
            continue;
        }
        for (const auto& address : addresses)
            if (seen.insert({address, *port}).second) group.endpoints.push_back({address, *port});
    }
    return group;
}

}  // namespace

void import_services(const std::vector<Statement>& statements, const Globals& globals, Draft& draft) {
    const Scope scope(draft);
    std::map<std::string, Group> groups;
    for (const auto& statement : statements) {
        if (statement.keyword() != "virtual_server_group") continue;
        if (groups.contains(statement.take()))
            scope.ignore(statement, "the first one of this name counts");
        else
            groups.emplace(statement.peek(), read_server_group(statement, scope));
    }

    for (const auto& statement : statements) {
        if (statement.keyword() != "virtual_server") continue;
        (void)block_of(statement, scope);
        ServiceImporter(statement, globals, draft).run(groups);
    }

    for (const auto& [name, group] : groups)
        if (!group.is_used) scope.ignore(*group.statement, "no virtual server uses it");
}

}  // namespace lvs::import_from
