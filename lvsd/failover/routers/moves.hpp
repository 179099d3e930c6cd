// SPDX-License-Identifier: GPL-2.0-or-later
//
// Ends the connections of lvsd-proxy when their virtual address goes to another director (lvsd/proxy/move.hpp).
//
//   a planned move ─► draining_tunnels ─► draining ─► resetting ─► drained ─► gone ◄─ an unplanned loss
//
// The first three stages end with their last connection, or after a fixed time. So nothing can hold a move up for long.
// A session of the TCP proxy often uses up the whole time, so all ports still accept clients in the first stage. In the
// second they accept nobody, and it waits only for requests and for young connections.
// Pure. Owner: VirtualRouters.
#pragma once

#include <map>
#include <set>
#include <string>

#include "lvsd/director/output.hpp"
#include "lvsd/proxy/move.hpp"

namespace lvs::director {

class Moves {
public:
    using Names = std::set<std::string>;  // virtual routers
    static constexpr Duration kResetTime = std::chrono::milliseconds(300);

    Moves(const engine::Engine& engine, Output& out, DesiredRouters& own) : engine_(engine), out_(out), own_(own) {}

    // Ends the moves of the router's addresses in this family, because they are here again.
    void on_master(const std::string& router, Family family);

    // Marks the router's addresses in this family as gone. From the next update() on, lvsd-proxy resets their
    // connections, until 1 s after `now`.
    void on_loss(Time now, const std::string& router, Family family);

    // Does the same for one address.
    void on_loss(Time now, const IpAddress& address);

    // Advances the stages, and sets Desired::moves. `leaving`: the routers that wait to give up their addresses. The
    // drain of any other one is called off. The connections of the `silent` addresses stay, although those are away.
    void update(Time now, const Names& leaving, const std::set<IpAddress>& silent, const proxy::OpenConnections& open);

    // Returns whether all addresses of these routers have reached `drained`, so that they may move. Also true for a
    // backup, and for a router on whose addresses lvsd-proxy does not listen.
    [[nodiscard]] bool are_drained(const Names& routers) const;

    // Returns when the next stage times out, so that update() is due. Absent: no stage has a time limit.
    [[nodiscard]] Deadline deadline() const;

    [[nodiscard]] std::uint64_t generation() const { return moves_.generation; }

private:
    enum class Stage : std::uint8_t { draining_tunnels, draining, resetting, drained, gone };
    using Ports = std::set<std::uint16_t>;
    struct Move {
        std::string router;
        Ports ports{};
        Ports tunnel_ports{};  // the ports that do not speak HTTP
        Stage stage = Stage::draining_tunnels;
        Time until = Time::max();  // the stage ends then

        [[nodiscard]] proxy::Move desired() const;
        [[nodiscard]] Move gone(Time now) const;
        friend bool operator==(const Move&, const Move&) = default;
    };
    using ByAddress = std::map<IpAddress, Move>;

    [[nodiscard]] Move new_move(const std::string& router, const IpAddress& address) const;
    [[nodiscard]] ByAddress proxied_addresses(const Names& routers) const;
    [[nodiscard]] ByAddress held_addresses(const Names& routers) const;
    void advance(Time now, const IpAddress& address, Move& move, const proxy::OpenConnections& open);

    const engine::Engine& engine_;
    Output& out_;
    DesiredRouters& own_;
    Versioned<ByAddress> moves_;
};

}  // namespace lvs::director
