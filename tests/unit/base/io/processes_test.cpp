// SPDX-License-Identifier: GPL-2.0-or-later
//
// The search for a tracker's process.
#include <gtest/gtest.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <thread>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/processes.hpp"
#include "tests/unit/patience.hpp"

namespace lvs {
namespace {

TEST(FindProcess, FindsAProgramWhoseFileWasReplaced) {
    const auto folder = std::filesystem::canonical(std::filesystem::temp_directory_path());
    const std::string program = folder / ("lvsd-sleeper." + std::to_string(::getpid()));
    std::filesystem::copy_file("/bin/sleep", program);
    std::string name = "sleep", seconds = "600";
    const std::array<char*, 3> words{name.data(), seconds.data(), nullptr};
    pid_t child = 0;
    ASSERT_EQ(::posix_spawn(&child, program.c_str(), nullptr, nullptr, words.data(), environ), 0);
    for (const auto end = monotonic_now() + kPatience; find_process(program) == 0 && monotonic_now() < end;)
        std::this_thread::yield();
    std::filesystem::remove(program);
    EXPECT_EQ(find_process(program), child);
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    EXPECT_EQ(find_process(program), 0);
}

}  // namespace
}  // namespace lvs
