// SPDX-License-Identifier: GPL-2.0-or-later
//
// Remembers the primary of each service with `select = "one"`, and deposes it when another one takes its place. When
// the clients need another server, it also deposes the primaries whose positions show the wrong data.
//
// A deposed server is an item of the replicated set of overrides. So all members know it, also after a reboot. Each
// director adds its own item, because the master may die before it has sent one. But a backup that follows nobody adds
// none: its choice has had no clients.
//
// The items of a server go when
//   - a later run of its check finds a replica, unless its position shows that it does not copy the holder;
//   - a later run finds that its cluster manager names it, and no other server;
//   - its position shows that it is another port of the holder;
//   - the clients need another server, and its position shows that it has the holder's writes, or has got its data folder;
//   - the operator reinstates it;
//   - the cluster has no key, and the master uses the server.
//     No item travels then, so this director may have missed the rest.
//
// Pure. Owner: RunningConfig.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/servers/choices.hpp"
#include "lvsd/balancing/servers/server_orders.hpp"

namespace lvs::director {

struct DeposedServer {
    static constexpr cluster::Kind kKind = cluster::Kind::deposed_server;
    ServerRef target;
    Endpoint successor;
    bool is_distinguishable = false;  // its old data cannot be taken for the folder of its successor
    cluster::UnknownFields unknown{};
};

// A server that leaves the configuration stays deposed. Beyond this number, the oldest of such items go.
inline constexpr std::size_t kMaxAbsentDeposed = 1024;

class Primaries {
public:
    // `rivals`: those of the former lvsd.
    Primaries(cluster::Replica& replica, engine::Engine& engine, engine::Changes& changes,
              std::set<engine::ServerId> rivals)
        : replica_(replica), engine_(engine), changes_(changes), rivals_(std::move(rivals)) {}

    // Returns the servers that have reported the role while their service was in doubt. The losers will be deposed.
    [[nodiscard]] const std::set<engine::ServerId>& rivals() const { return rivals_; }

    // Gives the engine the deposed servers of its new configuration. Call it after Engine::configure(). With
    // `is_reload` the items follow their services to new names and addresses.
    void after_configure(Time now, bool is_reload);

    // Reinstates the deposed servers that have shown to be fit, by the rules above. Call it in every step, before
    // Choices::update(), with the `authorities` of the last step.
    void lift(Time now, const std::vector<Authority>& authorities);

    // Remembers the chosen primary of each service in `authorities`, and deposes the server that it has replaced. Call
    // it in every step, after Choices::update().
    void depose(Time now, const std::vector<Authority>& authorities);

    // Lets a deposed server be chosen again, on all members. A wrong one without a mark is accepted only here. It does
    // nothing for any other server.
    void reinstate(Time now, const engine::ServerId& server);

    // Returns the events about servers that were deposed or reinstated since the last call.
    [[nodiscard]] std::vector<events::Event> take_events();

private:
    struct Mark {
        std::vector<cluster::ItemId> items;
        Time since = Time::min();  // when the newest item was added
        Endpoint successor;
        bool is_distinguishable = true;  // by all items
    };
    [[nodiscard]] static bool may_return(const engine::ServiceStatus& service, const engine::ServerStatus& server,
                                         const Mark& mark, bool chooses);
    void inherit_marks(Time now, const engine::ServiceStatus& service);
    void read_items(Time now);  // gives the engine the marks, if the items have changed
    void depose_for_unused(Time now, const engine::ServiceStatus& service,
                           const std::set<engine::ServerId>& were_replicas);
    void depose_rivals(Time now, const engine::ServiceStatus& service);
    void depose_wrong(Time now, const engine::ServiceStatus& service);

    cluster::Replica& replica_;
    engine::Engine& engine_;
    engine::Changes& changes_;
    std::map<engine::ServerId, Mark> marks_;  // only those of configured servers
    std::optional<std::uint64_t> read_;       // the generation of the items in `marks_`; absent: read them again
    std::set<engine::ServerId> replicas_;     // the servers whose promotion would depose a failed primary
    std::set<engine::ServerId> rivals_;
    std::vector<events::Event> events_;
};

}  // namespace lvs::director
