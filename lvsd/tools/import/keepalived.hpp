// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: the parts of the translation of a keepalived.conf.
//
//   keepalived.cpp  global_defs, numbers, the order of the parts     keywords.cpp  words without a counterpart
//   vrrp.cpp        vrrp_instance, vrrp_sync_group                   route.cpp     addresses, routes, rules
//   track.cpp       vrrp_script and other trackers                   notify.cpp    programs
//   lvs.cpp         virtual_server                                   checks.cpp    TCP_CHECK and other checks
//   instance.hpp    the settings of one vrrp_instance
#pragma once

#include <functional>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/tools/import/block.hpp"

namespace lvs::import_from {

struct Globals {
    const Options* options = nullptr;
    std::uint8_t version = 2;
    std::string script_user = "root";
    bool lacks_script_user = false;  // neither the file nor the machine has one
    bool has_script_security = false, is_strict = false, has_v2_checksum = false;
    std::optional<Duration> garp_delay, garp_refresh;
    Duration startup_delay{0};
    std::vector<const Statement*> mail_lines;
    std::optional<bool> alerts_routers, alerts_checks;  // the defaults of smtp_alert
    Mail* mail = nullptr;                               // null: keepalived has no recipient or no server
};

// ---- blocks

// The same word can have an effect in one kind of block and be unknown in another.
enum class Block : std::uint8_t { root, globals, instance, group, service, server, check, url, other };

// Takes each keyword of the block and calls its handler, which takes the arguments. Other words get a remark.
using Handlers = std::map<std::string_view, std::function<void(const Statement&)>>;
void each_statement(const std::vector<Statement>& statements, Block block, const Handlers& handlers,
                    const Scope& scope);

// The statements between the braces. Adds a LOOK if the braces are missing.
[[nodiscard]] const std::vector<Statement>& block_of(const Statement& statement, const Scope& scope);

// Returns whether keywords.cpp lists the word for this block: keepalived knows it, but no handler takes it.
[[nodiscard]] bool is_keyword(std::string_view word, Block block);

// ---- values
//
// These take the first argument. The limits are those of keepalived. If keepalived rejects the value, they drop the
// statement and return nullopt.

// For most keywords, keepalived reads the digits that a word begins with. For some it wants nothing but digits.
enum class Digits : std::uint8_t { leading, only };

// Takes the first argument as a number from `least` to `max`. Otherwise it drops the statement with a remark, and
// returns nothing. A number with other characters adds a LOOK, or is dropped with Digits::only.
[[nodiscard]] std::optional<std::int64_t> number_in(const Statement& statement, std::int64_t least, std::int64_t max,
                                                    const Scope& scope, Digits digits = Digits::leading);

// Takes the first argument as seconds from `least` to `max`. Otherwise it drops the statement with a remark, and
// returns nothing. Like keepalived, it reads a number with a unit as microseconds, and adds a LOOK.
[[nodiscard]] std::optional<Duration> seconds_in(const Statement& statement, Duration least, Duration max,
                                                 const Scope& scope);

// Takes the first argument as parse_bool() reads it; no argument means true. Otherwise it drops the statement with a
// remark, and returns nothing.
[[nodiscard]] std::optional<bool> bool_in(const Statement& statement, const Scope& scope);

// Reads garp_master_delay or garp_master_refresh, within the limits of lvsd. An invalid value adds a remark, and leaves
// `into` as it is.
void read_garp(const Statement& statement, std::optional<Duration>& into, const Scope& scope);

// ---- addresses, routes and rules, in the syntax of ip(8). For a line that is left out, these return nullopt.

template <class T>
struct Entry {
    T value;
    const Statement* line = nullptr;
    bool is_tracked = true;  // it has no `no_track`
};

// These parse one line of virtual addresses, routes or rules. They return nothing for a line that is left out.
[[nodiscard]] std::optional<Entry<model::VirtualAddress>> address_in(const Statement& line, const Scope& scope);
[[nodiscard]] std::optional<Entry<model::Route>> route_in(const Statement& line, const Scope& scope);
// Priority 0: the line has none.
[[nodiscard]] std::optional<Entry<model::Rule>> rule_in(const Statement& line, const Scope& scope);

inline constexpr std::size_t kMaxAddresses = 4096;  // per service

// Expands "192.0.2.1", "192.0.2.1-10", "192.0.2.1-192.0.2.10" or "192.0.2.0/29".
// Empty: the text is no range, or the range is too long.
[[nodiscard]] std::vector<IpAddress> addresses_in(std::string_view text);

// ---- programs

// Takes "/path argument 'another one'". env(1) finds a program without a path. Returns the words of the command. If it
// is empty or a quote stays open, it drops the statement with a remark, and returns nothing.
[[nodiscard]] std::optional<Words> program_in(const Statement& statement, const Scope& scope);

// Takes "USER [GROUP]" from word `at` on, and returns the user. Empty: there is none. A group with another name stays
// in the account.
[[nodiscard]] std::string user_in(const Statement& statement, std::size_t at);

// Adds a LOOK if keepalived would not run the program on this machine, or if its text needs keepalived or a
// HAProxy that the import replaces. An empty `user` is the global one.
void warn_if_disabled(const Words& argv, const std::string& user, Place place, const Globals& globals,
                      const Scope& scope);

struct Programs {
    struct Program {
        std::string when;  // "master", "backup", "fault", "stop", "any"; "up", "down"; "quorum-up", "quorum-down"
        Words argv;
        std::string user;    // empty: the global script_user
        std::string server;  // for "up" and "down": the server's address
    };
    std::vector<Program> list;
};

// Takes "notify_master PROGRAM [USER [GROUP]]". It adds the program for the state `when`. An invalid command, or a
// second one for that state, is dropped with a remark.
void add_program(Programs& programs, std::string when, const Statement& statement, const Globals& globals,
                 const Scope& scope);

// Makes `claim` of the program for "contest", and takes the program for "master" if it is the same.
void settle_claim(Programs& programs, model::VirtualRouter& router, const Globals& globals, const Scope& scope);

// TYPE and NAME for the generic `notify` program, which gets the arguments TYPE NAME STATE PRIORITY.
struct NotifyName {
    std::string type;  // "INSTANCE", "GROUP"
    std::string name;
};

// These return a shell script that runs the programs. It is empty if there is no program for its events.
[[nodiscard]] std::string router_script(const Programs& programs, const NotifyName& name, const Globals& globals);
[[nodiscard]] std::string service_script(const Programs& programs, const Globals& globals);

// Turns `script_sandbox` off if the draft has a script.
void lift_sandbox(Draft& draft);

// Adds the events to [notify]. The first call also sets its user and its timeout.
void use_notify(Draft& draft, const Globals& globals, std::initializer_list<std::string_view> events);

// Takes the smtp_alert of a block. Without a recipient and a server, or for an invalid value, it adds a remark and
// leaves `into` as it is.
void read_alert(const Statement& statement, std::optional<bool>& into, const Globals& globals, const Scope& scope);

// ---- trackers

class Trackers {
public:
    struct Weight {
        std::int32_t value = 0;
        bool is_reverse = false;
        friend bool operator==(const Weight&, const Weight&) = default;
    };
    struct Known {
        model::Tracker tracker;
        Weight weight;
        const Statement* definition = nullptr;              // an interface has none
        std::vector<std::pair<bool, std::string>> remarks;  // whether it matters, and the text; added if it is used
        Words argv;                                         // the script of the original
        std::string user;
        std::map<bool, std::string> names;  // in lvsd.toml, by whether it is inverted
    };
    struct Use {
        Known* known = nullptr;
        Weight weight;
        const Statement* line = nullptr;
    };

