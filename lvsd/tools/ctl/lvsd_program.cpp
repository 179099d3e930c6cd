// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/lvsd_program.hpp"

#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "lvsd/tools/ctl/command.hpp"

namespace lvs::ctl {
namespace {

// Reads a file from its beginning, and closes it.
std::string take_text(int fd) {
    std::string text;
    std::array<char, 65536> chunk{};
    for (;;) {
        const auto got = ::pread(fd, chunk.data(), chunk.size(), static_cast<off_t>(text.size()));
        if (got <= 0) break;
        text.append(chunk.data(), static_cast<std::size_t>(got));
    }
    ::close(fd);
    return text;
}

LvsdOutput run_and_wait(const std::string& program, std::vector<std::string> arguments) {
    const int out = ::memfd_create("out", MFD_CLOEXEC), err = ::memfd_create("err", MFD_CLOEXEC);
    const auto child = out < 0 || err < 0 ? -1 : ::fork();
    if (child == 0) {
        ::dup2(out, STDOUT_FILENO);
        ::dup2(err, STDERR_FILENO);
        ::_exit(become(program, std::move(arguments)));
    }

    int status = 0;
    while (child > 0 && ::waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }

    LvsdOutput result{child > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : -1, take_text(out), take_text(err)};
    if (result.err.ends_with('\n')) result.err.pop_back();
    return result;
}

}  // namespace

std::string find_program(const std::string& name) {
    std::error_code error;
    const auto self = std::filesystem::read_symlink("/proc/self/exe", error);
    for (const auto& place : {self.parent_path() / name, self.parent_path().parent_path() / "sbin" / name})
        if (!error && ::access(place.c_str(), X_OK) == 0) return place;
    return name;
}

int become(const std::string& program, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), program);
    std::vector<char*> argv;
    for (auto& argument : arguments)
        argv.push_back(argument.data());
    argv.push_back(nullptr);

    ::execvp(argv.front(), argv.data());
    fmt::print(stderr, "lvsctl: cannot run {}: {}\n", arguments.front(), std::strerror(errno));
    return kFailed;
}

LvsdOutput run_lvsd(std::vector<std::string> arguments) {
    return run_and_wait(find_program("lvsd"), std::move(arguments));
}

LvsdOutput run_tool(const std::string& name, std::vector<std::string> arguments) {
    return run_and_wait(name, std::move(arguments));
}

Fd memory_file(const std::string& text) {
    Fd file(::memfd_create("text", 0));
    if (::pwrite(file.get(), text.data(), text.size(), 0) != static_cast<ssize_t>(text.size())) return Fd();
    return file;
}

LvsdOutput run_helper(const std::string& name, std::vector<std::string> arguments) {
    std::error_code error;
    const std::string beside = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename(name);
    const bool is_build_tree = !error && ::access(beside.c_str(), X_OK) == 0;
    return run_and_wait(is_build_tree ? beside : LVSD_LIBEXECDIR "/" + name, std::move(arguments));
}

}  // namespace lvs::ctl
