// SPDX-License-Identifier: GPL-2.0-or-later
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/cluster/cluster_agent.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"
#include "lvsd/director/reload/io/cluster_files.hpp"

namespace lvs::director {
namespace {

namespace fs = std::filesystem;

class SpareStore : public ::testing::Test {
protected:
    void SetUp() override {
        fs::create_directory(runtime_dir);
        fs::permissions(runtime_dir, fs::perms::owner_all);

        const cluster::Store store{monotonic_now(), {}, {{{.id = 1}, {}, files}}, {}};
        ASSERT_TRUE(cluster::write_store(spare_dir, store));
        ASSERT_TRUE(read_spare_store(spare_dir));
    }
    void TearDown() override { fs::remove_all(runtime_dir); }

    const fs::path runtime_dir = fs::temp_directory_path() / ("lvsd-spare-" + std::to_string(::getpid()));
    const fs::path spare_dir = spare_store_dir(runtime_dir / "socket");
    const cluster::Blob files = cluster::make_blob("a configuration");
};

TEST_F(SpareStore, IsNotUsedWhereAnotherUserCanWrite) {
    fs::permissions(runtime_dir, fs::perms::all);
    EXPECT_FALSE(read_spare_store(spare_dir));
}

TEST_F(SpareStore, IsNotUsedWhileAFileIsMissing) {
    fs::remove(spare_dir / "cluster" / cluster::blob_name(files->checksum));
    EXPECT_FALSE(read_spare_store(spare_dir));

    for (const auto* index : cluster::kIndexes)
        fs::remove(spare_dir / "cluster" / index);
    EXPECT_FALSE(read_spare_store(spare_dir));
}

// A reboot would lose the next key, and lock this director out.
TEST(SpareStoreAtTheStart, CountsAsStoredOnlyOnceTheStateDirectoryHasIt) {
    const Time now(std::chrono::hours(1));
    cluster::ReplicatedSet shared(7);
    shared.add(now, cluster::NextKey{.key = "the next key", .replaces = "the present one"});
    Start start{.config_path = "lvsd.toml",
                .config = {},
                .seed = std::string(32, 's'),
                .store = {now, shared.state(now), {}, {}},
                .is_store_spare = true};
    Files files;
    ClusterAgent agent(now, start, files);
    const auto is_stored = [&] {
        return agent.replica().has_stored(start.id, cluster::Topic::shared, shared.version());
    };
    EXPECT_FALSE(is_stored());

    DesiredCluster desired;
    agent.derive_store(now, false, desired);
    agent.on_stored(now, {desired.store.generation, ""});
    EXPECT_TRUE(is_stored());
}

}  // namespace
}  // namespace lvs::director
