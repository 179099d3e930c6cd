// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl: shows and changes the state of a running lvsd. Tables of commands (command.hpp) define the command line.
#include <algorithm>
#include <map>
#include <sstream>
#include <vector>

#include "lvsd/base/io/usage.hpp"
#include "lvsd/base/io/user_folders.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/draft.hpp"
#include "lvsd/tools/ctl/outcome.hpp"
#include "lvsd/tools/ctl/remote.hpp"

namespace {

using namespace lvs;

constexpr std::span<const ctl::CommandRow> (*kTables[])() = {
    ctl::show_commands,   ctl::top_commands,        ctl::trace_commands,   ctl::doctor_commands, ctl::apply_commands,
    ctl::change_commands, ctl::switchover_commands, ctl::cluster_commands, ctl::config_commands, ctl::renew_commands,
    ctl::backup_commands, ctl::health_commands,     ctl::events_commands,  ctl::client_commands};

// The list of commands in --help. A command that is missing here comes last, under "Subcommands".
struct HelpSection {
    const char* heading;
    const char* commands;
};

constexpr HelpSection kHelp[] = {
    {"Show the state", "status health top servers routers certificates version"},
    {"Find a fault", "doctor events trace run-check report"},
    {"Change the configuration", "plan apply confirm history rollback reload"},
    {"Take servers out and in", "drain enable undrain weight server"},
    {"Find and stop a client", "clients block unblock"},
    {"Move traffic between directors", "switchover failover takeover hold release leave return"},
    {"Set up", "cluster config import backup restore"},
};

// Commands that lvsctl no longer has, and the ones that do their jobs.
struct Successor {
    std::string_view removed;
    std::string_view command;
};

constexpr Successor kSuccessors[] = {
    {"watch", "lvsctl events --follow"}, {"services", "lvsctl status [NAME]"},
    {"checks", "lvsctl status NAME"},    {"maintenance", "lvsctl drain"},
    {"disable", "lvsctl drain --now"},   {"reinstate", "lvsctl enable --reinstate"},
    {"config new", "lvsd run --print"},
};

struct Frame {
    CLI::App app{
        "lvsctl: shows and changes the state of a running lvsd.\n"
        "Exit status: 0 success, 1 lvsd cannot be reached or the command failed, 2 wrong usage."};
    ctl::Context context;
    bool system = false;
    bool no_pager = false;
    std::string ssh_person;
    std::map<std::string, CLI::App*> by_name;
    std::vector<std::unique_ptr<ctl::Command>> commands;
    ctl::Command* chosen = nullptr;
};

void declare_common(Frame& frame) {
    frame.app.require_subcommand(1);
    frame.app.fallthrough();  // --socket may also follow the command
    auto* socket = frame.app.add_option("--socket", frame.context.source.socket, "connect only to this private socket")
                       ->type_name("PATH");
    frame.app.add_flag("--system", frame.system, "connect only to the system bus")->excludes(socket);
    frame.app.add_option("-H,--host", frame.context.host, "run the command over SSH on [USER@]HOST[:PORT]")
        ->type_name("HOST");
    frame.app.add_option(ctl::kSshOption, frame.ssh_person)->group("");
    frame.app.set_version_flag("--version", fmt::format("lvsctl {}", kVersion));
    frame.app.add_flag("--json", frame.context.json, "print JSON for programs");
    frame.app.add_flag("--no-pager", frame.no_pager, "print long tables without a pager");
    frame.app.footer(
        "`lvsctl help COMMAND` shows the options of a command, and an example.\n\n"
        "Examples:\n"
        "    lvsctl status\n"
        "    lvsctl drain web/10.0.0.11:80 --wait\n"
        "    lvsctl apply new.toml");
}

// The example is indented more than a command, so that the shells' completions do not take it for one.
void add_example(CLI::App& app, std::string_view example) {
    const auto notes = app.get_footer();
    app.footer(fmt::format("{}{}Example:\n    {}", notes, notes.empty() ? "" : "\n\n", example));
}

// The subcommand `name`, which is added if it is new. "config check" is the subcommand "check" of "config".
CLI::App* place_of(Frame& frame, const std::string& name) {
    auto*& app = frame.by_name[name];
    if (app != nullptr) return app;

    const auto space = name.find(' ');
    if (space == std::string::npos)
        app = frame.app.add_subcommand(name);
    else
        app = place_of(frame, name.substr(0, space))->add_subcommand(name.substr(space + 1))->group("Subcommands");
    return app;
}

void declare_commands(Frame& frame) {
    for (const auto& section : kHelp) {
        std::istringstream names(section.commands);
        for (std::string name; names >> name;)
            place_of(frame, name)->group(section.heading);
    }

    for (const auto table : kTables)
        for (const auto& row : table()) {
            auto* app = place_of(frame, std::string(row.name))->description(std::string(row.summary));
            app->footer(std::string());  // CLI11 has copied the footer of the parent.
            if (row.make == nullptr) {
                app->require_subcommand(1);
                add_example(*app, row.example);
                continue;
            }

            auto* command = frame.commands.emplace_back(row.make()).get();
            app->add_flag("--json", frame.context.json, "print JSON for programs");
            command->declare(*app);
            add_example(*app, row.example);
            app->final_callback([&frame, command] {
                if (frame.chosen == nullptr) frame.chosen = command;  // a command comes before its group
            });
        }
}

int run(Frame& frame, std::span<char*> words) {
    auto& source = frame.context.source;
    source.bus = frame.system ? ctl::BusKind::system : ctl::BusKind::socket;
    if (source.socket.empty()) source.socket = find_socket();
    frame.context.use_pager = !frame.no_pager;

    const bool is_by_ssh = !frame.ssh_person.empty();
    const bool is_for_host = frame.app.count("--host") != 0 && !is_by_ssh;
    if (is_for_host && frame.context.host.empty())
        return ctl::report_failure("--host is empty; expected [USER@]HOST[:PORT]", ctl::kUsage);
    source.person = status::to_utf8(is_by_ssh ? frame.ssh_person : ctl::person_of_session());

    if (const auto path = frame.chosen->draft_path(); !path.empty()) {
        const auto read = frame.chosen->has_configuration() ? ctl::read_draft : ctl::read_plain_draft;
        auto draft = is_by_ssh ? ctl::receive_draft() : read(path);
        if (!draft) return ctl::report_failure(draft.error().context);
        frame.context.draft = *std::move(draft);
    }

    if (is_for_host) return ctl::run_over_ssh(frame.context.host, words.subspan(1), frame.context);
    return frame.chosen->run(frame.context);
}

std::string explain_word(const CLI::App& app, const std::string& word) {
    const auto groups = app.get_subcommands();
    const auto name = groups.empty() ? word : groups.front()->get_name() + ' ' + word;
    for (const auto& [removed, command] : kSuccessors)
        if (name == removed) return fmt::format("there is no command {}; use `{}`", name, command);
    return explain_unknown_word(app, word);
}

// Answers a command line that runs no command: it asks for help, or it is wrong.
int report_usage(Frame& frame, const CLI::ParseError& error, std::span<char*> words) {
    // In `lvsctl help drain` the parser skips the word help, and still finds the command.
    auto unknown = unknown_words(frame.app);
    const bool has_word_help = std::erase(unknown, "help") != 0;
    if (unknown.empty() && has_word_help) return frame.app.exit(CLI::CallForHelp());
    if (unknown.empty() && error.get_exit_code() == 0) return frame.app.exit(error);

    frame.context.json = std::ranges::count(words, std::string_view("--json")) != 0;
    const std::string text = unknown.empty() ? error.what() : explain_word(frame.app, unknown.front());
    return ctl::report_failure(text + "\nRun with --help for more information.", ctl::kUsage);
}

int parse_and_run(Frame& frame, std::span<char*> words) {
    try {
        frame.app.parse(static_cast<int>(words.size()), words.data());
        return run(frame, words);
    } catch (const CLI::ParseError& error) {
        return report_usage(frame, error, words);
    } catch (const std::exception& error) {  // Boost.JSON throws if an answer lacks a member
        return ctl::report_failure(std::string(error.what()) +
                                   "\nlvsd and lvsctl may have different versions: run lvsctl version.");
    }
}

}  // namespace

int main(int argc, char** argv) {
    Frame frame;
    declare_common(frame);
    declare_commands(frame);
    const int status = parse_and_run(frame, {argv, static_cast<std::size_t>(argc)});
    return frame.context.json && ctl::print(ctl::outcome_json()) != 0 ? ctl::kFailed : status;
}
