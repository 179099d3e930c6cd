// SPDX-License-Identifier: GPL-2.0-or-later
#include "tests/sim/cluster/proxy.hpp"

#include <algorithm>
#include <utility>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

// The servers that may get a new client of this route, according to the status. Null: the service has no routes.
std::set<Endpoint> usable_servers(const status::Service& service, const status::HttpRoute* route) {
    std::set<Endpoint> out;
    for (const auto& server : service.servers) {
        const bool is_in_pool =
            route == nullptr || (!server.is_sorry && std::ranges::count(route->servers, server.address) != 0 &&
                                 std::ranges::count(route->standby, server.address) == 0);
        if (is_in_pool && server.effective_weight != 0) out.insert(server.address);
    }
    if (!out.empty() || route == nullptr) return out;
    for (const auto& server : service.servers)  // it stands by for the service, also while it serves one pool
        if (server.is_sorry &&
            (server.state == status::ServerState::sorry || server.state == status::ServerState::standby))
            out.insert(server.address);
    return out;
}

bool awaits_first_check(const status::Service& service) {
    const auto has = [&service](status::ServerState wanted) {
        return std::ranges::count(service.servers, wanted, &status::Server::state) != 0;
    };
    return has(status::ServerState::starting) && !has(status::ServerState::up);
}

}  // namespace

// ---- lvsd's end -------------------------------------------------------------------------------------------

void Proxy::reconcile_proxy(const std::vector<proxy::Service>& desired) {
    if (!host_.memory && desired.empty()) return;
    if (!host_.memory) host_.memory = proxy::map_memory();
    if (!slots_) {
        host_.memory->used_rows = 1;
        slots_.emplace(*host_.memory, world_.now);
        balancer_.emplace(*host_.memory, 0U, 1000U);
    }
    configured_ = world_.now;
    world_.certificates.check(host_, desired);
    auto with_slots = desired;
    world_.end_sessions(host_);
    slots_->update(world_.now, with_slots);
    listening_.clear();
    for (const auto& service : desired)
        if (needs_listeners(service)) listening_.insert(service.addresses.begin(), service.addresses.end());
    deliver(sent_.configure(std::move(with_slots), listening_));
    world_.end_sessions(host_);
    world_.check_sessions(host_);
}

void Proxy::update_pools(const std::vector<proxy::Service>& desired, const proxy::PoolChanges& changes) {
    world_.end_sessions(host_);
    for (const auto& [position, pools] : changes) {
        slots_->update_deadlines(world_.now, desired.at(position));
        deliver(sent_.update_pools(desired.at(position), pools, *slots_));
    }
    world_.end_sessions(host_);
    world_.check_sessions(host_);
}

void Proxy::replace_servers(proxy::Service service) {
    configured_ = world_.now;
    world_.end_sessions(host_);
    slots_->replace_servers(world_.now, service);
    deliver(sent_.replace_servers(std::move(service)));
    world_.end_sessions(host_);
    world_.check_sessions(host_);
}

void Proxy::reconcile_acme(const std::vector<director::AcmeJob>& jobs) {
    world_.certificates.run_orders(host_, jobs);
}

void Proxy::stop_proxy() {
    if (!is_detached_) world_.end_sessions(host_, true);
}

void Proxy::kill_former_proxies() {
    host_.requests.clear();
}

std::uint64_t Proxy::count(const std::string& service, std::uint64_t server) const {
    return slots_ ? slots_->count(service, server).value_or(0) : 0;
}

// ---- the worker -------------------------------------------------------------------------------------------

void Proxy::deliver(const proxy::SentServices::Messages& messages) {
    namespace wire = proxy::wire;
    for (const auto& message : messages) {
        auto command = wire::Protocol::decode_command(wire::Protocol::encode(message.command));
        if (!command) world_.fail(host_, "the worker refuses a command: " + to_string(command.error()));
        if (auto* put = std::get_if<wire::Put>(&*command)) {
            auto& service = services_[put->service];
            if (!service) service = std::make_shared<proxy::ServiceState>();
            update_service(world_.now, *service, *put);
            if (!message.sockets.empty()) service->addresses = message.sockets;
            std::ranges::sort(service->addresses);
        } else if (const auto* servers = std::get_if<wire::SetServers>(&*command)) {
            update_service(world_.now, *services_.at(servers->service), *servers);
        } else if (const auto* drop = std::get_if<wire::Drop>(&*command)) {
            services_.erase(drop->service);
        }
    }
}

