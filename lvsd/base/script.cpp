// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/script.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <span>
#include <string_view>

#include "lvsd/base/base.hpp"
#include "lvsd/base/text.hpp"

namespace lvs {
namespace {

constexpr std::size_t kMaxScripts = 64, kMaxScriptFaults = 16;
constexpr std::size_t kMaxInterpreterLine = 256;  // bytes, as in execve(2)
constexpr std::string_view kPunctuation = " \t\r\"'`;|&<>(){},=";

bool is_listed(std::string_view word, std::string_view list) {
    return std::ranges::count(split_words(list), word) != 0;
}

std::string_view last_name(std::string_view path) {
    return path.substr(path.rfind('/') + 1);  // npos + 1 is 0
}

// Splits a line at || and the `operators` outside quotes, and drops its comment.
std::vector<std::string_view> split_commands(std::string_view line, std::string_view operators) {
    std::vector<std::string_view> out;
    std::size_t from = 0, at = 0;
    for (char quote = 0; at < line.size(); ++at) {
        const char c = line[at];
        if (c == '\\' && quote != '\'') {
            ++at;
        } else if (quote != 0) {
            if (c == quote) quote = 0;
        } else if (c == '"' || c == '\'') {
            quote = c;
        } else if (c == '#' && (at == 0 || line[at - 1] == ' ' || line[at - 1] == '\t')) {
            break;
        } else if (operators.contains(c) || line.substr(at).starts_with("||")) {
            out.push_back(line.substr(from, at - from));
            from = at + 1;
        }
    }
    out.push_back(line.substr(from, at - from));
    return out;
}

// Returns the path of a program. A plain name is searched in the usual folders. Empty: it is missing.
std::string locate_program(std::string_view name, const ReadScript& read) {
    for (const auto* folder : {"", "/usr/local/sbin/", "/usr/local/bin/", "/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"})
        if (auto path = folder + std::string(name); path.starts_with('/') && read(path)) return path;
    return "";
}

std::string program_of(const std::vector<std::string>& argv, const ReadScript& read) {
    return argv.size() > 1 && argv[0] == "/usr/bin/env" ? locate_program(argv[1], read) : argv[0];
}

bool is_shell_command(const std::vector<std::string>& argv) {
    return argv.size() > 2 && is_listed(last_name(argv[0]), "sh bash") && argv[1] == "-c";
}

std::string why_it_cannot_start(std::string_view text, const ReadScript& read) {
    if (text.starts_with("\177ELF")) return "";
    const auto line = text.substr(0, text.find('\n'));
    const auto words = split_words(line.starts_with("#!") ? line.substr(2) : "");
    if (words.empty()) return "it does not begin with #! and an interpreter; make #!/bin/bash its first line";
    if (line.ends_with('\r')) return "its lines end with CR LF; convert it with dos2unix";
    const bool uses_env = last_name(words[0]) == "env" && words.size() > 1 && !words[1].starts_with('-');
    const bool exists =
        uses_env ? !locate_program(words[1], read).empty() : read("/" + std::string(words[0])).has_value();
    return exists ? "" : "its interpreter is missing; install it, or correct this line";
}

// Whether the line ends inside a list of words, such as `run(["systemctl",` in Python.
bool is_open_list(std::string_view line) {
    if (line.contains('#') || (!line.ends_with("\",") && !line.ends_with("',"))) return false;
    const char first = line[line.find_first_not_of(" \t")];
    return first == '"' || first == '\'' || first == '[' || line.contains("([");
}

// Returns the words of a command, without keywords of the shell and without the text of a message.
std::vector<std::string_view> acting_words(std::string_view command) {
    auto words = split_words(command, kPunctuation);
    std::erase_if(words, [](auto word) { return is_listed(word, "then else do local export readonly"); });

    const auto is_message = [](auto word) {
        return is_listed(last_name(word), "echo printf print logger") || word == "log";
    };
    if (!command.contains("xargs") && !command.contains("sudo"))
        words.erase(std::ranges::find_if(words, is_message), words.end());
    return words;
}

// Returns the last name of a path, without the characters that make it a pattern, as in "[k]eepalived".
std::string plain_name(std::string_view word) {
    std::string name(last_name(word));
    std::erase_if(name, [](char c) { return c == '[' || c == ']' || c == '^' || c == '$'; });
    return name;
}

bool means_haproxy(std::string_view word) {
    if (word.contains("/run/haproxy") || word.contains("/lib/haproxy/")) return true;
    if (word.starts_with("/etc/haproxy") || word.starts_with("/var/log/")) return false;
    return is_listed(plain_name(word), "haproxy haproxy.service haproxy.pid haproxy.sock");
}

class ScriptReader {
public:
    explicit ScriptReader(const ReadScript& read) : read_(read) {}

