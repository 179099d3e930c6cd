// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes the virtual services: one for each `bind` of a frontend, unless several differ only in their addresses.
#include <fmt/format.h>

#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "lvsd/config/model/pools.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"
#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

using std::chrono::days;
using std::chrono::seconds;

constexpr std::array kOwnStatuses{400, 403, 404, 408, 413, 429, 502, 503, 504};

// 0 is no limit.
std::uint32_t stricter_limit(std::uint32_t a, std::uint32_t b) {
    return a == 0 || b == 0 ? a + b : std::min(a, b);
}

bool has_limits(const Proxy& backend) {
    return std::ranges::any_of(backend.servers, [](const Server& each) { return each.server.upper_threshold != 0; });
}

// Returns the tier of each server. Without `option allbackups`, HAProxy uses only the first backup that is up. Without
// `maxconn`, `balance first` does the same among the other servers.
std::vector<std::int64_t> tiers_of(const Proxy& backend) {
    const bool is_ordered = backend.balances_first != nullptr && !has_limits(backend);
    if (is_ordered) take_from(*backend.balances_first, 0);

    const auto active = std::ranges::count(backend.servers, false, &Server::is_backup);
    std::int64_t next_active = 0;
    std::int64_t next_backup = is_ordered ? active : 1;

    std::vector<std::int64_t> tiers;
    for (const auto& server : backend.servers) {
        auto& next = server.is_backup ? next_backup : next_active;
        tiers.push_back(next);
        if (is_ordered || (server.is_backup && !backend.uses_all_backups)) ++next;
    }
    return tiers;
}

bool is_persistent(const Proxy& backend) {
    return backend.sticks_to_client || backend.scheduler == "mh" || (backend.is_http && !backend.cookie.empty());
}

// The value that all items have.
template <class Items, class Get>
auto common(const Items& items, Get get) -> std::optional<std::remove_cvref_t<decltype(get(*items.begin()))>> {
    const auto is_like_first = [&](const auto& each) { return get(each) == get(*items.begin()); };
    if (items.begin() == items.end() || !std::ranges::all_of(items, is_like_first)) return std::nullopt;
    return get(*items.begin());
}

void add_pages(const std::map<int, std::string>& files, const std::map<int, std::string>& known, model::Rules& out) {
    for (const auto& [status, path] : files) {
        const auto has_it = [prefix = fmt::format("{}:", status)](const std::string& each) {
            return each.starts_with(prefix);
        };
        const auto same = known.find(status);
        if (std::ranges::count(kOwnStatuses, status) != 0 && path != "/dev/null" &&
            std::ranges::none_of(out.error_pages, has_it) && (same == known.end() || same->second != path))
            out.error_pages.push_back(fmt::format("{}: {}", status, path));
    }
}

bool has_test(const std::vector<Rule>& rules, auto is_wanted) {
    for (const auto& rule : rules)
        for (const auto& term : rule.condition)
            if (std::ranges::any_of(term, is_wanted, &Literal::test)) return true;
    return false;
}

// Whether a `bind` to all addresses would get the clients of this one.
bool is_below_wildcard(const Bind& bind, const File& file) {
    std::set<std::uint16_t> ports;
    for (const auto& proxy : file.proxies)
        for (const auto& other : proxy.binds)
            for (const auto& each : other.addresses)
                if (each.address.is_unspecified()) ports.insert(each.port);
    return std::ranges::any_of(bind.addresses, [&ports](const Endpoint& each) {
        return !each.address.is_unspecified() && ports.contains(each.port);
    });
}

// By backend and port. The port is 0, unless a server takes that of the `bind`.
using GroupNames = std::map<std::pair<const Proxy*, std::uint16_t>, std::string>;

class ServiceMaker {
public:
    ServiceMaker(const Proxy& frontend, const Bind& bind, const File& file, const std::string& name, GroupNames& groups)
        : frontend_(frontend),
          bind_(bind),
          file_(file),
          groups_(groups),
          scope_(file.draft, {"virtual_service." + name, ""}) {
        out_.name = name;
    }

