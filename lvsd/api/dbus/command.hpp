// SPDX-License-Identifier: GPL-2.0-or-later
//
// A request to change lvsd, or to plan a change. The methods of all D-Bus objects make Commands, and main answers them.
// Part of the public interface of lvs_dbus.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/draft_file.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::dbus {

using lvs::to_string;
using model::to_string;
using model::Word;

struct Caller {
    std::string user{};  // for events and the history: "alice", "deploy (for alice)"
    // It is neither root nor in kGroup, so it has only the rights that `may_drain` gives to one of its `names`.
    bool is_limited = false;
    std::vector<std::string> names{};  // by the kernel's word: "deploy", and "@web-team" for each group
};

// With `is_dry_run` a command changes nothing. Its answer has the plan, and the refusal of each director that has one.

// ---- the configuration

// The directors that get it. `partial`: all that can be reached.
enum class Scope : std::uint8_t { cluster, partial, local };
inline constexpr std::array kScopes{Word{Scope::cluster, "cluster"}, Word{Scope::partial, "partial"},
                                    Word{Scope::local, "local"}};
constexpr auto& words(Scope) {
    return kScopes;
}

struct RolloutOptions {
    Scope scope = Scope::cluster;
    Duration confirm_within{};  // lvsd goes back then, unless it is confirmed; 0: never
    std::string user{};         // for the history
    bool is_dry_run = false;
};

struct Plan {
    std::string path{};         // empty: lvsd's own file
    bool is_authorized = true;  // false: the caller may not apply, so it gets no secret and runs no check
};
struct Apply {
    std::string path{};  // empty: lvsd's own file
    bool force = false;  // despite the guard of the plan
    RolloutOptions rollout{};
    bool is_reload = false;     // its scope is local, but the operator has not asked for that
    model::DraftFiles draft{};  // in place of the files at `path`; empty: lvsd reads them
};
struct Rollback {
    std::uint32_t number = 0;  // in the history; 0: the configuration before this one
    RolloutOptions rollout{};
    bool force = false;
};
struct ReadRevision {
    std::uint32_t number = 0;  // in the history
};
struct Confirm {};
struct RenewCertificates {
    std::string host{};  // empty: all that have a certificate by ACME
};

// ---- servers. A target is "SERVICE/SERVER", or "SERVER" in every service.

// `reinstate` is an `enable` that also lets a deposed primary be chosen again.
enum class ServerAction : std::uint8_t { enable, drain, weight, reset_weight, reinstate };
inline constexpr std::array kServerActions{
    Word{ServerAction::enable, "enable"}, Word{ServerAction::drain, "drain"}, Word{ServerAction::weight, "weight"},
    Word{ServerAction::reset_weight, "reset-weight"}, Word{ServerAction::reinstate, "reinstate"}};
constexpr auto& words(ServerAction) {
    return kServerActions;
}

struct OverrideServer {
    std::string target{};
    ServerAction action = ServerAction::enable;
    std::uint32_t weight = 0;  // for ServerAction::weight
    std::string reason{};
    // A drain cuts the connections that are left then; 0: never. Other actions wait so long for checks; 0: the default.
    Duration timeout{};
    Duration expires{};     // the override ends then; 0: never
    bool is_local = false;  // only on this director
    bool force = false, is_dry_run = false;
};
struct AddServer {
    std::string target{};
    std::optional<std::uint32_t> weight{};  // absent: as for a server in the file
    std::string route{};                    // empty: all routes
    bool is_dry_run = false;
};
struct SetServers {
    std::string service{};
    std::string servers{};  // one on each line: "ADDRESS:PORT [WEIGHT]"
    std::string route{};    // empty: all routes
    bool force = false, is_dry_run = false;
};
struct RemoveServer {
    std::string target{};
    bool force = false, is_dry_run = false;
};
struct CountConnections {
    std::string target{};
    bool is_local = false;
};

// ---- clients. A network is "192.0.2.0/24", or one address.

struct BlockClient {
    std::string network{};
    Duration expires{};  // the block ends then; 0: never
    std::string reason{};
    bool force = false, is_dry_run = false;
};
struct UnblockClient {
    std::string network{};
    bool is_dry_run = false;
};

