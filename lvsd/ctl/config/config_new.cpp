// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/ctl/config/config_new.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <net/if.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <sstream>

#include <boost/json/serialize.hpp>
#include "lvsd/ctl/lvsd_program.hpp"
#include "lvsd/ctl/outcome.hpp"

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
    return report_failure(fmt::format("{}: {}", what, std::strerror(errno)));
}

// On a terminal a wrong answer is asked for again. A pipe has no second answer.
bool ask_all(Answers& answers) {
    for (int number = 1; number <= kQuestions; ++number) {
        std::string answer;
        if (!ask(question(answers, number), usual_answer(answers, number), answer)) {
            fmt::print(stderr, "\n");
            report_failure(fmt::format("the answer to question {} is missing, nothing was written", number));
            return false;
        }
        const auto wrong = take_answer(answers, number, answer);
        if (wrong.empty()) continue;
        if (::isatty(STDIN_FILENO) == 0) {
            report_failure(wrong);
            return false;
        }
        fmt::print(stderr, "lvsctl: {}\n", wrong);
        --number;
    }
    return true;
}

// Writes a file that does not exist yet. After a failure, it does not exist.
int create_file(const std::string& path, const std::string& text, mode_t mode) {
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0) return fail_with("create " + path);
    const bool is_written =
        ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) && ::fsync(fd) == 0;
    const int result = is_written ? kDone : fail_with("write " + path);
    ::close(fd);
    if (!is_written) ::unlink(path.c_str());
    return result;
}

int create_key(const std::string& path) {
    std::array<std::uint8_t, 32> secret{};
    if (::getentropy(secret.data(), secret.size()) != 0) return fail_with("get random numbers for " + path);
    std::string text;
    for (const auto byte : secret)
        text += fmt::format("{:02x}", byte);
    return create_file(path, text + '\n', 0600);
}

// Writes a new temporary file, checks it with lvsd, and then moves it to `path`. Never writes into an existing file.
int write_checked(const std::string& path, const std::string& text, bool replaces) {
    const auto fresh = fmt::format("{}.new.{}", path, ::getpid());
    int result = create_file(fresh, text, 0644);
    if (result != kDone) return result;
    const auto checked = run_lvsd({"--check", "--lenient", "--config", fresh});
    if (!checked.err.empty()) fmt::print(stderr, "{}\n", checked.err);
    if (checked.status != 0) result = report_failure("lvsd does not accept these answers, nothing was written");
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
        "The key of the directors is written to cluster.key beside FILE, unless that exists.\n"
        "The answers can also come from a pipe, one a line. An existing file is replaced only after a sixth answer, "
        "yes.\nExit status: 0 written, 1 nothing was written, 2 wrong usage. This works without a running lvsd.");
}

int ConfigNew::run(const Context& context) {
    const bool exists = ::access(file_.c_str(), F_OK) == 0;
    if (exists) fmt::print(stderr, "{} exists. You are asked before it is replaced.\n", file_);
    Answers answers;
    answers.interface = first_interface();
    if (!ask_all(answers)) return kFailed;
    std::string answer;
    if (exists && (!ask(fmt::format("Replace {} (yes or no)?", file_), "no", answer) || answer != "yes"))
        return report_failure(file_ + " is as it was");
    std::error_code ignored;  // lvsd refuses a path that is not absolute
    const auto key =
        std::filesystem::absolute(file_, ignored).replace_filename("cluster.key").lexically_normal().string();
    const bool has_key = ::access(key.c_str(), F_OK) == 0;
    if (!has_key && create_key(key) != kDone) return kFailed;
    const auto text = first_config(answers, key);
    std::ostringstream former;
    former << std::ifstream(file_).rdbuf();
    if (write_checked(file_, text, exists) != kDone) {
        if (!has_key) ::unlink(key.c_str());
        return kFailed;
    }
    report_changed(!has_key || former.str() != text);
    if (context.json)
        return report_json(boost::json::serialize(boost::json::object{
            {"file", state::to_utf8(file_)}, {"key_file", state::to_utf8(key)}, {"new_key", !has_key}}));
    fmt::print("{}: written; lvsd accepts it\n", file_);
    fmt::print("{}: {}; both directors need the same key, so copy this file from one to the other\n", key,
               has_key ? "exists" : "written");
    return kDone;
}

}  // namespace lvs::ctl
