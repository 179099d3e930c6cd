// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/ctl/config_new.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <net/if.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iostream>

#include "lvsd/ctl/lvsd_program.hpp"

namespace lvs::ctl {
namespace {

// The first interface that is not the loopback device.
std::string first_interface() {
    std::string out;
    auto* const list = ::if_nameindex();
    for (const auto* one = list; one != nullptr && one->if_name != nullptr && out.empty(); ++one)
        if (std::string_view(one->if_name) != "lo") out = one->if_name;
    if (list != nullptr) ::if_freenameindex(list);
    return out;
}

bool ask(const std::string& question, const std::string& usual, std::string& answer) {
    fmt::print(stderr, "{}{}\n> ", question, usual.empty() ? "" : fmt::format(" [{}]", usual));
    return static_cast<bool>(std::getline(std::cin, answer));
}

int fail_with(const std::string& what) {
    fmt::print(stderr, "lvsctl: {}: {}\n", what, std::strerror(errno));
    return kFailed;
}

// On a terminal a wrong answer is asked for again. A pipe has no second answer.
bool ask_all(Answers& answers) {
    for (int number = 1; number <= kQuestions; ++number) {
        std::string answer;
        if (!ask(question(answers, number), usual_answer(answers, number), answer)) {
            fmt::print(stderr, "\nlvsctl: the answer to question {} is missing, nothing was written\n", number);
            return false;
        }
        const auto wrong = take_answer(answers, number, answer);
        if (wrong.empty()) continue;
        fmt::print(stderr, "lvsctl: {}\n", wrong);
        if (::isatty(STDIN_FILENO) == 0) return false;
        --number;
    }
    return true;
}

// Writes a new temporary file, checks it with lvsd, and then moves it to `path`. Never writes into an existing file.
int write_checked(const std::string& path, const std::string& text, bool replaces) {
    const auto fresh = fmt::format("{}.new.{}", path, ::getpid());
    const int fd = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0) return fail_with("create " + fresh);
    const bool is_written =
        ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) && ::fsync(fd) == 0;
    ::close(fd);
    int result = is_written ? kDone : fail_with("write " + fresh);
    if (result == kDone && run_lvsd({"--check", "--config", fresh}) != 0) {
        fmt::print(stderr, "lvsctl: lvsd does not accept these answers, nothing was written\n");
        result = kFailed;
    }
    // link() fails if the file appeared meanwhile.
    const auto move = [&] {
        return replaces ? ::rename(fresh.c_str(), path.c_str()) : ::link(fresh.c_str(), path.c_str());
    };
    if (result == kDone && move() != 0) result = fail_with("write " + path);
    ::unlink(fresh.c_str());
    return result;
}

}  // namespace

void ConfigNew::declare(CLI::App& app) {
    app.add_option("FILE", file_, "the file to write")->capture_default_str();
    app.footer(
        "The answers can also come from a pipe, one a line. An existing file is replaced only after a sixth answer, "
        "yes.\nExit status: 0 written, 1 nothing was written, 2 wrong usage. This works without a running lvsd.");
}

int ConfigNew::run(const Context& /*context*/) {
    const bool exists = ::access(file_.c_str(), F_OK) == 0;
    if (exists) fmt::print(stderr, "{} exists. You are asked before it is replaced.\n", file_);
    Answers answers;
    answers.interface = first_interface();
    if (!ask_all(answers)) return kFailed;
    std::string answer;
    if (exists && (!ask(fmt::format("Replace {} (yes or no)?", file_), "no", answer) || answer != "yes")) {
        fmt::print(stderr, "lvsctl: {} is as it was\n", file_);
        return kFailed;
    }
    const int result = write_checked(file_, first_config(answers), exists);
    if (result == kDone) fmt::print("{}: written; lvsd accepts it\n", file_);
    return result;
}

}  // namespace lvs::ctl