enum class ClientOrder : std::uint8_t { load, open, connections, requests, bytes };
inline constexpr std::array kClientOrders{Word{ClientOrder::load, "load"}, Word{ClientOrder::open, "open"},
                                          Word{ClientOrder::connections, "connections"},
                                          Word{ClientOrder::requests, "requests"}, Word{ClientOrder::bytes, "bytes"}};
constexpr auto& words(ClientOrder) {
    return kClientOrders;
}

struct ListClients {
    static constexpr std::uint32_t kMaxCount = 1000;
    std::string service{};  // empty: all
    ClientOrder order = ClientOrder::load;
    std::uint32_t count = 10;  // the length of each list; 0: only the blocks
};

// Asks what lvsd-proxy would do with a request. The answer may show secrets of the routes.
struct TraceRequest {
    std::string service{};
    std::string authority{};  // "example.org:8080"
    std::string target{};     // "/path?query"
    std::string method = "GET";
    std::string fields{};  // further header lines, each with its CRLF
    std::optional<IpAddress> client{};
};

// ---- routers, and this director among active ones

// A switchover is a failover that first verifies that the other directors have the connections.
enum class RouterAction : std::uint8_t { hold, release, failover, switchover };
inline constexpr std::array kRouterActions{Word{RouterAction::hold, "hold"}, Word{RouterAction::release, "release"},
                                           Word{RouterAction::failover, "failover"},
                                           Word{RouterAction::switchover, "switchover"}};
constexpr auto& words(RouterAction) {
    return kRouterActions;
}

struct OverrideRouter {
    std::string router{};
    RouterAction action = RouterAction::hold;
};
struct Takeover {  // serve without the lease of the witness
    bool force = false;
};
struct Leave {
    bool force = false;  // even if no other director announces anything
};
struct Join {};

// ---- the cluster

struct ClusterInit {
    std::string address{};  // empty: lvsd chooses one of its own
};
struct ClusterJoin {
    std::string address{}, token{};
    bool force = false;  // even if this director loses addresses, history, overrides or keys
};
struct ClusterRemove {
    std::string member{};  // a name or an address
};
struct ClusterRekey {};

using Command =
    std::variant<Plan, Apply, Rollback, ReadRevision, Confirm, OverrideServer, AddServer, SetServers, RemoveServer,
                 CountConnections, OverrideRouter, Takeover, Leave, Join, ClusterInit, ClusterJoin, ClusterRemove,
                 ClusterRekey, RenewCertificates, BlockClient, UnblockClient, ListClients, TraceRequest>;

// ---- answers

// The errors of api.md. The last one is a standard error of D-Bus.
enum class ErrorName : std::uint8_t {
    invalid_argument,
    invalid_config,
    guarded,
    check_failed,
    no_such_server,
    no_such_router,
    unreachable,
    refused,
    not_authorized,
    not_ready,
    limits_exceeded,
    needs_authentication
};
inline constexpr std::array kErrorNames{Word{ErrorName::invalid_argument, "InvalidArgument"},
                                        Word{ErrorName::invalid_config, "InvalidConfig"},
                                        Word{ErrorName::guarded, "Guarded"},
                                        Word{ErrorName::check_failed, "CheckFailed"},
                                        Word{ErrorName::no_such_server, "NoSuchServer"},
                                        Word{ErrorName::no_such_router, "NoSuchRouter"},
                                        Word{ErrorName::unreachable, "Unreachable"},
                                        Word{ErrorName::refused, "Refused"},
                                        Word{ErrorName::not_authorized, "NotAuthorized"},
                                        Word{ErrorName::not_ready, "NotReady"},
                                        Word{ErrorName::limits_exceeded, "LimitsExceeded"},
                                        Word{ErrorName::needs_authentication, "InteractiveAuthorizationRequired"}};
constexpr auto& words(ErrorName) {
    return kErrorNames;
}

struct Answer {
    std::string text{};                // the result of the method, as JSON
    std::optional<ErrorName> error{};  // absent: done
    std::string error_text{};
};

// The handler calls `reply` once, at once or later, on the loop's thread.
using Reply = std::function<void(const Answer&)>;
using CommandHandler = std::function<void(const Command&, const Caller&, Reply reply)>;

// Members of this group may change things, as root may.
inline constexpr const char* kGroup = "lvsd";

}  // namespace lvs::dbus
