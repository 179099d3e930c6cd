// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/server_orders.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/director/output.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

using dbus::ServerAction;

std::optional<ServerAction> action_of(const ServerOrder& order) {
    return model::from_word<ServerAction>(order.action);
}

bool is_of_weight(std::optional<ServerAction> action) {
    return action == ServerAction::weight || action == ServerAction::reset_weight;
}

bool is_end(const ServerOrder& order) {
    const auto action = action_of(order);
    return action == ServerAction::enable || action == ServerAction::reset_weight;
}

Time expiry_of(Time added, const ServerOrder& order) {
    return order.expires == Duration{} || is_end(order) ? Time::max() : added + order.expires;
}

// If a slot has several orders, the highest rank wins: an override before its end, that of an admin before that of a
// limited user, and then the lower weight or the shorter timeout.
auto rank_of(const ServerOrder& order) {
    const auto action = action_of(order);
    const bool is_override = action == ServerAction::drain || action == ServerAction::weight;
    const auto timeout = order.timeout == Duration{} ? Duration::max() : order.timeout;
    return std::tuple(is_override, !order.is_limited, ~order.weight, -timeout, order.id);
}

bool has_key(const model::VirtualService& service, const std::string& address) {
    return std::ranges::any_of(engine::service_keys(service),
                               [&address](const auto& key) { return ipvs::to_string(key) == address; });
}

// The server with the host name, or else the one with the address.
std::optional<Endpoint> server_in(const model::VirtualService& service, const ServerRef& target) {
    std::optional<Endpoint> named, same;
    const auto compare = [&](const model::RealServer& each) {
        if (each.address == target.server) same = each.address;
        if (!named && !target.host.empty() && each.own_host() == target.host &&
            each.address.port == target.server.port && each.address.address.family() == target.server.address.family())
            named = each.address;
    };
    std::ranges::for_each(service.servers, compare);
    if (service.sorry_server) compare(*service.sorry_server);
    return named ? named : same;
}

engine::ServerId place_of(const engine::Engine& engine, const ServerRef& target) {
    const auto* named = engine.service(target.service);
    if (!target.address.empty() && (named == nullptr || !has_key(*named->config, target.address)))
        if (const auto* service = service_of(engine.config(), target))
            if (const auto server = server_in(*service, target)) return {service->name, *server};
    return {target.service,
            named == nullptr ? target.server : server_in(*named->config, target).value_or(target.server)};
}

engine::ServerId place_of(const engine::Engine& engine, const ServerOrder& order) {
    auto out = place_of(engine, order.target);
    const auto* former = engine.has_server(out) ? nullptr : engine.service(order.former.service);
    if (former == nullptr || !has_key(*former->config, order.former.address)) return out;
    const auto server = server_in(*former->config, order.former);
    return server ? engine::ServerId{order.former.service, *server} : out;
}

// A host name has another address now and then, and perhaps on each director.
bool is_same_server(ServerRef a, const ServerRef& b) {
    if (!a.host.empty()) a.server.address = b.server.address;
    return a == b;
}

// Returns the name that a provider has for the server. It is empty for any other server.
std::string listed_name_of(const engine::Engine& engine, const engine::ServerId& id) {
    const auto* service = engine.service(id.first);
    if (service == nullptr || service->is_leaving) return {};

    const auto& servers = service->config->servers;
    const auto server = std::ranges::find(servers, id.second, &model::RealServer::address);
    return server != servers.end() && server->source == model::ServerSource::provider ? server->name : "";
}

}  // namespace

const model::VirtualService* service_of(const model::Config& config, const ServerRef& target) {
    const auto named = std::ranges::find(config.services, target.service, &model::VirtualService::name);
    const auto has_it = [&target](const auto& service) { return has_key(service, target.address); };
    if (named != config.services.end() && has_it(*named)) return &*named;
    if (const auto found = std::ranges::find_if(config.services, has_it); found != config.services.end())
        return &*found;
    return named == config.services.end() ? nullptr : &*named;
}

ServerRef ref_of(const engine::Engine& engine, const engine::ServerId& server, const std::string& host) {
    const auto* service = engine.service(server.first);
    ServerRef out{server.first, service == nullptr ? "" : ipvs::to_string(service->key), server.second, host};
    if (service == nullptr) return out;
    for (const auto& each : service->config->servers)
        if (each.address == server.second) out.host = each.own_host();
    if (const auto& sorry = service->config->sorry_server; sorry && sorry->address == server.second && out.host.empty())
        out.host = sorry->own_host();
    return out;
}

// ---- orders -----------------------------------------------------------------------------------------------

