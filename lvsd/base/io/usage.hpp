// SPDX-License-Identifier: GPL-2.0-or-later
//
// Explains a wrong command line of a program that uses CLI11.
#pragma once

#include <CLI/CLI.hpp>
#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/suggest.hpp"

namespace lvs {

// Returns the innermost command that the parser has recognized, or `program` itself.
[[nodiscard]] inline const CLI::App& innermost_command(const CLI::App& program) {
    const auto* command = &program;
    while (!command->get_subcommands().empty())
        command = command->get_subcommands().front();
    return *command;
}

// Returns the long options that --help shows for `command` and for the commands above it.
[[nodiscard]] inline std::vector<std::string> visible_options(const CLI::App& command) {
    std::vector<std::string> names;
    for (const auto* level = &command; level != nullptr; level = level->get_parent()) {
        for (const auto* option : level->get_options()) {
            if (option->get_group().empty()) continue;
            for (const auto& name : option->get_lnames())
                names.push_back("--" + name);
        }
    }
    return names;
}

// Returns the error for a word that the parser of `program` has left over, with the nearest option or command.
[[nodiscard]] inline std::string explain_unknown_word(const CLI::App& program, const std::string& word) {
    const auto& command = innermost_command(program);
    if (word.starts_with('-')) {
        const auto option = word.substr(0, word.find('='));
        return "there is no option " + option + suggest(option, visible_options(command));
    }

    std::vector<std::string> commands;
    for (const auto* each : command.get_subcommands([](const CLI::App*) { return true; }))
        commands.push_back(each->get_name());
    if (commands.empty()) return "the argument " + word + " was not expected";
    return "there is no command " + word + suggest(word, commands);
}

// Returns the words that the parser of `program` could not place. They explain a failure better than the error of
// CLI11, which calls a mistyped command a missing one.
[[nodiscard]] inline std::vector<std::string> unknown_words(const CLI::App& program) {
    auto words = program.remaining(true);
    std::erase(words, "--");
    return words;
}

// Parses the command line. Returns nothing if the program shall go on. Otherwise it has printed the help, the version
// or the error, and returns the exit status: 0, or 2 after an error.
[[nodiscard]] inline std::optional<int> parse_command_line(CLI::App& program, int argc, char** argv) {
    try {
        program.parse(argc, argv);
        return std::nullopt;
    } catch (const CLI::Success& request) {
        return program.exit(request);
    } catch (const CLI::ParseError& error) {
        const auto unknown = unknown_words(program);
        const std::string text = unknown.empty() ? error.what() : explain_unknown_word(program, unknown.front());
        fmt::print(stderr, "{}: {}\nRun with --help for more information.\n", program.get_name(), text);
        return 2;
    }
}

}  // namespace lvs