    // `path` is empty for the command itself.
    void read_text(const std::string& path, std::string_view text) {
        std::string line;
        for (std::size_t number = 1; !text.empty(); ++number) {
            const auto end = std::min(text.find('\n'), text.size());
            const auto part = text.substr(0, end);
            line += part;
            text.remove_prefix(std::min(end + 1, text.size()));
            if ((line.ends_with('\\') || is_open_list(part)) && !text.empty()) {
                line.pop_back();
                continue;
            }

            for (const auto command : split_commands(line, ";&"))
                read_command(path, number, command);
            line.clear();
        }
    }

    // Unless `is_run`, the file may also be a log or other data.
    void read_file(const std::string& path, bool is_run) {
        if (seen_.size() >= kMaxScripts || seen_.contains(path)) return;
        const auto text = read_(path);
        if (!text || text->contains('\0')) return;
        if (!is_run && !text->starts_with("#!") && !path.ends_with(".sh") && !path.ends_with(".py")) return;
        seen_.insert(path);
        read_text(path, *text);
    }

    // Reads the command, its script, and the scripts that these name.
    void read_all(const std::vector<std::string>& argv, const std::string& program) {
        read_text("", is_shell_command(argv) ? argv[2] : fmt::format("{}", fmt::join(argv, " ")));
        if (last_name(program) != "keepalived") read_file(program, true);
    }

    std::vector<ScriptFault> faults;
    std::optional<std::string> use_of_haproxy;

private:
    [[nodiscard]] bool means_keepalived(std::string_view word) const {
        if (variables_.contains(word.substr(word.starts_with('$') ? 1 : 0))) return true;
        const auto name = plain_name(word);
        if (name == "keepalived") return !word.contains('/') || word.contains("bin/") || word.contains(".d/");
        return is_listed(name, "keepalive keepalived.service keepalived.pid vrrp.pid PPID") ||
               name.starts_with("keepalived@");
    }

    // Empty: the command only mentions keepalived.
    static std::string_view remedy_for(const std::vector<std::string_view>& words) {
        const auto has = [&words](std::string_view list) {
            return std::ranges::any_of(words, [list](auto word) { return is_listed(last_name(word), list); });
        };

        if (has("lvsd lvsd.service")) return "";
        if (has("restart try-restart"))
            return "restarts keepalived, which has no effect on lvsd; write `lvsctl failover ROUTER`";
        if (has("start reload -HUP -SIGHUP -USR1 -USR2"))
            return "starts or signals keepalived, which has no effect on lvsd; remove it, or use lvsctl";
        if (has("stop --stop --now kill killall pkill killproc os.kill") && !has("-0"))
            return "stops keepalived, which causes no failover under lvsd; write `systemctl --no-block stop lvsd`, or "
                   "without systemd `pkill -x lvsd`";
        if (has("pidof pgrep ps status is-active journalctl -0"))
            return "looks for keepalived, which no longer runs; let it look for lvsd";
        return "";
    }

    void read_command(const std::string& path, std::size_t number, std::string_view command) {
        const auto subject = path.empty() ? std::string("the command") : fmt::format("{}:{}: this line", path, number);
        for (const auto piped : split_commands(command, "|"))
            if (!use_of_haproxy && std::ranges::any_of(acting_words(piped), means_haproxy)) use_of_haproxy = subject;

        const auto words = acting_words(command);
        const bool takes_pattern = command.contains("pkill ") || command.contains("pgrep ");
        const auto is_target = [this, takes_pattern](std::string_view word) {
            const bool is_beginning = word.starts_with("keep") && std::string_view("keepalived").starts_with(word);
            return means_keepalived(word) || (takes_pattern && is_beginning);
        };
        if (std::ranges::any_of(words, is_target)) {
            if (command.contains(std::string(words[0]) + "=")) variables_.emplace(words[0]);
            const auto remedy = remedy_for(words);
            if (!remedy.empty() && faults.size() < kMaxScriptFaults)
                faults.push_back({ScriptFault::Kind::needs_keepalived, fmt::format("{} {}", subject, remedy)});
            if (!remedy.empty()) return;
        }

        const auto folder = path.substr(0, path.rfind('/') + 1);
        for (std::size_t i = 0; i < words.size(); ++i) {
            if (!words[i].contains('/') || means_keepalived(words[i])) continue;
            const bool is_run = i > 0 && is_listed(last_name(words[i - 1]), ". source sh bash");
            if (words[i].starts_with('/') && read_(std::string(words[i])))
                read_file(std::string(words[i]), is_run);
            else if (!folder.empty())  // "$HERE/other.sh"
                read_file(folder + std::string(last_name(words[i])), is_run);
        }
    }