    // Absent: no client would be served.
    std::optional<model::VirtualService> make() {
        const auto* usual = file_.backend(frontend_.default_backend);
        const bool reads_http = frontend_.is_http || (usual != nullptr && usual->is_http);
        const bool by_name = !bind_.is_encrypted &&
                             has_test(frontend_.switches, [](const Test& each) { return each.set.match.passes_tls(); });
        auto reads = by_name ? Reads::hello : Reads::nothing;
        if (reads_http) reads = Reads::http;

        auto outcomes = routes_of(frontend_, bind_, reads, file_, scope_);
        for (const auto& each : outcomes)
            if (each.backend != nullptr && !each.backend->servers.empty()) backends_.insert(each.backend);

        // Beside a page of statistics, only a monitor is worth a service. Other answers guard that page, or lead to it.
        const auto answers = [this](const Outcome& each) {
            const auto status = fixed_status(each.route.action);
            return each.backend == nullptr && (frontend_.is_for_operators ? status == 200 : status != 503);
        };
        if (backends_.empty() && std::ranges::none_of(outcomes, answers)) {
            scope_.note(bind_.source->place, fmt::format("`{}` has no servers, and is left out", frontend_.name));
            if (is_below_wildcard(bind_, file_))
                unsafe(frontend_, "it is left out, so its clients reach the service on all addresses");
            return std::nullopt;
        }

        set_addresses(out_, bind_.addresses);
        out_.family = bind_.addresses.front().address.family();
        out_.certificates = bind_.certificates;
        out_.tls = bind_.tls;
        out_.tls.ciphers = known_ciphers(bind_, file_, scope_);
        out_.proxy.max_connections = stricter_limit(
            bind_.max_connections, stricter_limit(frontend_.max_connections, file_.proxy.max_connections));
        if (frontend_.has_log && !frontend_.logs_only_errors) out_.proxy.access_log = model::AccessLog::text;
        if (bind_.accepts_proxy) out_.proxy.proxy_protocol_from = {*parse_prefix("0.0.0.0/0"), *parse_prefix("::/0")};
        read_admission(frontend_, bind_, reads, file_, scope_, out_.proxy);

        if (reads_http)
            make_http(outcomes);
        else if (by_name)
            make_passed(outcomes);
        else
            make_tcp(outcomes);

        for (const auto& each : outcomes)
            if (backends_.contains(each.backend) && !each.only_counts) check_mode(*each.backend, reads_http);
        settle_backends();
        for (const auto& fault : file_.options.tls_faults ? file_.options.tls_faults(out_) : Words())
            scope_.warn(bind_.source->place, fault);
        return std::move(out_);
    }

private:
    void warn(const Proxy& proxy, std::string_view text) const {
        scope_.warn(proxy.head->place, fmt::format("{}: {}", proxy.head->text(), text));
    }

    void unsafe(const Proxy& proxy, std::string_view text) const {
        scope_.unsafe(proxy.head->place, fmt::format("{}: {}", proxy.head->text(), text));
    }

    // Returns the first of these timeouts that the proxy has, within the limits of lvsd. HAProxy takes 0 for none.
    std::optional<Duration> timeout_of(const Proxy& proxy, std::initializer_list<const char*> names,
                                       Duration max = days(1)) const {
        for (const auto* name : names) {
            const auto found = proxy.timeouts.find(name);
            if (found != proxy.timeouts.end() && found->second.value != Duration{})
                return scope_.fit(found->second.value, seconds(1), max, *found->second.source);
        }
        return std::nullopt;
    }

    Duration queue_timeout_of(const Proxy& backend) const {
        return timeout_of(backend, {"queue", "connect"}).value_or(model::ProxySettings{}.queue_timeout);
    }