// Each server accepts at once. Returns the one that has got bytes.
std::optional<Endpoint> Proxy::serve_connections() {
    std::optional<Endpoint> out;
    while (auto* connection = balancer_->next_ready()) {
        auto* server = connection->is_client ? nullptr : static_cast<proxy::ServerConnection*>(connection);
        if (server != nullptr && server->socket < 0) {
            server->socket = 0;
            balancer_->on_connected(*server);
        }
        balancer_->advance(*connection);
        const auto size = connection->output().rest().size();
        if (size != 0 && connection->forced == proxy::Connection::Ending::none) {
            if (server != nullptr) out = server->address;
            balancer_->on_sent(*connection, size);
        }
        if (proxy::Balancer::ending(*connection) >= proxy::Connection::Ending::close) balancer_->remove(*connection);
    }
    return out;
}

Proxy::Outcome Proxy::request(const Endpoint& address, const std::string& path) {
    const auto accepts = [&address](const auto& entry) {
        return std::ranges::count(entry.second->addresses, address) != 0;
    };
    const auto found = std::ranges::find_if(services_, accepts);
    if (found == services_.end()) return {};
    const Endpoint from{IpAddress::from_v4(0xc6120000U + ++clients_), 1000};
    balancer_->set_time(world_.now);
    auto& client = balancer_->accept(found->second, from, address, address, false);
    balancer_->on_open(client, false);
    balancer_->on_received(client, "GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n");
    Outcome out{.is_accepted = true, .response = std::string(client.output().rest())};
    out.server = serve_connections();
    out.is_queued = balancer_->has_queue();
    while (!balancer_->connections().empty()) {  // the client comes first
        balancer_->on_failed(*balancer_->connections().front(), "reset", true);
        serve_connections();
    }
    balancer_->serve_queue();
    (void)balancer_->take_records();
    return out;
}

// ---- the rules --------------------------------------------------------------------------------------------

// Whenever a caller can see a service, lvsd listens for it.
void World::check_listeners(Host& host) {
    for (const auto& service : host.daemon->desired().config->services) {
        if (service.runs_on(model::Planes::ipvs) || !service.has_only(model::Protocol::tcp)) continue;
        if (service.ends_tls()) continue;  // without a certificate it does not listen
        for (const auto& address : addresses_of(service))
            if (!host.daemon->worker().listens_on(address))
                fail(host, "the status shows " + service.name + " before it listens");
    }
}

// At rest, a request reaches only a server that the status calls usable in its pool, and it reaches one if there is one.
void World::check_request(Host& host, const status::Service& service, const status::HttpRoute* route) {
    if (route != nullptr && (route->monitor != 0 || route->access.needs_password))
        return check_own_response(host, service, *route);
    const auto path = route == nullptr || route->path.empty() ? std::string("/") : route->path;
    const auto usable = usable_servers(service, route);
    const auto outcome = host.daemon->worker().request(service.addresses.back(), path);
    if (outcome.server && !usable.contains(*outcome.server))
        fail(host, fmt::format("a request for {} of {} reaches {}, which is not usable", path, service.name,
                               to_string(*outcome.server)));
    if (outcome.server || usable.empty()) return;
    if (!outcome.is_accepted && awaits_first_check(service)) return;
    if (outcome.is_queued && !host.sessions.empty() && !service.queues.empty()) return;  // the sessions fill a limit
    fail(host, fmt::format("a request for {} of {} is not served", path, service.name));
}

void World::check_requests(Host& host, const status::Snapshot& status) {
    check_unserved(host, status);
    if (!host.daemon->is_at_rest()) return;
    for (const auto& service : status.services) {
        if (service.mode == status::ServiceMode::ipvs || service.is_leaving || service.protocol != "tcp") continue;
        if (service.routes.empty()) check_request(host, service, nullptr);
        for (const auto& route : service.routes)
            check_request(host, service, &route);
    }
}

}  // namespace lvs::sim
