// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes the directors of a cluster use the same server for each service with `select = "one"`. Pure.
//
// Every director sends its choice with a rank on the cluster link. It follows the director with the highest rank, even
// if its own checks of that server fail. If nobody has a higher rank, its engine chooses. With equal ranks the lower id
// wins. But if two masters of a virtual router tie, the loser waits kSettleTime: after a pause, the winner may report
// an old rank.
//
//   master         holds the address of the service, and has served it for kSettleTime or with the choice of its
//                  predecessor
//   former_master  was `master` less than kFormerTime ago, and its server is the same and still works
//   new_master     holds the address, and is not `master` yet
//   backup         everything else, and a director in doubt (lvsd/balancing/engine/choice.cpp); nobody follows it
//
// So a director that preempts, or that returns from a partition, takes the choice of the director that had the clients.
// In a cluster without virtual routers, every director that serves holds the address.
//
// A backup that is cut off from the adverts takes the address, too. It cannot become `master` while it hears one. After
// kSettleTime it is an intruder, with the rank `backup`. It stays one for kIntruderTime after the master has fallen
// silent, because the lvsd there may only restart.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/cluster/heartbeat/heartbeat.hpp"

namespace lvs::director {

inline constexpr Duration kSettleTime = std::chrono::seconds(2), kFormerTime = std::chrono::seconds(5);
inline constexpr Duration kIntruderTime = std::chrono::seconds(10);

struct RemoteChoices {
    bool is_on = false;                              // the cluster link
    bool has_handshake = false;                      // a director has sent a message, but is not trusted yet
    std::vector<heartbeat::RemoteChoice> choices{};  // as heartbeat::Channel::choices()
};

struct Authority {  // clients get the choice of this service, here or on the director that this one follows
    std::string service;
    bool follows = false;         // it is the choice of another director
    bool follows_master = false;  // that director has the rank `master`
};

class Choices {
public:
    // Takes the services with `select = "one"`. Call it whenever the engine gets a configuration.
    void configure(const model::Config& config);

    // Computes this director's rank for each service, and tells the engine whose choice to follow. It renews own(),
    // authorities() and deadline(). `serves`: the director is in a phase in which it may have clients.
    void update(Time now, engine::Engine& engine, const RemoteChoices& remote, bool serves, engine::Changes& out);

    // Returns when update() is due next, or nothing if only an input can change a rank.
    [[nodiscard]] std::optional<Time> deadline() const { return deadline_; }

    // False while a director that starts must still listen for the master's choices.
    [[nodiscard]] bool has_listened() const { return has_listened_; }

    // Returns the choices and ranks to send on the cluster link. A service without a choice is left out.
    [[nodiscard]] const std::vector<heartbeat::Choice>& own() const { return own_; }

    // Returns the services whose address this director holds, or in which it follows a choice.
    [[nodiscard]] const std::vector<Authority>& authorities() const { return authorities_; }

    // Returns the engine's choices for the next lvsd. A service without a choice is left out.
    [[nodiscard]] std::vector<engine::KnownChoice> known(const engine::Engine& engine) const;

    // Returns the IPVS keys of all services with `select = "one"`.
    [[nodiscard]] const std::set<ipvs::ServiceKey>& keys() const { return keys_; }

private:
    struct Service {
        std::string name;
        std::vector<std::string> routers;   // one of them holds its address; empty: it needs none
        std::optional<Time> serving_since;  // as the holder of the address
        std::optional<Time> tied_since;     // with another master
        std::optional<Time> second_since;   // it holds the address beside a director that was `master` first
        Time intruder_until{};
        bool is_settled = false;
        Time former_until{};
        std::uint64_t served = 0;  // the id of its last choice as `master`
    };
    [[nodiscard]] bool update_intruder(Time now, Service& service, bool holds, const heartbeat::Choice* other);
    [[nodiscard]] heartbeat::Rank update_rank(Time now, Service& service, const engine::ServiceStatus& status,
                                              bool holds, const heartbeat::Choice* other);
    [[nodiscard]] bool should_follow(Time now, Service& service, heartbeat::Rank rank,
                                     const heartbeat::RemoteChoice* other);
    void wake_at(Time now, Time time);

    std::map<std::uint64_t, Service> services_;  // by their id on the cluster link
    std::set<ipvs::ServiceKey> keys_;
    std::vector<heartbeat::Choice> own_;
    std::vector<Authority> authorities_;
    std::optional<Time> begun_, deadline_;
    bool has_listened_ = false;
};

}  // namespace lvs::director
