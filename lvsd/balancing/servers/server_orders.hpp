// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's commands to servers, as items of the replicated set of overrides. The engine's overrides follow from
// them and from the configuration, so directors with the same items and the same configuration have the same overrides.
//
// A server has two slots: one for a drain, and one for the weight. An order erases the orders that
// its director knows for the slot. If two directors give orders without hearing each other, the one that takes more
// traffic from the server wins. So no drain is lost. A local override stays until the next order for its slot.
//
// An order whose age is estimated expires only on this director, until all members have sent their ages.
//
// Pure. Owner: the director.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/api/dbus/command.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

// Directors take a new configuration one after the other. So a service is known by its address, too.
struct ServerRef {
    std::string service;
    std::string address;  // ipvs::to_string() of its first key; empty: it is not configured
    Endpoint server;
    std::string host;  // the server's host name; empty: it has none
    friend bool operator==(const ServerRef&, const ServerRef&) = default;
};

struct ServerOrder {
    static constexpr cluster::Kind kKind = cluster::Kind::server_order;
    std::uint64_t id = 0;  // random; it stays when the item is written again for a new name of its server
    ServerRef target;
    std::string action, reason;  // the action is the name of a dbus::ServerAction, perhaps of a later version
    std::uint32_t weight = 0;
    Duration timeout{}, expires{};  // they count from the time at which the item was added
    std::string director;           // where it was given
    std::vector<std::uint64_t> replaces{};
    ServerRef former{};       // the target before its last change, for the directors that still have that configuration
    std::string user{};       // the user that gave it, for events: "alice", "deploy (for alice)"
    bool is_limited = false;  // the user has only the rights of `may_drain`
    std::string listed_name{};  // a provider had this name for the server, such as that of a pod; empty: none
    cluster::UnknownFields unknown{};
};

// Returns the service that has the address of `target`, or else the one with its name. Returns null if there is none.
[[nodiscard]] const model::VirtualService* service_of(const model::Config& config, const ServerRef& target);

// Returns the reference to `server` for an item. `host` counts only if the configuration lacks the server.
[[nodiscard]] ServerRef ref_of(const engine::Engine& engine, const engine::ServerId& server,
                               const std::string& host = {});

class ServerOrders {
public:
    ServerOrders(cluster::Replica& replica, engine::Engine& engine, engine::Changes& changes)
        : replica_(replica), engine_(engine), changes_(changes) {}

    // Prepares the overrides of the former lvsd for the engine. An override whose order is lost becomes a local one.
    void restore(engine::OverrideMap& overrides, std::set<std::uint64_t> passed_over);

    // Sets or ends the override of each server in the engine. Unless the command is local, it also adds an order for
    // the other members. override_request() must accept the command.
    void give(Time now, const dbus::OverrideServer& command, const std::vector<engine::ServerId>& servers,
              const dbus::Caller& caller);

    // Erases obsolete orders, and makes the engine's overrides match the others. Returns an event for each override
    // that it sets or ends, such as by an order of another director. Call it in every step.
    [[nodiscard]] std::vector<events::Event> update(Time now);

    // Notes the orders that name their services as `services` does, which are those that the engine has now. Call it
    // before Engine::configure().
    void before_configure(const std::vector<engine::KnownService>& services);

    // Writes the noted orders again with the new names of their servers, and erases those that the reload has ended.
    // Call it after Engine::configure().
    void after_configure();

    // Ends the orders for servers whose address a provider has since given to another name, such as the next pod, and
    // returns an event for each. `listed` returns when the lists of a service last changed. Call it before
    // after_configure().
    [[nodiscard]] std::vector<events::Event> end_orders_for_former_servers(
        const std::function<Time(const std::string& service)>& listed);

    // Returns when the next order expires, or nothing if none does.
    [[nodiscard]] std::optional<Time> deadline() const { return expiry_; }

    // Returns the ids of the orders that have ended only on this director, such as by a local command.
    [[nodiscard]] const std::set<std::uint64_t>& passed_over() const { return passed_over_; }

private:
    using Order = cluster::Item<ServerOrder>;
    using Slot = std::pair<engine::ServerId, bool>;  // true: the weight
    [[nodiscard]] std::multimap<Slot, Order> placed() const;
    [[nodiscard]] std::map<Slot, std::uint64_t> in_engine() const;  // with their orders; 0: local
    void erase_obsolete(Time now);
    void set(Time now, const Slot& slot, const Order* order, std::uint64_t id);

    cluster::Replica& replica_;
    engine::Engine& engine_;
    engine::Changes& changes_;
    std::set<std::uint64_t> passed_over_;
    std::set<std::uint64_t> followed_;   // during a configure(): the orders that name their servers as the engine does
    std::vector<cluster::ItemId> ends_;  // orders that end an override; they go once every member has them
    std::vector<cluster::ItemId> expired_;  // by an estimated age
    std::map<std::uint64_t, Time> added_;   // by order: the time from which the engine counts
    std::optional<std::uint64_t> read_;     // the generation of the orders at the last update; absent: update again
    std::optional<Time> expiry_;
};

}  // namespace lvs::director
