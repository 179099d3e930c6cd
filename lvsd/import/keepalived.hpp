// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: the parts of the translation of a keepalived.conf.
//
//   keepalived.cpp  [global], the order of the parts, words without a counterpart
//   vrrp.cpp        vrrp_instance, vrrp_sync_group            track.cpp   vrrp_script and other trackers
//   notify.cpp      notify programs                           lvs.cpp     virtual_server
//   checks.cpp      TCP_CHECK and other checks
#pragma once

#include <functional>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/import/block.hpp"

namespace lvs::import_from {

struct Globals {
    std::uint8_t version = 2;
    std::string interface = "eth0";
    std::string script_user = "root";
    std::optional<Duration> garp_delay, garp_refresh;
    Place mail;
};

// Calls the handler of each keyword. Other words get their remark from kKnownWords, or count as misspelt.
using Handlers = std::map<std::string_view, std::function<void(const Statement&)>>;
void each_statement(const Statement& of, const Handlers& handlers, const Target& target, Draft& draft);

// Returns the value if it is within the limits. Otherwise adds a remark and returns nullopt, as keepalived ignores such
// a line.
[[nodiscard]] std::optional<std::int64_t> number_in(const Statement& statement, std::int64_t least, std::int64_t most,
                                                    const Target& target, Draft& draft);
[[nodiscard]] std::optional<Duration> seconds_in(const Statement& statement, const Target& target, Draft& draft);
// Splits a command as keepalived does: "/path argument 'another one'". env(1) finds a program without a path.
[[nodiscard]] Words program_in(std::string_view text);

// ---- notify programs

struct Programs {
    struct Program {
        std::string when;  // "master", "backup", "fault", "stop", "any"; "up", "down"; "quorum-up", "quorum-down"
        Words argv;
        std::string user;    // empty: the global script_user
        std::string server;  // for "up" and "down": the server's address
    };
    std::vector<Program> list;
    [[nodiscard]] bool empty() const { return list.empty(); }
};
// Takes "notify_master PROGRAM [USER [GROUP]]".
void add_program(Programs& programs, std::string when, const Statement& statement, std::string server = {});

// TYPE and NAME for the generic `notify` program, which gets the arguments TYPE NAME STATE PRIORITY.
struct NotifyName {
    std::string type;  // "INSTANCE", "GROUP"
    std::string name;
};
// These return a shell script that runs the programs.
[[nodiscard]] std::string router_script(const Programs& programs, const NotifyName& name, const Globals& globals);
[[nodiscard]] std::string service_script(const Programs& programs, const Globals& globals);
void use_notify(Draft& draft, const Globals& globals, std::initializer_list<std::string_view> events);

// ---- trackers

class Trackers {
public:
    Trackers(Draft& draft, const Globals& globals) : draft_(draft), globals_(globals) {}
    void add_script(const Statement& statement);
    void add_process(const Statement& statement);
    void add_file(const Statement& statement);

    // "NAME [weight N [reverse]]" in track_script and the like. `is_grouped`: the router is in a sync group.
    void track(std::vector<model::Track>& tracks, std::string_view kind, const Statement& line, bool is_grouped,
               const Target& target);

private:
    struct Known {
        model::Tracker tracker;
        std::int32_t weight = 0;
        bool is_reverse = false;
    };
    [[nodiscard]] const Known* find(std::string_view kind, const std::string& name);
    [[nodiscard]] std::string use(std::string_view kind, const Known& known, bool is_reverse);

    Draft& draft_;
    const Globals& globals_;
    std::map<std::pair<std::string, std::string>, Known> known_;         // by keyword and name
    std::map<std::pair<std::string, std::string>, std::string> in_use_;  // the names in lvsd.toml
};

// ---- the parts

void import_routers(const std::vector<Statement>& statements, const Globals& globals, Draft& draft);
void import_services(const std::vector<Statement>& statements, const Globals& globals, Draft& draft);

// Check settings from a check, its real server or its virtual server. The innermost block wins.
struct CheckTimes {
    std::optional<Duration> interval, timeout, retry_delay;
    std::optional<std::int64_t> retry;
    std::optional<bool> alpha;
    std::string host;  // virtualhost
    [[nodiscard]] CheckTimes over(const CheckTimes& outer) const;
};
[[nodiscard]] Handlers time_handlers(CheckTimes& times, const Target& target, Draft& draft);
// The checks of a real_server block; `port` is the server's.
[[nodiscard]] std::vector<model::Check> checks_in(const Statement& server, const CheckTimes& times,
                                                  const Target& target, Draft& draft);
[[nodiscard]] bool is_check(std::string_view keyword);  // "TCP_CHECK"

}  // namespace lvs::import_from
