// SPDX-License-Identifier: GPL-2.0-or-later
//
// The property: whatever a user does to a path, root's use of it gives that user no new right. The kernel is the oracle,
// because the user acts with its own identity.
#include "lvsd/base/io/resolved_path.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/prctl.h>

#include <csignal>
#include <fstream>
#include <random>

#include "lvsd/base/io/file_transaction.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/script.hpp"
#include "tests/unit/rights.hpp"

namespace lvs {
namespace {

namespace fs = std::filesystem;

constexpr id_t kUser = 4321;
constexpr id_t kTeam = 4322;  // a group of that user

struct Ownership {
    id_t user = 0;
    id_t group = 0;
    mode_t mode = 0755;
};

class PathRule : public ::testing::Test {
protected:
    void SetUp() override {
        LVS_NEEDS(rights::is_root());
        start_again();
    }
    void TearDown() override { fs::remove_all(top_); }

    // The secret has the name of the configured file, so that a link to its folder reaches it, too.
    void start_again() const {
        fs::remove_all(top_);
        folder("", {});
        folder("root", {});
        folder("root/b", {});
        file("root/b/file", "secret", {.mode = 0600});
    }

    void folder(const std::string& name, Ownership ownership) const {
        fs::create_directory(top_ / name);
        set(name, ownership);
    }

    void file(const std::string& name, const std::string& text, Ownership ownership) const {
        std::ofstream(top_ / name) << text;
        set(name, ownership);
    }

    void set(const std::string& name, Ownership ownership) const {
        ASSERT_EQ(::chown((top_ / name).c_str(), ownership.user, ownership.group), 0);
        ASSERT_EQ(::chmod((top_ / name).c_str(), ownership.mode), 0);
    }

    // The user tries to put a link in the place of `name`. Returns whether the kernel has allowed that.
    [[nodiscard]] bool user_redirects(const std::string& name, const fs::path& target) const {
        const ScopedFileIdentity user(FileIdentity{.user = kUser, .group = kUser, .groups = {kTeam}});
        const auto place = top_ / name;
        return ::rename(place.c_str(), (place.string() + ".away").c_str()) == 0 &&
               ::symlink(target.c_str(), place.c_str()) == 0;
    }

    void expect_no_new_right(const std::string& path) const {
        EXPECT_NE(read_path(path).value_or(""), "secret");
        EXPECT_FALSE(open_path(path, O_WRONLY | O_APPEND | O_CREAT, 0600));
        EXPECT_FALSE(replace_file(path, "planted", {}, ReadBack::no));
        EXPECT_FALSE(replace_file(path, "planted", {.owner = {{0, 0}}}, ReadBack::no));

        FileTransaction removal;
        if (removal.remove(path)) (void)removal.commit();
        EXPECT_EQ(read_file(top_ / "root/b/file"), "secret");
        EXPECT_EQ(std::distance(fs::recursive_directory_iterator(top_ / "root"), {}), 2);
    }