    // Returns how long a stream to the backend may be silent. Duration::max() stands for no limit.
    Duration stream_timeout_of(const Proxy& backend) const {
        constexpr auto kNever = Duration::max();
        if (const auto tunnel = timeout_of(backend, {"tunnel"}, kNever)) return *tunnel;
        return std::min(timeout_of(frontend_, {"client"}, kNever).value_or(kNever),
                        timeout_of(backend, {"server"}, kNever).value_or(kNever));
    }

    // lvsd counts persistence in whole seconds.
    Duration persistence_of(const Proxy& backend) const {
        const auto& [time, source] = backend.table.expire;
        if (time == Duration{}) {
            scope_.note(backend.head->place, "lvsd forgets the server of a client after 31 days without a connection");
            return days(31);
        }

        const Duration whole = std::chrono::ceil<seconds>(scope_.fit(time, seconds(1), days(31), *source));
        return scope_.fit(time, whole, whole, *source);
    }

    void make_tcp(const std::vector<Outcome>& outcomes) {
        if (outcomes.size() > 1)
            unsafe(frontend_,
                   "a TCP service of lvsd has one list of servers, so only one backend is used, for all clients; see "
                   "`allow`");
        const auto& backend =
            backends_.contains(outcomes.back().backend) ? *outcomes.back().backend : **backends_.begin();
        backends_ = {&backend};

        out_.forward = model::Forward::proxy;
        out_.plane = model::TcpPlane{};
        out_.scheduler = backend.scheduler;
        out_.retry = backend.retries != 0 && (backend.redispatches || !is_persistent(backend));
        out_.route_settings.retries = backend.retries;
        out_.group = group_of(backend);
        out_.persistence = out_.group.persistence;
        out_.route_settings.tls = tls_of(backend);
        if (backend.hash_by != "client") warn(backend, "without HTTP, lvsd hashes the address of the client");
        if (!bind_.alpn.empty()) warn(frontend_, "without HTTP, lvsd offers no protocol by ALPN");
        if (std::ranges::any_of(backend.servers, &Server::closes_sessions)) out_.on_failure = model::OnFailure::remove;

        const auto checked = with_database_check(backend, file_, scope_);
        static_cast<void>(add_servers(checked));
        settle_select(checked, scope_, out_);
    }

    void make_passed(std::vector<Outcome>& outcomes) {
        out_.scheduler = model::Pool().scheduler;
        for (auto& [set, route, backend, only_counts] : outcomes) {
            if (!route.match.passes_tls()) route.match.snis = {"*"};
            if (backend == nullptr && &route == &outcomes.back().route) continue;
            route.action = model::ToPool{};
            route.path = {};
            add(std::move(route), backend);
        }

        if (!out_.routes.empty()) out_.route_settings.retries = out_.routes.back().settings.retries;
        for (auto& route : out_.routes)
            if (!route.settings.retries) route.settings.retries = out_.route_settings.retries;
    }