    const ReadScript& read_;
    std::set<std::string> seen_;
    std::set<std::string, std::less<>> variables_;  // their values name keepalived
};

// True for a keyword of sh(1), and for the assignment of a variable.
bool precedes_program(const std::string& word) {
    return is_listed(word, "exec command if then elif else while until do ! {") || word.find('=') < word.find('/');
}

// Splits a command of sh(1) into its words, without quotes and redirections. But a file of input after the program
// counts as an argument, because a shell would run it.
std::vector<std::string> unquoted_words(std::string_view command) {
    std::vector<std::string> words;
    for (const auto quoted : split_commands(command, " \t<>")) {
        const std::string_view before(command.begin(), quoted.begin());
        const std::string_view after(quoted.end(), command.end());
        const bool is_descriptor = after.starts_with('>') && parse_number(quoted);
        const bool is_output = trimmed(before).ends_with('>');
        const bool is_leading_input = trimmed(before).ends_with('<') && std::ranges::all_of(words, precedes_program);
        if (is_descriptor || is_output || is_leading_input) continue;

        std::string word(quoted);
        std::erase_if(word, [](char c) { return c == '"' || c == '\''; });
        if (!word.empty()) words.push_back(std::move(word));
    }
    return words;
}

struct Interpreter {
    std::string_view names;
    std::string_view code_letters;   // after one of these options comes the code itself, or the name of a module
    std::string_view value_letters;  // these options take the rest of their word as a value, as in -Mlocale
    bool is_shell = false;

    // Options can share a word, as in -ec.
    [[nodiscard]] bool announces_code(std::string_view word) const {
        if (!word.starts_with('-') || word.starts_with("--")) return false;
        return word.find_first_of(code_letters) < word.find_first_of(value_letters);
    }
};

constexpr std::array kInterpreters{
    Interpreter{.names = "sh bash dash ksh zsh . source", .code_letters = "c", .value_letters = "", .is_shell = true},
    Interpreter{.names = "python", .code_letters = "cm", .value_letters = "WX"},
    Interpreter{.names = "perl", .code_letters = "eE", .value_letters = "CFIMdimx"},
    Interpreter{.names = "ruby", .code_letters = "e", .value_letters = "CEFIWirx"},
    Interpreter{.names = "php", .code_letters = "r", .value_letters = "cdfz"},
    Interpreter{.names = "node lua", .code_letters = "ep", .value_letters = "l"},
};

class CodeFinder {
public:
    explicit CodeFinder(const ReadScript& read) : read_(read) {}

    void add_command(std::span<const std::string> words) {
        const auto program = std::ranges::find_if_not(words, precedes_program);
        if (program == words.end()) return;
        add_file(path_of(*program));

        const std::span arguments(program + 1, words.end());
        auto name = last_name(*program);
        name = name.substr(0, name.find_first_of("0123456789"));  // python3.11
        if (is_listed(name, kWrappers)) add_wrapped(arguments);
        for (const auto& interpreter : kInterpreters)
            if (is_listed(name, interpreter.names)) add_script(arguments, interpreter);

        // The first path after flock(1) is its lock.
        const auto lock = std::ranges::find_if(arguments, [](const auto& word) { return word.contains('/'); });
        if (name == "flock" && lock != arguments.end()) add_wrapped({lock + 1, arguments.end()});
    }

    std::set<std::string> files;

private:
    static constexpr std::string_view kWrappers =
        "keepalived-notify env timeout nice ionice nohup setsid stdbuf taskset chrt";

