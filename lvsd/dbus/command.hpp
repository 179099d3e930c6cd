// SPDX-License-Identifier: GPL-2.0-or-later
//
// A request to change lvsd, or to plan a change. The methods of all D-Bus objects make Commands, and main answers them.
// Part of the public interface of lvs_dbus.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "lvsd/base/base.hpp"

namespace lvs::dbus {

struct Command {
    enum class Verb : std::uint8_t { plan, apply, server, router, member, rollback, confirm, added, count, cluster };
    // partial: also if members cannot be reached
    enum class Scope : std::uint8_t { cluster, partial, local };
    Verb verb = Verb::plan;
    // plan, apply: a file, empty = lvsd's own; server, added, count: SERVICE/SERVER; router: its name; cluster: an address
    // or the name of a member
    std::string target;
    // server: "drain", "weight", ...; router: "failover", "hold", "release"; member: "leave", "join"; added: "add",
    // "remove"; cluster: "init", "join", "remove", "rekey"
    std::string action;
    std::string reason;
    bool force = false;         // apply: despite the guard of the plan; leave: even alone; join: even if addresses go
    std::uint32_t weight = 0;   // server, "weight"
    Duration timeout{};         // server, "drain" and "maintenance": connections left then are cut; 0 = never
    Duration expires{};         // server: the override ends then; 0 = never
    bool is_authorized = true;  // plan: false if the caller may not apply; it gets no secret, and runs no check
    Scope scope = Scope::cluster;  // apply, rollback, server, count
    Duration confirm_within{};     // apply, rollback: lvsd goes back then, unless it is confirmed; 0 = never
    std::uint32_t number = 0;      // rollback: of the history; 0 = the configuration before this one
    std::string user{};            // apply, rollback: for the history
    bool has_weight = false;       // added: `weight` counts
    std::string route{};           // added
    std::string token{};           // cluster, "join"
};

struct Answer {
    std::string text;        // the result of the method, as JSON
    std::string error_name;  // "InvalidConfig", or the full name of a standard error of D-Bus; empty: done
    std::string error_text;
};

// The handler calls `reply` once, at once or later, on the loop's thread.
using Reply = std::function<void(const Answer&)>;
using CommandHandler = std::function<void(const Command&, Reply reply)>;

// Members of this group may change things, as root may.
inline constexpr const char* kGroup = "lvsd";

}  // namespace lvs::dbus