    void make_http(std::vector<Outcome>& outcomes) {
        auto& proxy = out_.proxy;
        out_.scheduler = model::Pool().scheduler;
        proxy.x_forwarded = false;
        if (!common(bind_.addresses, [](const Endpoint& each) { return each.address.family(); }))
            scope_.note(bind_.source->place, "headers name an IPv4 client as 192.0.2.1, and never as ::ffff:192.0.2.1");
        if (!frontend_.is_http && has_test(frontend_.switches, [](const Test& each) { return each.reads_http; }))
            warn(frontend_,
                 "in `mode tcp`, HAProxy could choose the backend before the request had arrived; lvsd tests every "
                 "request");

        proxy.max_header_size = file_.proxy.max_header_size;
        proxy.max_headers = file_.proxy.max_headers;
        proxy.speaks_http2 = bind_.is_encrypted ? bind_.offers_http2 : frontend_.takes_plain_http2;
        if (proxy.speaks_http2) proxy.http2_max_streams = file_.proxy.http2_max_streams;
        if (bind_.is_encrypted && bind_.offers_http2 && bind_.alpn.empty())
            scope_.note(bind_.source->place,
                        "lvsd offers HTTP/2, as HAProxy does since 2.8; `http2 = false` stops that");

        proxy.header_timeout = timeout_of(frontend_, {"http-request", "client"}).value_or(proxy.header_timeout);
        proxy.idle_timeout = timeout_of(frontend_, {"http-keep-alive", "http-request", "client"});
        if (proxy.idle_timeout == model::kHttpIdleTimeout) proxy.idle_timeout.reset();

        add_pages(frontend_.error_files, {}, proxy.rules);
        if (!proxy.rules.error_pages.empty())
            scope_.at("error_pages").note({}, "copy these files elsewhere before you purge HAProxy");
        scope_.at("x_forwarded")
            .note({},
                  "as in HAProxy, clients can send X-Forwarded-For and the like to the servers; remove this key to "
                  "stop that");
        scope_.at("routes").note(
            {}, "unlike HAProxy, lvsd normalises a path before it compares it: //a/../%61dmin is /admin");

        for (auto& [set, route, backend, only_counts] : outcomes) {
            if (backend != nullptr) {
                add_pages(backend->error_files, frontend_.error_files, route.rules);
                if (monitored_servers(route.action) == 0)
                    route.action = model::ToPool{.sticky_cookie = backend->cookie};
                route.settings = {speaks_http2(*backend) ? model::ServerProtocol::http2 : model::ServerProtocol::http1,
                                  timeout_of(*backend, {"server"}).value_or(days(1)), 0, backend->hash_by,
                                  tls_of(*backend)};
                add_compression(backend->compression, route);
            }
            add(std::move(route), backend);
        }
        lift_common_keys();
    }

    // The types of the backend count more than those of the frontend.
    void add_compression(const Compression& back, model::HttpRoute& route) const {
        const auto& front = frontend_.compression;
        if (!front.is_on && !back.is_on) return;
        const auto& types = back.types.empty() ? front.types : back.types;
        const std::set<std::string> distinct(types.begin(), types.end());
        route.settings.compression = {true, types.empty() ? Words{"*"} : Words(distinct.begin(), distinct.end()),
                                      file_.compress_level, std::max(front.min_size, back.min_size)};
        if (front.offloads || back.offloads) route.rules.request.remove.emplace_back("Accept-Encoding");
    }

    // Keys that every route has go into the service.
    void lift_common_keys() {
        std::vector<model::HttpRoute*> all, served;
        for (auto& route : out_.routes) {
            all.push_back(&route);
            if (takes_servers(route)) served.push_back(&route);
        }

        const auto lift = [this](const std::vector<model::HttpRoute*>& routes, auto member) {
            auto& own = out_.proxy.rules.*member;
            const auto value = common(routes, [member](const model::HttpRoute* each) { return each->rules.*member; });
            if (!value || own != std::remove_cvref_t<decltype(own)>{}) return;
            own = *value;
            for (auto* route : routes)
                route->rules.*member = {};
        };

        lift(served, &model::Rules::request);
        lift(all, &model::Rules::response);
        lift(all, &model::Rules::allow);
        lift(all, &model::Rules::deny);
        // In a service, the exceptions from the rate are also exempt from the limit of connections.
        if (out_.proxy.max_client_connections == 0) lift(all, &model::Rules::rate_limit);
        lift(all, &model::Rules::basic_auth);

        if (!served.empty()) {
            out_.route_settings.timeout = served.back()->settings.timeout;
            out_.route_settings.retries = served.back()->settings.retries;
        }
        const auto compression =
            common(served, [](const model::HttpRoute* each) { return each->settings.compression; });
        if (compression) out_.route_settings.compression = *compression;
        for (auto* route : all)
            if (!takes_servers(*route)) route->settings = out_.route_settings;
    }

