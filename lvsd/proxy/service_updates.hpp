// SPDX-License-Identifier: GPL-2.0-or-later
//
// Both ends of the commands that bring services to the workers (wire.hpp). lvsd remembers the services that it has
// sent, and sends only the differences. A worker applies them. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/proxy/service.hpp"
#include "lvsd/proxy/slot_table.hpp"

namespace lvs::proxy {

// Returns false if a reload has removed the service, or if it terminates TLS and has no certificate.
[[nodiscard]] bool needs_listeners(const Service& service);

class SentServices {
public:
    struct Entry {
        std::uint32_t id = 0;
        Mode mode = Mode::http;
        std::vector<Endpoint> addresses;  // the addresses that have a listening socket
        std::optional<wire::Put> put;     // as the workers have it, but without `tls`; absent: its clients wait
        wire::Tls tls;
    };
    struct Message {
        wire::Command command;
        std::vector<Endpoint> sockets{};  // it carries the listening sockets of these addresses
    };
    using Messages = std::vector<Message>;  // for each worker, in order

    // Takes the complete list of services, with their slots, and returns the messages for the differences. `listening`:
    // the addresses that have a socket. A service without such an address, or without needs_listeners(), is dropped. A
    // new service gets no Put while it is starting.
    [[nodiscard]] Messages configure(std::vector<Service> services, const std::set<Endpoint>& listening);

    // Returns the messages for a service of the latest configure() that has other servers, with their slots. The list is
    // empty if the workers do not have the service.
    [[nodiscard]] Messages replace_servers(Service service);

    // Returns the messages for a service of the latest configure() that has other weights in `pools`. The work does not
    // depend on its other pools.
    // The list is empty if no server differs, or if the workers do not have the service.
    [[nodiscard]] Messages update_pools(const Service& service, const std::set<std::size_t>& pools,
                                        const SlotTable& slots);

    // Returns a complete Put for each service that the other workers have.
    [[nodiscard]] Messages for_new_worker() const;

    [[nodiscard]] const std::map<std::string, Entry>& by_name() const { return entries_; }

private:
    void follow_renames(const std::vector<Service>& services);
    static void update(Entry& known, Service service, Messages& out);

    std::map<std::string, Entry> entries_;
    std::uint32_t next_id_ = 1;
};

struct ServiceState;

// Gives the service in a worker a new ServiceConfig. It moves from `put`, and leaves `tls` and `late` to the caller.
// In both functions, a pool that loses its last server begins an outage at `now`.
void update_service(Time now, ServiceState& service, wire::Put& put);

// Changes servers in the pools of the present ServiceConfig. It throws std::out_of_range for an unknown position.
void update_service(Time now, ServiceState& service, const wire::SetServers& servers);

}  // namespace lvs::proxy
