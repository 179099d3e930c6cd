// SPDX-License-Identifier: GPL-2.0-or-later
//
// The interface between lvsctl's main.cpp and its commands. To add a command, write it in a file of its own and list
// its table in kTables of main.cpp, and its name in kHelp.
//
// A Command declares its options in declare() and does its work in run(). It exists until lvsctl exits. main.cpp adds
// the options that every command has: --socket, --system, --host, --json, --no-pager.
//
// Every command exits with kDone, kFailed or kUsage. If a command has other exit statuses, its help and lvsctl(1) list
// them. A command reports its JSON, its failure and its effect through outcome.hpp.
#pragma once

#include <CLI/CLI.hpp>
#include <memory>
#include <span>
#include <string_view>

#include "lvsd/tools/ctl/ctl.hpp"
#include "lvsd/tools/ctl/terminal.hpp"

namespace lvs::ctl {

inline constexpr int kDone = 0;
inline constexpr int kFailed = 1;  // lvsd cannot be reached, or the command failed
inline constexpr int kUsage = 2;

// Options that every command has.
struct Context {
    Source source;
    bool json = false;
    bool use_pager = true;
    model::DraftFiles draft{};  // the files of Command::draft_path()
    std::string host{};         // the value of --host, also on that host; empty: the caller is on this machine
};

class Command {
public:
    Command() = default;
    Command(const Command&) = delete;
    Command& operator=(const Command&) = delete;
    virtual ~Command() = default;

    // Adds the command's options and arguments to `app`, before the command line is parsed.
    virtual void declare(CLI::App& app) = 0;

    // Does the work, and returns the exit status. It prints its own errors; main.cpp reports an exception as a failure.
    virtual int run(const Context& context) = 0;

    // Returns the path of a configuration that main.cpp reads on the caller's machine. Empty: there is none.
    [[nodiscard]] virtual std::string draft_path() const { return {}; }

    // Returns false if that file is no configuration, and so goes to lvsd as it is.
    [[nodiscard]] virtual bool has_configuration() const { return true; }
};

struct CommandRow {
    std::string_view name;  // "status"; "config check": a command in a group, which may be an earlier command
    std::string_view summary;
    std::string_view example;            // a whole command line, for --help
    std::unique_ptr<Command> (*make)();  // null: a group that is no command itself
};

template <class T>
std::unique_ptr<Command> make_command() {
    return std::make_unique<T>();
}

// Each function returns the static table of the commands that one file implements.
[[nodiscard]] std::span<const CommandRow> show_commands();        // show.cpp
[[nodiscard]] std::span<const CommandRow> events_commands();      // events_command.cpp
[[nodiscard]] std::span<const CommandRow> apply_commands();       // apply.cpp
[[nodiscard]] std::span<const CommandRow> cluster_commands();     // cluster.cpp
[[nodiscard]] std::span<const CommandRow> change_commands();      // change.cpp
[[nodiscard]] std::span<const CommandRow> client_commands();      // clients.cpp
[[nodiscard]] std::span<const CommandRow> config_commands();      // config_check.cpp
[[nodiscard]] std::span<const CommandRow> doctor_commands();      // doctor_command.cpp
[[nodiscard]] std::span<const CommandRow> health_commands();      // health.cpp
[[nodiscard]] std::span<const CommandRow> trace_commands();       // trace_command.cpp
[[nodiscard]] std::span<const CommandRow> top_commands();         // top_command.cpp
[[nodiscard]] std::span<const CommandRow> switchover_commands();  // switchover.cpp
[[nodiscard]] std::span<const CommandRow> renew_commands();       // renew.cpp
[[nodiscard]] std::span<const CommandRow> backup_commands();      // backup.cpp

// ---- shared by the commands

// Returns the validator for an option whose value is a duration such as "30s" or "2h".
[[nodiscard]] const CLI::Validator& is_duration();

// Warns on standard error if the client is blocked. It stays silent if the caller may not list the blocks.
void warn_if_blocked(const Context& context, const IpAddress& client);

// Fetches the whole state. After an error it prints the error on standard error and returns nothing.
[[nodiscard]] std::optional<status::Snapshot> fetch_snapshot(const Context& context);

}  // namespace lvs::ctl