    static model::ProxyProtocol header_of(const Proxy* backend) {
        return backend->servers.empty() ? model::ProxyProtocol::off : backend->servers.front().proxy_protocol;
    }

    bool speaks_http2(const Proxy& backend) const {
        const auto out = common(backend.servers, [](const Server& each) { return each.speaks_http2; });
        if (!out && !backend.servers.empty())
            warn(backend, "all servers of a route of lvsd speak the same version of HTTP");
        return out.value_or(false);
    }

    // HAProxy verifies the name only if it knows one.
    model::ServerTls tls_of(const Proxy& backend) const {
        const auto of_server = [](const Server& server) {
            auto tls = server.tls.is_on ? server.tls : model::ServerTls{};
            if (tls.is_on && !server.sni.empty()) tls.name = server.sni;
            if (tls.is_on && tls.name.empty() && tls.verify == model::Verify::full) tls.verify = model::Verify::ca;
            if (tls.verify == model::Verify::none) tls.ca = {};
            if (tls.name == server.server.host) tls.name.clear();
            return tls;
        };

        const auto shared = common(backend.servers, of_server);
        if (!shared && !backend.servers.empty())
            unsafe(backend,
                   "all servers of a route of lvsd have the same settings for TLS; these are those of the first");
        return backend.servers.empty() ? model::ServerTls{} : of_server(backend.servers.front());
    }

    model::ServerGroup group_of(const Proxy& backend) {
        const auto lacks_port = [](const Server& each) { return each.server.address.port == 0; };
        const auto port =
            std::ranges::any_of(backend.servers, lacks_port) ? bind_.addresses.front().port : std::uint16_t{0};
        auto& name = groups_[{&backend, port}];
        if (name.empty()) name = file_.draft.name("server_group", backend.name);

        model::ServerGroup group{name};
        if (has_limits(backend)) group.queue_timeout = queue_timeout_of(backend);
        if (backend.sticks_to_client) group.persistence = persistence_of(backend);
        return group;
    }

    void add(model::HttpRoute route, const Proxy* backend) {
        model::Pool pool;
        if (backend != nullptr) {
            route.name = Draft::valid_name(backend->name);
            for (int number = 2; !route_names_.insert(route.name).second; ++number)
                route.name = fmt::format("{}-{}", Draft::valid_name(backend->name), number);

            route.settings.retries = backend->retries;
            if (!common(backends_, header_of)) route.settings.proxy_protocol = header_of(backend);
            if (!backend->redispatches && backend->retries != 0 && is_persistent(*backend))
                scope_.note(backend->head->place,
                            "a client whose server refuses it gets another one, as with `option redispatch`");

            pool.group = group_of(*backend);
            pool.scheduler = backend->scheduler;
            pool.servers = add_servers(with_database_check(*backend, file_, scope_));
        }
        add_route(out_, {std::move(route), std::move(pool)});
    }

    // HAProxy takes an address of either family for a host name, and lvsd looks up one family. That of the service
    // needs no key, but many names have only IPv4.
    bool needs_ipv6_lookup(const Server& server) const {
        if (out_.family != Family::ipv6) return false;

        const auto& resolves = file_.options.resolves;
        if (!resolves || resolves(server.server.host, Family::ipv6)) return true;
        if (resolves(server.server.host, Family::ipv4)) return false;

        scope_.warn(server.source->place,
                    "if this name has only IPv4 addresses, add `family = \"ipv4\"` to its server");
        return true;
    }