void ServerOrders::restore(engine::OverrideMap& overrides, std::set<std::uint64_t> passed_over) {
    passed_over_ = std::move(passed_over);
    for (const auto& item : replica_.overrides().all<ServerOrder>())
        added_.emplace(item.value.id, item.added);
    for (auto& [server, value] : overrides) {
        if (value.admin && !added_.contains(value.admin->order)) value.admin->order = 0;
        if (value.weight && !added_.contains(value.weight->order)) value.weight->order = 0;
    }
}

std::multimap<ServerOrders::Slot, ServerOrders::Order> ServerOrders::placed() const {
    std::multimap<Slot, Order> out;
    for (auto& item : replica_.overrides().all<ServerOrder>()) {
        Slot slot{place_of(engine_, item.value), is_of_weight(action_of(item.value))};
        out.emplace(std::move(slot), std::move(item));
    }
    return out;
}

std::map<ServerOrders::Slot, std::uint64_t> ServerOrders::in_engine() const {
    std::map<Slot, std::uint64_t> out;
    for (const auto& [server, value] : engine_.overrides()) {
        if (value.admin) out.emplace(Slot{server, false}, value.admin->order);
        if (value.weight) out.emplace(Slot{server, true}, value.weight->order);
    }
    return out;
}

// A null `order` empties the slot. So does one with an action of a later version.
void ServerOrders::set(Time now, const Slot& slot, const Order* order, std::uint64_t id) {
    OverrideRequest wanted;
    if (const auto action = order != nullptr ? action_of(order->value) : std::nullopt) {
        const auto& value = order->value;
        const dbus::OverrideServer command{"", *action, value.weight, value.reason, value.timeout, value.expires};
        wanted = override_request(order->added, command).value_or(wanted);
        if (wanted.admin) wanted.admin->is_limited = value.is_limited;
        added_[value.id] = order->added;
    }
    if (wanted.admin) wanted.admin->order = id;
    if (wanted.weight) wanted.weight->order = id;

    if (slot.second)
        engine_.set_weight(now, slot.first, wanted.weight, changes_);
    else
        engine_.set_admin(now, slot.first, wanted.admin, changes_);
}

void ServerOrders::give(Time now, const dbus::OverrideServer& command, const std::vector<engine::ServerId>& servers,
                        const dbus::Caller& caller) {
    const bool is_local = command.is_local;
    const auto known = placed();
    for (const auto& server : servers) {
        const Slot slot{server, is_of_weight(command.action)};
        const auto former = engine_.overrides().find(server);
        Order order{
            {},
            now,
            {replica_.random(), ref_of(engine_, server, former == engine_.overrides().end() ? "" : former->second.host),
             std::string(to_string(command.action)), command.reason, command.weight, command.timeout, command.expires,
             replica_.name()},
            nullptr};
        order.value.user = caller.user;
        order.value.is_limited = caller.is_limited;
        order.value.listed_name = listed_name_of(engine_, server);

        for (auto [each, end] = known.equal_range(slot); each != end; ++each) {
            order.value.replaces.push_back(each->second.value.id);
            if (!engine_.has_server(server)) order.value.listed_name = each->second.value.listed_name;
            if (is_local)
                passed_over_.insert(each->second.value.id);
            else
                replica_.overrides().erase(each->second.id);
        }

        if (!is_local) replica_.overrides().add(now, order.value);
        set(now, slot, &order, is_local ? 0 : order.value.id);
    }
}

// An order can come back after it was replaced, if a director has written it again meanwhile.
void ServerOrders::erase_obsolete(Time now) {
    const auto all = replica_.overrides().all<ServerOrder>();
    std::set<std::uint64_t> replaced, kept;
    for (const auto& item : all)
        replaced.insert(item.value.replaces.begin(), item.value.replaces.end());

    expiry_.reset();
    ends_.clear();
    expired_.clear();
    for (const auto& [id, added, order, blob] : all) {
        const auto expires = expiry_of(added, order);
        if ((expires <= now && !replica_.overrides().is_estimated(id)) || replaced.contains(order.id)) {
            replica_.overrides().erase(id);
            continue;
        }
        kept.insert(order.id);
        if (is_end(order)) ends_.push_back(id);
        if (expires <= now)
            expired_.push_back(id);
        else if (expires < expiry_.value_or(Time::max()))
            expiry_ = expires;
    }

    std::erase_if(passed_over_, [&kept](std::uint64_t id) { return !kept.contains(id); });
    std::erase_if(added_, [&kept](const auto& each) { return !kept.contains(each.first); });
}