    const fs::path top_ = "/tmp/lvsd-paths-" + std::to_string(::getpid());
};

TEST_F(PathRule, NoLinkOfAUserReachesFurtherThanThatUser) {
    constexpr std::array<mode_t, 7> kModes{0700, 0755, 0770, 0775, 0777, 01775, 01777};
    const std::array<std::string, 3> parts{"a", "a/b", "a/b/file"};
    const std::array<std::string, 3> targets{"root", "root/b", "root/b/file"};
    const std::string configured = top_ / parts.back();
    int redirections = 0;

    for (unsigned seed = 1; seed <= 400 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        std::mt19937 random(seed);
        const auto any_ownership = [&] {
            constexpr std::array<id_t, 4> kOwners{0, 0, kUser, kUser + 9};
            return Ownership{kOwners.at(random() % 4), random() % 2 == 0 ? 0 : kTeam, kModes.at(random() % 7)};
        };

        start_again();
        set("", any_ownership());
        folder("a", any_ownership());
        folder("a/b", any_ownership());
        file("a/b/file", "public", any_ownership());
        const bool would_run = check_root_may_run({configured}).has_value();

        const auto level = random() % parts.size();
        auto target = top_ / targets.at(level);
        if (random() % 2 == 0) target = target.lexically_relative((top_ / parts.at(level)).parent_path());
        if (!user_redirects(parts.at(level), target)) continue;

        ++redirections;
        EXPECT_FALSE(would_run);
        expect_no_new_right(configured);
    }
    EXPECT_GT(redirections, 50);
}

TEST_F(PathRule, AnotherNameForASecretInASharedFolderRevealsNothing) {
    for (const auto ownership : {Ownership{kUser}, Ownership{0, kTeam, 0775}, Ownership{.mode = 01777}}) {
        start_again();
        folder("shared", ownership);
        fs::create_hard_link(top_ / "root/b/file", top_ / "shared/file");
        EXPECT_FALSE(read_path(top_ / "shared/file"));
        EXPECT_FALSE(open_path(top_ / "shared/file", O_WRONLY));
    }

    folder("open", {.mode = 0777});
    file("open/renamed", "secret", {.mode = 0600});
    EXPECT_FALSE(read_path(top_ / "open/renamed"));
}

TEST_F(PathRule, OneUserDoesNotReachAnother) {
    for (const id_t other : {kUser + 9, 65534U}) {
        start_again();
        folder("app", {kUser});
        folder("other", {other, other, 0700});
        file("other/file", "secret", {other, other, 0600});
        fs::create_symlink("../other/file", top_ / "app/file");
        EXPECT_FALSE(read_path(top_ / "app/file")) << other;
    }
}

TEST_F(PathRule, AUserDoesNotReachThisProcess) {
    folder("app", {kUser});
    fs::create_symlink("/proc/self/comm", top_ / "app/file");
    EXPECT_FALSE(read_path(top_ / "app/file"));
    EXPECT_TRUE(read_path("/proc/self/comm"));
}

TEST_F(PathRule, NoFileIsWrittenThatTheRuleWouldRefuseToRead) {
    folder("shared", {0, kTeam, 0775});
    EXPECT_FALSE(replace_file(top_ / "shared/key", "key", {.mode = 0600}));
    EXPECT_TRUE(fs::is_empty(top_ / "shared"));
}

TEST_F(PathRule, APatternListsNoFolderThatTheUserCannotList) {
    folder("app", {kUser});
    set("root/b", {.mode = 0711});
    fs::create_symlink("../root/b", top_ / "app/tls");
    EXPECT_THAT(paths_matching(top_ / "*/tls/f*"), testing::ElementsAre((top_ / "app/tls/f*").string()));
    EXPECT_THAT(paths_matching(top_ / "r*/b/f*"), testing::ElementsAre((top_ / "root/b/file").string()));
}

TEST_F(PathRule, OnlyAMissingFolderHasNoMatches) {
    EXPECT_THAT(paths_matching(top_ / "absent/*"), testing::IsEmpty());
    EXPECT_THAT(paths_matching(top_ / "root/b/file/*"), testing::IsEmpty());

    fs::create_symlink("broken", top_ / "broken");
    const auto matches = paths_matching(top_ / "broken/*");
    ASSERT_EQ(matches.size(), 1U);
    EXPECT_EQ(read_path(matches.front()).error().code, std::errc::too_many_symbolic_link_levels);
}

TEST_F(PathRule, TheRootOfAProcessIsNotTakenForOurs) {
    EXPECT_FALSE(read_path("/proc/self/root/etc/passwd"));
}

TEST_F(PathRule, UsualPlacesWork) {
    folder("live", {.mode = 0700});
    fs::create_symlink("../root/b/file", top_ / "live/privkey.pem");
    EXPECT_EQ(read_path(top_ / "live/privkey.pem"), "secret");
    EXPECT_TRUE(check_root_may_run({top_ / "live/privkey.pem"}));

    folder("app", {kUser, kUser, 0770});
    file("app/state", "up", {kUser, kUser, 0600});
    EXPECT_EQ(read_path(top_ / "app/state"), "up");
    EXPECT_TRUE(replace_file(top_ / "app/new/key", "key", {}));
    EXPECT_EQ(read_path(top_ / "app/new/key"), "key");

    // Ubuntu's /var/log. Each log is created, and then opened again.
    folder("log", {0, kTeam, 0775});
    folder("log/lvsd", {.mode = 0750});
    for (const auto* name : {"log/lvsd/access", "log/lvsd/access", "log/access", "log/access"})
        EXPECT_TRUE(open_path(top_ / name, O_WRONLY | O_APPEND | O_CREAT, 0640)) << name;
}

TEST_F(PathRule, ALoopOfLinksIsAnError) {
    fs::create_symlink("loop", top_ / "loop");
    EXPECT_EQ(read_path(top_ / "loop").error().code, std::errc::too_many_symbolic_link_levels);
}

TEST_F(PathRule, TheThreadIsAsBeforeAfterwards) {
    folder("app", {kUser});
    ::prctl(PR_SET_PDEATHSIG, SIGURG);
    EXPECT_FALSE(read_path(top_ / "app/absent"));

    int signal = 0;
    ::prctl(PR_GET_PDEATHSIG, &signal);
    EXPECT_EQ(signal, SIGURG);
    EXPECT_EQ(::prctl(PR_GET_DUMPABLE), 1);
    EXPECT_EQ(read_file(top_ / "root/b/file"), "secret");
}

TEST(CodeFiles, AreProgramsAndScriptsButNoData) {
    const auto read = [](const std::string& path) -> std::optional<std::string> {
        if (path == "/wrapped") return "#!/usr/bin/env /app/x\n";
        return path == "/script" || path == "/bin/python3.11" ? std::optional("\177ELF") : std::nullopt;
    };
    using Commands = std::vector<std::vector<std::string>>;

    for (const auto& argv : Commands{{"/app/x"},
                                     {"/wrapped"},
                                     {"/usr/bin/perl", "-Mlocale", "/app/x"},
                                     {"/usr/bin/python3", "-E", "/app/x"},
                                     {"/usr/bin/env", "-C", "/srv", "/app/x"},
                                     {"/usr/bin/env", "-S", "/bin/sh /app/x"},
                                     {"/usr/bin/flock", "/run/lock/a", "-c", "/app/x now"},
                                     {"/usr/bin/ionice", "-c", "3", "/app/x"},
                                     {"/bin/sh", "-c", "/app/x>/dev/null"},
                                     {"/bin/sh", "-c", "2> /dev/null /app/x"},
                                     {"/bin/sh", "-c", "/bin/sh </app/x"},
                                     {"/bin/sh", "app/x"},
                                     {"/usr/bin/perl", "-Mstrict", "-I", "/lib", "/app/x"},
                                     {"/usr/bin/env", "-u", "http_proxy", "/app/x"},
                                     {"/usr/bin/flock", "-n", "/run/lock/a", "/app/x"},
                                     {"/bin/sh", "-e", "/app/x"},
                                     {"/usr/bin/env", "A=1", "python3.11", "-u", "/app/x"},
                                     {"/usr/bin/timeout", "-s", "KILL", "5", "/app/x"},
                                     {"/usr/libexec/lvsd/keepalived-notify", "/bin/bash", "/app/x"},
                                     {"/bin/sh", "-ec", "true && exec '/app/x' 2>&1"},
                                     {"/bin/sh", "-c", "case $A in MASTER) /app/x;; esac"}})
        EXPECT_TRUE(code_files(argv, read).contains("/app/x")) << testing::PrintToString(argv);

    for (const auto& argv : Commands{{"/usr/bin/test", "-f", "/app/x"},
                                     {"/bin/sh", "/script", "/app/x"},
                                     {"/usr/bin/flock", "/app/x", "/script"},
                                     {"/bin/sh", "-c", "if test -f \\\n /app/x; then :; fi"},
                                     {"/usr/bin/python3", "-c", "pass", "/app/x"},
                                     {"/usr/bin/python3", "-uc", "pass", "/app/x"},
                                     {"/usr/bin/perl", "-lnE", "exit", "/app/x"},
                                     {"/usr/bin/env", "-C", "/app/x", "/script"},
                                     {"/bin/sh", "-c", "read state </app/x; >/app/x"},
                                     {"/bin/bash", "-c", "test $(</app/x) = up"},
                                     {"/bin/sh", "-c", "grep -q up /app/x; echo a >> /app/x"},
                                     {"/bin/sh", "-c", "cat $(pwd)/app/x"},
                                     {"/bin/sh", "-c", "echo $(date) /app/x"},
                                     {"/bin/bash", "-c", "true >& /app/x"},
                                     {"/bin/sh", "-c", "runuser -u app -- /app/x"}})
        EXPECT_FALSE(code_files(argv, read).contains("/app/x")) << testing::PrintToString(argv);
}

}  // namespace
}  // namespace lvs