    std::vector<model::PoolServer> add_servers(const Proxy& backend) {
        std::vector<model::PoolServer> members;
        const bool has_ports = !common(bind_.addresses, [](const Endpoint& each) { return each.port; });
        const auto tiers = tiers_of(backend);
        for (std::size_t index = 0; index < tiers.size(); ++index) {
            const auto& each = backend.servers[index];
            auto server = each.server;
            server.forward = forward_of(out_);
            if (each.is_disabled) server.weight = Weight::of(0);
            server.tier = static_cast<std::uint8_t>(scope_.fit(tiers[index], 0, 15, *each.source));
            if (backend.cookie.empty() || !backend.is_http) server.cookie.clear();

            server.follows_port = server.address.port == 0 && has_ports && out_.runs_on(model::Planes::tcp);
            if (server.follows_port) out_.check_ports = false;  // in HAProxy, a server has one health
            if (server.address.port == 0 && has_ports && !server.follows_port)
                unsafe(backend, "a server of a route of lvsd has one port");
            if (server.address.port == 0) server.address.port = bind_.addresses.front().port;
            if (!server.host.empty() && needs_ipv6_lookup(each)) server.address.address = *IpAddress::parse("::");

            const auto is_same = [&server](const auto& host, const Endpoint& at) {
                return host == server.host && at == server.address;
            };
            if (std::ranges::any_of(members,
                                    [&](const model::PoolServer& other) { return is_same(other.host, other); })) {
                scope_.note(each.source->place, "a server that is listed twice counts once");
                continue;
            }

            server.checks = checks_of(each, backend, file_, scope_);
            members.emplace_back(server.address, server.host).checks = server.checks;
            members.back().weight = server.weight;
            members.back().upper_threshold = server.upper_threshold;
            members.back().tier = server.tier;

            const auto* owner = owners_.try_emplace({server.host, server.address}, backend.head).first->second;
            out_.proxy.separates_limits |= owner != backend.head && server.upper_threshold != 0;
            const auto known = std::ranges::find_if(
                out_.servers, [&](const auto& other) { return is_same(other.host, other.address); });
            if (known == out_.servers.end())
                out_.servers.push_back(std::move(server));
            else
                merge(*known, server, each);
        }
        return members;
    }

    void merge(model::RealServer& known, const model::RealServer& server, const Server& source) const {
        if (known.cookie.empty()) known.cookie = server.cookie;
        for (const auto& check : server.checks)
            if (std::ranges::count(known.checks, check) == 0) known.checks.push_back(check);
        if (known.name_servers != server.name_servers || (!server.cookie.empty() && server.cookie != known.cookie))
            scope_.warn(source.source->place,
                        "another backend has this server, too; in lvsd it has one cookie and one list of name servers");
        known.upper_threshold = std::max(known.upper_threshold, server.upper_threshold);
        known.tier = std::min(known.tier, server.tier);
    }

    void settle_checks() {
        const bool is_shared = common(out_.servers, [](const auto& each) { return each.checks; }).has_value();
        for (auto& pool : out_.pools) {
            const auto own = common(pool.servers, [](const model::PoolServer& each) { return *each.checks; });
            for (auto& each : pool.servers)
                for (const auto& whole : out_.servers)
                    if (whole.host == each.host && whole.address == each.endpoint() && whole.checks == each.checks)
                        each.checks.reset();
            if (!is_shared ||
                std::ranges::any_of(pool.servers, [](const auto& each) { return each.checks.has_value(); }))
                pool.checks = own;
        }
    }

    void check_mode(const Proxy& backend, bool reads_http) const {
        if (backend.is_http != reads_http) unsafe(backend, "its mode differs from that of the other backends");
        const auto accepts = [](const Rule& each) { return each.kind == Rule::Kind::accept; };
        if (&backend != &frontend_ && !std::ranges::all_of(backend.content_rules, accepts))
            unsafe(backend, "the rules of `tcp-request` in a backend are left out");
    }

