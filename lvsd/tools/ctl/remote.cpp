// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/remote.hpp"

#include <fmt/core.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <vector>

#include "lvsd/base/io/exec_words.hpp"
#include "lvsd/tools/ctl/draft.hpp"
#include "lvsd/tools/ctl/lvsd_program.hpp"
#include "lvsd/tools/ctl/outcome.hpp"

namespace lvs::ctl {
namespace {

constexpr int kSshFailed = 255, kCommandMissing = 127;

std::string for_remote_shell(std::string_view word) {
    std::string out = "'";
    for (const char c : word)
        out += c == '\'' ? std::string(R"('\'')") : std::string(1, c);
    return out + "'";
}

// An IPv6 address has a port only after brackets.
std::vector<std::string> ssh_words(std::string host, bool has_terminal) {
    std::vector<std::string> out{"ssh", "-x", "-o", "LogLevel=ERROR", has_terminal ? "-t" : "-T"};
    const auto colon = host.rfind(':');
    if (colon != std::string::npos && (colon == host.find(':') || host[colon - 1] == ']')) {
        out.insert(out.end(), {"-p", host.substr(colon + 1)});
        host.erase(colon);
    }
    std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
    out.insert(out.end(), {"--", host});
    return out;
}

std::string own_user() {
    const auto* entry = ::getpwuid(::getuid());
    return entry != nullptr ? entry->pw_name : fmt::format("uid {}", ::getuid());
}

}  // namespace

std::string person_of_session() {
    for (const char* variable : {"SUDO_USER", "DOAS_USER"})
        if (const char* name = std::getenv(variable)) return name;
    const char* login = ::isatty(STDIN_FILENO) == 1 ? ::getlogin() : nullptr;
    return login != nullptr ? login : "";
}

int run_over_ssh(const std::string& host, std::span<char*> words, const Context& context) {
    const bool has_terminal =
        context.draft.empty() && !context.json && ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;

    const auto& person = context.source.person;
    auto line = fmt::format("lvsctl {}={}", kSshOption, for_remote_shell(person.empty() ? own_user() : person));
    for (const char* word : words)
        line += ' ' + for_remote_shell(word);
    auto ssh = ssh_words(host, has_terminal);
    ssh.push_back(line);

    // Without a draft the input is empty, so that ssh leaves the input of a shell's loop alone.
    const auto input = memory_file(context.draft.empty() ? "" : encode_draft(context.draft));
    const auto child = input ? ::fork() : -1;
    if (child < 0) return report_failure(fmt::format("cannot run ssh: {}", std::strerror(errno)));
    if (child == 0) {
        ::prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (!has_terminal) ::dup2(input.get(), STDIN_FILENO);
        ::execvp("ssh", exec_words(ssh).data());
        fmt::print(stderr, "lvsctl: cannot run ssh: {}\n", std::strerror(errno));
        ::_exit(kSshFailed);
    }

    int ended = 0;
    while (::waitpid(child, &ended, 0) < 0 && errno == EINTR) {
    }
    const int status = WIFEXITED(ended) ? WEXITSTATUS(ended) : kSshFailed;
    if (status == kSshFailed) return report_failure(fmt::format("the SSH connection to {} has failed", host));
    if (status == kCommandMissing) return report_failure(fmt::format("{} has no lvsctl in its PATH", host));
    return status;
}

}  // namespace lvs::ctl