    Trackers(Draft& draft, const Globals& globals) : draft_(draft), globals_(globals) {}

    // Reads a vrrp_script, vrrp_track_process or track_file. It drops the statement with a remark if the name is taken,
    // or if it has nothing to track. The draft gets the tracker only through track().
    void define(const Statement& statement);

    // Reads track_script or the like, with lines "NAME [weight N [reverse]]". It knows only the definitions so far. It
    // appends to `uses`, and drops an unknown or repeated name with a remark.
    void read_uses(const Statement& statement, std::vector<Use>& uses, const Scope& scope);

    // Returns the tracker of this interface, and creates it at the first call.
    [[nodiscard]] Known& interface(const std::string& name);

    // True, with a remark, for a tracker of HAProxy if lvsd replaces that, too.
    [[nodiscard]] bool leaves_out(const Use& use, const Scope& scope) const;

    // Returns the name and the weight for a router's `track`. The first use adds the tracker to the draft; an inverted
    // use adds one of its own.
    [[nodiscard]] model::Track track(const Use& use, const Scope& scope);

    // Adds a note for each defined tracker that no router uses.
    void note_unused() const;

private:
    void read_script(const Statement& statement, Known& known, const Scope& scope) const;

    Draft& draft_;
    const Globals& globals_;
    std::map<std::pair<std::string, std::string>, Known> known_;  // by "track_script" or the like, and name
};

// ---- the parts

// Translates the blocks vrrp_instance and vrrp_sync_group, with their trackers, into the draft. Problems become
// remarks.
void import_routers(const std::vector<Statement>& statements, const Globals& globals, Draft& draft);

// Translates the blocks virtual_server and virtual_server_group into the draft. Problems become remarks.
void import_services(const std::vector<Statement>& statements, const Globals& globals, Draft& draft);

// Check settings from a check, its real server or its virtual server. The innermost block wins.
struct CheckTimes {
    std::optional<Duration> interval, timeout, retry_delay;
    std::optional<std::int64_t> retry;
    std::optional<bool> alpha;
    std::string host;  // virtualhost

    // Returns these settings, with those of `outer` in place of the missing ones.
    [[nodiscard]] CheckTimes over(const CheckTimes& outer) const;
};

// Returns the handlers that fill `times`. `times` and `scope` must outlive the handlers.
[[nodiscard]] Handlers time_handlers(CheckTimes& times, Block block, const Scope& scope);

// The checks of one TCP_CHECK or the like. A check without a port has that of its server. The keyword must pass
// is_check(). If lvsd has no such check, the result is empty and a LOOK says so.
[[nodiscard]] std::vector<model::Check> checks_in(const Statement& statement, const CheckTimes& times,
                                                  const Globals& globals, const Scope& scope);

// Returns true for the keyword of a check in keepalived, such as "TCP_CHECK", even if lvsd has no counterpart.
[[nodiscard]] bool is_check(std::string_view keyword);

}  // namespace lvs::import_from