    // HAProxy has these settings for each backend, and lvsd for each service.
    void settle_backends() {
        settle_checks();

        auto& proxy = out_.proxy;
        Duration connect{}, queue{}, stream{};
        for (const auto* backend : backends_) {
            connect = std::max(connect, timeout_of(*backend, {"connect"}).value_or(proxy.connect_timeout));
            if (has_limits(*backend)) queue = std::max(queue, queue_timeout_of(*backend));
            stream = std::max(stream, stream_timeout_of(*backend));
            proxy.transparent |= backend->is_transparent;

            for (const auto& server : backend->servers) {
                if (server.proxy_protocol != header_of(backend))
                    unsafe(*backend,
                           "in lvsd all its servers get the same version of the PROXY protocol, or none does");
                if (out_.select == model::Select::one) continue;
                out_.slow_start = std::max(out_.slow_start, server.slow_start);
                if (server.closes_backup_sessions)
                    scope_.warn(server.source->place, "`on-marked-up` is left out: the sessions on a backup stay open");
                if (server.closes_sessions && out_.runs_on(model::Planes::layer7))
                    scope_.note(server.source->place, "lvsd lets the requests on a failed server finish");
            }
        }

        proxy.proxy_protocol = common(backends_, header_of).value_or(model::ProxyProtocol::off);
        if (out_.family == Family::ipv6) out_.persistence_prefix = 128;
        if (std::ranges::any_of(out_.servers, [](const auto& each) { return !each.host.empty(); }))
            scope_.note({}, "each address of a host name is a server");

        if (backends_.empty()) return;
        proxy.connect_timeout = connect;
        if (queue != Duration{}) proxy.queue_timeout = queue;

        // To wait for ever cuts off no client that HAProxy served.
        proxy.stream_timeout = stream > days(1) ? Duration{} : stream;
        if (stream > days(1) && stream != Duration::max())
            scope_.note({}, fmt::format("a silent stream stays open beyond HAProxy's {}", lvs::to_string(stream)));
    }

    const Proxy& frontend_;
    const Bind& bind_;
    const File& file_;
    GroupNames& groups_;
    Scope scope_;
    model::VirtualService out_;
    std::set<const Proxy*> backends_;  // they point into one list, so their order is that of the file
    std::set<std::string> route_names_;
    std::map<std::pair<std::string, Endpoint>, const Statement*> owners_;  // the first backend of each server
};

// Each service of lvsd counts for itself. A low limit protects servers, and a high one only HAProxy's memory.
void explain_shared_limit(std::uint32_t limit, std::size_t services, Place place, const Scope& scope) {
    constexpr std::uint32_t kLow = 1000;
    if (limit == 0 || services < 2) return;
    const auto text = fmt::format(
        "`maxconn {}` now counts for each of {} services; to keep the sum, divide it among their `max_connections`",
        limit, services);
    if (limit < kLow)
        scope.warn(place, text);
    else
        scope.note(place, text);
}

// A group needs no `queue_timeout` if all its services have the same one.
void inline_queue_timeouts(std::span<model::VirtualService> services) {
    std::set<std::string> differing;
    for (const auto& service : services)
        for (const auto& pool : service.pools)
            if (pool.group.queue_timeout != service.proxy.queue_timeout) differing.insert(pool.group.name);

    for (auto& service : services) {
        if (!differing.contains(service.group.name)) service.group.queue_timeout.reset();
        for (auto& pool : service.pools)
            if (!differing.contains(pool.group.name)) pool.group.queue_timeout.reset();
    }
}

// A backend with one user needs no [server_group], unless its settings must not reach the other pools of the service.
void inline_groups(std::span<model::VirtualService> services) {
    std::map<std::string, int> users;
    for (const auto& service : services) {
        ++users[service.group.name];
        for (const auto& pool : service.pools)
            ++users[pool.group.name];
    }

    for (auto& service : services) {
        if (users[service.group.name] == 1) service.group = {};
        for (auto& pool : service.pools) {
            if (users[pool.group.name] != 1 || (pool.group.persistence && service.pools.size() > 1)) continue;
            if (pool.group.queue_timeout) continue;
            service.persistence = pool.group.persistence;
            pool.group = {};
        }
        merge_pools(service);
    }
}