    // Programs run in the folder "/". Empty: there is no program with this plain name.
    [[nodiscard]] std::string path_of(const std::string& word) const {
        if (!word.contains('/')) return locate_program(word, read_);
        return word.starts_with('/') ? word : '/' + word;
    }

    // The program is the first argument that names one. But `env -S` and `flock -c` take a command in one word, and
    // `env -C` takes a folder.
    void add_wrapped(std::span<const std::string> arguments) {
        std::string_view previous;
        for (auto word = arguments.begin(); word != arguments.end(); ++word) {
            if (is_listed(previous, "-S -c --command") && word->find_first_of(" <>") != std::string::npos) {
                add_shell_code(*word);
                return;
            }
            if (previous != "-C" && !word->starts_with('-') && !path_of(*word).empty()) {
                add_command({word, arguments.end()});
                return;
            }
            previous = *word;
        }
    }

    // The script is the first file among the arguments, unless an option says that the code itself follows.
    void add_script(std::span<const std::string> arguments, const Interpreter& interpreter) {
        for (auto word = arguments.begin(); word != arguments.end(); ++word) {
            if (!word->starts_with('-') && word->contains('/')) {
                add_file(path_of(*word));
                if (read_(path_of(*word))) return;  // otherwise it may be a folder of libraries
            }

            if (!interpreter.announces_code(*word)) continue;
            if (interpreter.is_shell && word + 1 != arguments.end()) add_shell_code(word[1]);
            return;
        }
    }

    void add_shell_code(std::string code) {
        for (auto at = code.find("\\\n"); at != std::string::npos; at = code.find("\\\n", at))
            code.erase(at, 2);

        for (const auto line : lines_of(code)) {
            int open_parentheses = 0;
            for (const auto command : split_commands(line, ";&|()")) {
                const std::string_view before(line.data(), command.data());
                if (before.ends_with('(')) ++open_parentheses;

                // Arguments follow "$(...)" and a redirection, but a command follows a pattern of `case`.
                if (before.ends_with(')') && open_parentheses > 0)
                    --open_parentheses;
                else if (!before.ends_with(">&") && !before.ends_with(">|"))
                    add_command(unquoted_words(command));
            }
        }
    }

    void add_file(const std::string& path) {
        if (path.empty() || files.contains(path)) return;
        files.insert(path);

        const auto text = read_(path).value_or("");
        if (text.starts_with("#!") && files.size() < kMaxScripts)
            add_command(split_words<std::string>(lines_of(text.substr(0, kMaxInterpreterLine)).front().substr(2)));
    }

    const ReadScript& read_;
};

}  // namespace

std::vector<ScriptFault> script_faults(const std::vector<std::string>& argv, const ReadScript& read) {
    if (argv.empty()) return {};

    ScriptReader reader(read);
    const auto program = program_of(argv, read);
    if (const auto text = read(program)) {
        if (const auto why = why_it_cannot_start(*text, read); !why.empty())
            reader.faults.push_back({ScriptFault::Kind::cannot_start,
                                     fmt::format("{}:1: the script cannot start, because {}", program, why)});
    }

    reader.read_all(argv, program);
    return reader.faults;
}

std::optional<std::string> use_of_haproxy(const std::vector<std::string>& argv, const ReadScript& read) {
    if (argv.empty()) return std::nullopt;

    ScriptReader reader(read);
    reader.read_all(argv, program_of(argv, read));
    return reader.use_of_haproxy;
}

std::vector<std::string> wrapped_programs(const std::vector<std::string>& argv) {
    if (argv.size() > 1 && last_name(argv[0]) == "keepalived-notify" && argv[1].starts_with('/')) return {argv[1]};
    if (!is_shell_command(argv)) return {};
    std::set<std::string> out;
    for (const auto command : split_commands(argv[2], ";&|)\n")) {
        const auto words = split_words(command);
        if (words.empty() || !words[0].starts_with('/') || shell_word(words[0]) != words[0]) continue;
        if (!argv[2].contains(")" + std::string(words[0]))) out.emplace(words[0]);  // not "$(pwd)/name"
    }
    return {out.begin(), out.end()};
}

std::set<std::string> code_files(const std::vector<std::string>& argv, const ReadScript& read) {
    CodeFinder finder(read);
    finder.add_command(argv);
    return finder.files;
}

}  // namespace lvs
