// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/processes.hpp"

#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <filesystem>
#include <fstream>

#include "lvsd/base/io/runtime.hpp"

namespace lvs {
namespace {

constexpr std::size_t kLongestName = 15;  // the kernel cuts the name of a process

std::optional<std::string> beginning_of(const std::string& path, std::size_t max) {
    const Fd file = open_without_waiting(path);
    return file ? std::optional(lvs::beginning_of(file, max)) : std::nullopt;
}

std::string first_argument(const std::string& folder) {
    const auto line = beginning_of(folder + "/cmdline", 4096).value_or("");
    return line.substr(0, line.find('\0'));
}

// Name and state of a process: "PID (NAME) STATE ...", where NAME may hold anything.
bool is_running(const std::string& folder, std::string_view name) {
    const auto stat = beginning_of(folder + "/stat", 512);
    if (!stat) return false;
    const auto open = stat->find('(');
    const auto close = stat->rfind(')');
    if (open == std::string::npos || close == std::string::npos || close + 2 >= stat->size()) return false;
    const char state = (*stat)[close + 2];
    if (state == 'Z' || state == 'X') return false;
    return name.empty() || std::string_view(*stat).substr(open + 1, close - open - 1) == name;
}

// A name that the kernel cuts is looked for in the command line.
bool is_called(const std::string& folder, const std::string& name) {
    if (name.size() <= kLongestName) return is_running(folder, name);
    if (!is_running(folder, name.substr(0, kLongestName))) return false;
    const auto first = first_argument(folder);
    return first.substr(first.rfind('/') + 1) == name;
}

// A program file, by the path in the configuration and by the path without symbolic links.
struct ProgramFile {
    std::filesystem::path given, real;
};

// Decides by what every user may read. A program can rewrite its command line, as nginx does, or change its name.
// During execve() the name changes first, and the command line is empty for a moment. So the name is read first.
bool seems_to_run(const std::string& folder, const ProgramFile& program) {
    const auto is_named_as = [&](const std::filesystem::path& path) {
        return is_running(folder, path.filename().string().substr(0, kLongestName));
    };
    const bool has_its_name = is_named_as(program.given) || is_named_as(program.real);

    const std::filesystem::path first = first_argument(folder);
    if (first == program.given || first == program.real) return is_running(folder, "");
    if (!has_its_name || first.empty()) return false;

    const bool names_a_file = first.is_absolute() && (first.filename() == program.given.filename() ||
                                                      first.filename() == program.real.filename());
    std::error_code ignored;
    return !names_a_file || std::filesystem::equivalent(first, program.real, ignored);
}

// Without CAP_SYS_PTRACE the kernel names the program only of a process with our user and no more capabilities. It
// appends " (deleted)" when the file was removed or replaced, as by a package upgrade.
bool runs_program(const std::string& folder, const ProgramFile& program) {
    std::error_code error;
    const auto target = std::filesystem::read_symlink(folder + "/exe", error).string();
    if (error == std::errc::permission_denied || error == std::errc::operation_not_permitted)
        return seems_to_run(folder, program);
    const auto path = program.real.string();
    return (target == path || target == path + " (deleted)") && is_running(folder, "");
}

// The value of a mount option of /proc; empty if it is not set.
std::string proc_option(const std::string& name) {
    std::ifstream mounts("/proc/self/mounts");
    std::string options;
    for (std::string line; std::getline(mounts, line);)
        if (const auto at = line.find(" /proc proc "); at != std::string::npos) options = line.substr(at);
    const auto at = options.find("," + name + "=");
    if (at == std::string::npos) return {};
    const auto value = options.substr(at + name.size() + 2);
    return value.substr(0, value.find_first_of(", "));
}

// With `hidepid`, only the group in the option `gid` sees all processes. This thread has that group for its file
// accesses while the object lives. The change needs CAP_SETGID.
class ProcGroup {
public:
    ProcGroup() {
        const auto group = proc_option("hidepid").empty() ? std::nullopt : parse_number(proc_option("gid"));
        if (group) set(static_cast<gid_t>(*group));
    }
    ~ProcGroup() { set(::getegid()); }
    ProcGroup(const ProcGroup&) = delete;
    ProcGroup& operator=(const ProcGroup&) = delete;

private:
    // The kernel switches core dumps off when a group changes.
    static void set(gid_t group) {
        const int dumps = ::prctl(PR_GET_DUMPABLE);
        (void)::setfsgid(group);
        (void)::prctl(PR_SET_DUMPABLE, dumps);
    }
};

}  // namespace

int find_process(const std::string& name) {
    const bool is_path = name.find('/') != std::string::npos;
    std::error_code error;
    ProgramFile program{name, is_path ? std::filesystem::weakly_canonical(name, error) : ""};
    if (error) program.real = name;

    const ProcGroup group;
    for (const auto& entry : std::filesystem::directory_iterator("/proc", error)) {
        const auto pid = parse_number(entry.path().filename().string());
        if (!pid) continue;
        const auto folder = entry.path().string();
        if (is_path ? runs_program(folder, program) : is_called(folder, name)) return static_cast<int>(*pid);
    }
    return 0;
}

bool processes_are_hidden() {
    const ProcGroup group;
    return !beginning_of("/proc/1/stat", 1);
}

}  // namespace lvs
