// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/terminal.hpp"

#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>

namespace lvs::ctl {
namespace {

bool is_terminal() {
    return ::isatty(STDOUT_FILENO) == 1;
}

bool is_set(const char* variable) {
    const char* value = std::getenv(variable);
    return value != nullptr && *value != '\0';
}

// All zero: the size is not known.
winsize size_of_terminal() {
    winsize size{};
    return ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size : winsize{};
}

bool fits_on_screen(const std::string& text) {
    const auto rows = size_of_terminal().ws_row;
    return rows == 0 || std::ranges::count(text, '\n') < rows;
}

// PAGER is a shell command. Empty or "cat" means that there is no pager.
std::string pager() {
    const char* value = std::getenv("PAGER");
    if (value == nullptr) return "less";
    return value == std::string_view("cat") ? "" : value;
}

struct PipeCloser {
    void operator()(std::FILE* pipe) const { ::pclose(pipe); }
};

// Shows the text in the pager. Returns false if the pager does not exist; the caller then prints the text itself.
// Leaving the pager before the end of the text is no error.
bool page(const std::string& command, const std::string& text) {
    ::setenv("LESS", "FRX", 0);  // quit if one screen, colours as they are, no clearing
    std::signal(SIGPIPE, SIG_IGN);
    std::unique_ptr<std::FILE, PipeCloser> pipe(::popen(command.c_str(), "w"));
    if (!pipe) return false;
    std::fwrite(text.data(), 1, text.size(), pipe.get());

    constexpr int kNotFound = 127;  // the shell's exit status
    const int status = ::pclose(pipe.release());
    return !(WIFEXITED(status) && WEXITSTATUS(status) == kNotFound);
}

}  // namespace

View view_of_terminal(std::size_t other_width) {
    const char* terminal = std::getenv("TERM");
    const bool dumb = terminal != nullptr && std::string_view(terminal) == "dumb";
    const auto now =
        std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::system_clock::now().time_since_epoch());
    const std::size_t columns = size_of_terminal().ws_col;
    return {is_terminal() && !dumb && !is_set("NO_COLOR"), status::WallTime(now), columns == 0 ? other_width : columns};
}

int print(const std::string& text) {
    const bool written = std::fwrite(text.data(), 1, text.size(), stdout) == text.size();
    if (written && std::fflush(stdout) == 0) return 0;
    std::perror("lvsctl: standard output");
    return 1;
}

int print_paged(const std::string& text, bool use_pager) {
    if (use_pager && is_terminal() && !fits_on_screen(text))
        if (const auto command = pager(); !command.empty() && page(command, text)) return 0;
    return print(text);
}

}  // namespace lvs::ctl
