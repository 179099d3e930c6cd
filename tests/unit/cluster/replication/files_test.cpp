// SPDX-License-Identifier: GPL-2.0-or-later
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/cluster/replication/io/bundle_files.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"

namespace lvs::cluster {
namespace {

namespace fs = std::filesystem;

class FilesTest : public ::testing::Test {
protected:
    FilesTest() { fs::create_directories(folder / "conf.d"); }
    ~FilesTest() override { fs::remove_all(folder); }
    void write(const std::string& name, std::string_view text) const {
        ASSERT_TRUE(write_file_atomically(folder / name, text));
    }
    [[nodiscard]] std::string read(const std::string& name) const {
        return read_file(folder / name).value_or("(none)");
    }

    const fs::path folder = fs::temp_directory_path() / ("lvsd-cluster-" + std::to_string(::getpid()));
    const std::string main = folder / "lvsd.toml";
};

TEST_F(FilesTest, ABundleLoadsWithoutItsFilesAndIgnoresThoseOnTheDisk) {
    write("lvsd.toml", "include = [\"conf.d/*.toml\"]\n");
    write("conf.d/a.toml", "global.garp_rate = 7\n");
    const auto bundle = bundle_of(config::load(main, {}).sources, main);
    fs::remove(folder / "conf.d/a.toml");
    write("conf.d/b.toml", "not valid");
    const auto texts = texts_of(bundle, main);
    const auto loaded = config::load(main, {}, "", &texts);
    EXPECT_EQ(loaded.config.value().global.garp_rate, 7U);
    EXPECT_EQ(encode(bundle_of(loaded.sources, main)), encode(bundle));
}

TEST_F(FilesTest, AnInstallKeepsLinksAndCopiesOfEditsAndHidesPasswords) {
    write("real.toml", "known");
    fs::create_symlink("real.toml", main);
    write("conf.d/own.toml", "by hand");
    const Bundle bundle{{{"", "new"}, {"conf.d/more.toml", "more"}, {folder / "password", "secret", true}},
                        {"conf.d/*"}};
    const std::array known{hash_of("known")};
    const auto change = compare_files(bundle, main, known);
    EXPECT_EQ(change.edited, std::vector<std::string>{folder / "conf.d/own.toml"});
    EXPECT_EQ(std::distance(fs::directory_iterator(folder / "conf.d"), {}), 1);
    EXPECT_EQ(install_files(bundle, main, known, folder).value().size(), 1U);
    EXPECT_EQ(read("real.toml") + read("conf.d/more.toml") + read("conf.d/own.toml"), "newmore(none)");
    EXPECT_EQ(read_file(fs::directory_iterator(folder / "replaced")->path()), "by hand");
    EXPECT_EQ(fs::status(folder / "password").permissions(), fs::perms::owner_read | fs::perms::owner_write);
    EXPECT_FALSE(compare_files(bundle, main, known).differs);
}

TEST_F(FilesTest, ARestrictedFileStaysRestrictedOnAnotherDirector) {
    const auto mode = [this](const char* name) { return static_cast<int>(fs::status(folder / name).permissions()); };
    write("lvsd.toml", "include = [\"conf.d/*.toml\"]\n");
    write("conf.d/a.toml", "# secret\n");
    fs::permissions(folder / "conf.d", fs::perms::owner_all);
    fs::permissions(main, fs::perms::owner_read);
    const auto sources = config::load(main, {}).sources;
    const auto restricted = restricted_texts(sources);
    fs::remove_all(folder / "conf.d");
    write("lvsd.toml", "everybody can read this");
    EXPECT_TRUE(compare_files(bundle_of(sources, main), main, {}).differs);
    ASSERT_TRUE(install_files(bundle_of(sources, main), main, {}, folder, restricted));
    EXPECT_EQ((std::array{mode("lvsd.toml"), mode("conf.d"), mode("conf.d/a.toml")}), (std::array{0600, 0700, 0600}));
}

TEST_F(FilesTest, IfOneFileCannotBeWrittenNoneChanges) {
    write("lvsd.toml", "old");
    write("plain", "no directory");
    const Bundle bundle{{{"", "new"}, {"plain/x.toml", "x"}}, {}};
    const std::array known{hash_of("old")};
    EXPECT_NE(compare_files(bundle, main, known).error.find("plain/x.toml"), std::string::npos);
    EXPECT_FALSE(install_files(bundle, main, known, folder));
    EXPECT_EQ(read("lvsd.toml"), "old");
}

TEST_F(FilesTest, AFileThatCannotBeCopiedIsNotRemoved) {
    write("conf.d/local", "by hand");
    fs::permissions(folder / "conf.d", fs::perms::all);
    fs::permissions(folder / "conf.d/local", fs::perms::none);

    EXPECT_FALSE(install_files({{{"", "new"}}, {"conf.d/*"}}, main, {}, folder));
    EXPECT_TRUE(fs::exists(folder / "conf.d/local"));
}

TEST_F(FilesTest, TheStoreHasOnlyItsOwnBlobsAndWritesADamagedOneAgain) {
    Store store{monotonic_now(), {}, {{{.id = 1}, {}, make_blob("former")}}, {}};
    ASSERT_TRUE(write_store(folder, store));
    store.history.front().files = make_blob("text");
    ASSERT_TRUE(write_store(folder, store));
    EXPECT_EQ(std::distance(fs::directory_iterator(folder / "cluster"), {}), 3);
    EXPECT_EQ(fs::status(folder / "cluster").permissions(), fs::perms::owner_all);
    for (const auto& entry : fs::directory_iterator(folder / "cluster"))
        if (entry.path().stem() != "index") fs::resize_file(entry, 2);
    EXPECT_TRUE(read_store(folder).store.history.empty());
    EXPECT_EQ(read_store(folder, make_blob("text")).store.history.size(), 1U);
    EXPECT_NE(set_aside(folder, read_store(folder).damaged), "");
    ASSERT_TRUE(write_store(folder, store));
    EXPECT_EQ(read_store(folder).store.history.at(0).files->text, "text");
}

TEST_F(FilesTest, WithoutAnyIndexNoBlobIsRemoved) {
    ASSERT_TRUE(write_store(folder, {monotonic_now(), {}, {{{.id = 1}, {}, make_blob("a key")}}, {}}));
    write("cluster/index", "");
    EXPECT_EQ(read_store(folder).store.history.size(), 1U);
    write("cluster/index.copy", "");
    EXPECT_NE(set_aside(folder, read_store(folder).damaged), "");
    ASSERT_TRUE(write_store(folder, {}));
    const auto has_key = [](const auto& entry) { return read_file(entry.path()).value_or("") == "a key"; };
    EXPECT_TRUE(std::any_of(fs::recursive_directory_iterator(folder), {}, has_key));
}

TEST_F(FilesTest, AStoreOfAnotherFormatIsMovedAsideWhole) {
    const auto plant = [this] {
        fs::create_directory(folder / "cluster");
        write("cluster/index", "lvsd cluster 1\nits items");
        write("cluster/0123456789abcdef", "a key");
    };
    plant();
    const auto alert = set_aside(folder, read_store(folder).damaged);
    EXPECT_NE(alert.find("has the format of another version of lvsd"), std::string::npos) << alert;
    plant();  // as if the move had failed at the start
    ASSERT_TRUE(write_store(folder, {}));
    std::multiset<std::string> texts;
    for (const auto& entry : fs::recursive_directory_iterator(folder))
        texts.insert(read_file(entry.path()).value_or(""));
    EXPECT_EQ(texts.count("a key"), 2U);
    EXPECT_EQ(texts.count("lvsd cluster 1\nits items"), 2U);
    EXPECT_TRUE(read_store(folder).damaged.empty());
}

TEST_F(FilesTest, AnInterruptedInstallIsFinishedAndALaterEditStays) {
    write("lvsd.toml", "old");
    write("conf.d/old", "old");

    // The folder for the copies takes the place of the second file when that is staged already. This stops the install.
    const auto state = folder / "b";
    const Bundle bundle{{{"", "new"}, {"a", "a"}, {"b/replaced", "b"}}, {"conf.d/*"}};
    ASSERT_FALSE(install_files(bundle, main, {}, state));
    fs::remove_all(state / "replaced");

    write("lvsd.toml", "edited");
    write("conf.d/own", "own");
    EXPECT_EQ(unfinished_texts(main, state).value().size(), 4U);
    ASSERT_TRUE(finish_install(main, state));
    EXPECT_EQ(read("a") + read("b/replaced") + read("conf.d/old") + read("conf.d/own") + read("lvsd.toml"),
              "ab(none)ownedited");
    EXPECT_FALSE(unfinished_texts(main, state));
}

}  // namespace
}  // namespace lvs::cluster