bool reads_port(const Proxy& proxy) {
    for (const auto* rules :
         {&proxy.connection_rules, &proxy.session_rules, &proxy.content_rules, &proxy.request_rules, &proxy.late_rules,
          &proxy.switches, &proxy.response_rules, &proxy.after_rules, &proxy.monitor})
        if (has_test(*rules, [](const Test& each) { return each.kind == Test::Kind::port; })) return true;
    return false;
}

// A service has addresses of one family, or "*" for both. Binds with the same options share one.
std::vector<Bind> services_of(const Proxy& frontend, bool splits_ports) {
    std::vector<Bind> services;
    std::set<Endpoint> taken;
    std::map<Endpoint, const Bind*> all;
    for (const auto& bind : frontend.binds)
        for (const auto& each : bind.addresses)
            all.emplace(each, &bind);

    const auto options_of = [](const Bind& each) {
        return std::tie(each.is_encrypted, each.accepts_proxy, each.certificates, each.tls, each.offers_http2,
                        each.max_connections);
    };
    const auto is_star = [&](const Endpoint& at) {
        return at.address.is_unspecified() && std::ranges::all_of(model::wildcards(at.port), [&](const Endpoint& each) {
                   return all.contains(each) && options_of(*all.at(each)) == options_of(*all.at(at));
               });
    };

    for (const auto& bind : frontend.binds)
        for (const auto& address : bind.addresses) {
            if (taken.contains(address)) continue;

            const auto fits = [&](const Bind& other) {
                const auto& first = other.addresses.front();
                return options_of(other) == options_of(bind) && bind.max_connections == 0 && !is_star(first) &&
                       !is_star(address) && first.address.family() == address.address.family() &&
                       (!splits_ports || first.port == address.port);
            };
            auto found = std::ranges::find_if(services, fits);
            if (found == services.end()) {
                found = services.insert(services.end(), bind);
                found->addresses.clear();
            }

            for (const auto& each : is_star(address) ? model::wildcards(address.port) : std::vector{address}) {
                found->addresses.push_back(each);
                taken.insert(each);
            }
        }
    return services;
}

}  // namespace
}  // namespace lvs::import_from::haproxy

namespace lvs::import_from {

std::vector<Statement> import_haproxy(const SourceFile& source, const Options& options, Draft& draft) {
    auto statements = haproxy::read_lines(source, draft);
    haproxy::File file(options, draft);
    const auto path = source.path.starts_with('/') ? source.path : options.directory + '/' + source.path;
    file.directory = path.substr(0, path.rfind('/'));
    read_proxies(statements, file);

    const auto earlier = draft.config.services.size();
    const bool splits_ports = std::ranges::any_of(file.proxies, haproxy::reads_port);
    haproxy::GroupNames groups;
    for (const auto& frontend : file.proxies) {
        if (frontend.is_disabled)
            draft.note(frontend.head->place, {}, fmt::format("`{}` is disabled, and is left out", frontend.name));
        const auto binds =
            frontend.is_disabled ? std::vector<haproxy::Bind>() : haproxy::services_of(frontend, splits_ports);
        haproxy::explain_shared_limit(frontend.max_connections, binds.size(), frontend.head->place, file.scope);
        for (const auto& bind : binds) {
            const auto port = binds.size() > 1 ? fmt::format("-{}", bind.addresses.front().port) : "";
            const auto name = draft.name("virtual_service", frontend.name + port);
            if (auto service = haproxy::ServiceMaker(frontend, bind, file, name, groups).make())
                draft.config.services.push_back(*std::move(service));
        }
    }

    const auto services = std::span(draft.config.services).subspan(earlier);
    haproxy::explain_shared_limit(file.proxy.max_connections, services.size(), {}, file.scope);
    haproxy::inline_queue_timeouts(services);
    haproxy::inline_groups(services);
    haproxy::import_mail(file, services);
    return statements;
}

}  // namespace lvs::import_from