std::vector<events::Event> ServerOrders::update(Time now) {
    auto& items = replica_.overrides();
    std::vector<events::Event> emitted;
    if (read_ != items.generation<ServerOrder>() || expiry_.value_or(Time::max()) <= now) {
        erase_obsolete(now);
        read_ = items.generation<ServerOrder>();

        const auto all = placed();
        std::map<Slot, const Order*> wanted;
        for (const auto& [slot, order] : all)
            if (!passed_over_.contains(order.value.id) && expiry_of(order.added, order.value) > now)
                if (auto& best = wanted[slot]; best == nullptr || rank_of(best->value) < rank_of(order.value))
                    best = &order;
        const auto present = in_engine();
        for (const auto& [slot, id] : present)
            if (id != 0) wanted.emplace(slot, nullptr);

        for (const auto& [slot, order] : wanted) {
            const auto found = present.find(slot);
            const bool ends = order == nullptr || is_end(order->value);
            if (found == present.end() && ends) continue;
            if (found != present.end() && !ends && found->second == order->value.id) {
                const bool has_timer = order->value.expires != Duration{} || order->value.timeout != Duration{};
                if (has_timer && added_[order->value.id] != order->added) set(now, slot, order, order->value.id);
                continue;
            }

            set(now, slot, order, ends ? 0 : order->value.id);
            emitted.push_back(order != nullptr
                                  ? override_event(slot.first, order->value.action, order->value.reason)
                                  : override_event(slot.first, slot.second ? "reset-weight" : "enable", ""));
            emitted.back().details.emplace_back("repeat", "yes");
            if (order == nullptr) continue;
            emitted.back().details.emplace_back("director", order->value.director);
            emitted.back() = by_user(std::move(emitted.back()), order->value.user);
        }
    }

    if (ends_.empty() && expired_.empty()) return emitted;
    if (!replica_.is_settled() || !std::ranges::all_of(replica_.members(), &cluster::MemberStatus::is_connected))
        return emitted;

    for (const auto id : std::exchange(expired_, {}))
        items.erase(id);
    std::erase_if(ends_, [&](cluster::ItemId id) {
        const bool is_over = replica_.is_stored_by_all(cluster::Topic::overrides, id);
        if (is_over) items.erase(id);
        return is_over;
    });
    return emitted;
}

// An order that was given under another configuration is left as it is: it may be the next one of this director, too.
void ServerOrders::before_configure(const std::vector<engine::KnownService>& services) {
    std::map<std::string_view, std::string> addresses;
    for (const auto& service : services) {
        const auto& [name, keys] = service.identity;
        if (!service.is_leaving && !keys.empty()) addresses.emplace(name, ipvs::to_string(keys.front()));
    }

    std::map<std::uint64_t, engine::ServerId> servers;
    for (const auto& [slot, id] : in_engine())
        servers.emplace(id, slot.first);

    for (const auto& item : replica_.overrides().all<ServerOrder>()) {
        const auto found = servers.find(item.value.id);
        if (found == servers.end()) continue;

        const auto& service = found->second.first;
        if (service == item.value.target.service && addresses[service] == item.value.target.address)
            followed_.insert(item.value.id);
    }
}

// A list that lags may still have the server before the one that the order means. So a list counts only if it is newer
// than the order, and only the director that gave the order erases it for all.
std::vector<events::Event> ServerOrders::end_orders_for_former_servers(
    const std::function<Time(const std::string&)>& listed) {
    std::vector<events::Event> ended;
    for (const auto& [id, added, order, blob] : replica_.overrides().all<ServerOrder>()) {
        if (order.listed_name.empty() || is_end(order) || passed_over_.contains(order.id)) continue;

        const auto server = place_of(engine_, order);
        const auto name = listed_name_of(engine_, server);
        if (name.empty() || name == order.listed_name || listed(server.first) < added) continue;

        passed_over_.insert(order.id);
        if (order.director == replica_.name()) replica_.overrides().erase(id);

        const auto reason = fmt::format("{} has taken the address of {}", name, order.listed_name);
        ended.push_back(override_event(server, is_of_weight(action_of(order)) ? "reset-weight" : "enable", reason));
    }
    return ended;
}

void ServerOrders::after_configure() {
    auto& items = replica_.overrides();
    std::map<std::uint64_t, ServerRef> targets;
    for (const auto& [slot, id] : in_engine())
        targets.emplace(id, ref_of(engine_, slot.first, engine_.overrides().at(slot.first).host));

    for (auto [id, added, order, blob] : items.all<ServerOrder>()) {
        const auto target = targets.find(order.id);
        if (!followed_.contains(order.id) || (target != targets.end() && is_same_server(order.target, target->second)))
            continue;

        const bool is_estimated = items.is_estimated(id);
        // Its copy would replace the ages that the other members know.
        if (is_estimated && order.expires != Duration{} && replica_.connected().empty() && !replica_.members().empty())
            continue;

        items.erase(id);
        if (target == targets.end()) continue;  // the engine has ended it
        order.former = std::exchange(order.target, target->second);
        items.add(added, order, nullptr, is_estimated);
    }

    followed_.clear();
    read_.reset();
}

}  // namespace lvs::director
