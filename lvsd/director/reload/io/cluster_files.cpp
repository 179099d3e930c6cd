// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/io/cluster_files.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <filesystem>

#include "lvsd/base/io/file_transaction.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/cluster/replication/io/bundle_files.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"

namespace lvs::director {
namespace {

constexpr std::size_t kShortestKey = 16;

std::string own_key_file(const std::string& state_dir) {
    return state_dir + "/cluster.key";
}

// A new key also goes to the state directory: the cluster's configuration may name no `key_file`.
Result<void> write_key(const WriteFiles& wanted, const Places& places) {
    const auto own = own_key_file(places.state_dir), path = wanted.key_file.empty() ? own : wanted.key_file;
    if (wanted.key.empty() || (wanted.files && permissions_of(path))) return {};

    const auto text = wanted.key + '\n';
    if (path == own || !wanted.files)
        if (auto written = write_file_atomically(own, text, 0600); !written) return written;
    return path == own ? Result<void>() : replace_file(path, text, {.mode = 0600});
}

FilesWritten write_files(const WriteFiles& wanted, const Places& places) {
    if (const auto written = write_key(wanted, places); !written) return {to_string(written.error())};
    const auto bundle = wanted.files ? cluster::decode<cluster::Bundle>(wanted.files->text) : std::nullopt;
    if (!bundle) return {};
    auto notes = cluster::install_files(*bundle, places.config, wanted.known, places.state_dir, wanted.restricted);
    return notes ? FilesWritten{"", *std::move(notes)} : FilesWritten{to_string(notes.error())};
}

// The spare copy is gone before a success is reported, so it is never older than a store that counts as written.
Result<void> write_store_or_spare(const cluster::Store& store, const Places& places, bool allows_spare) {
    auto written = cluster::write_store(places.state_dir, store);
    if (!is_in_own_folder(places.spare_dir)) return written;

    std::error_code ignored;
    if (written || !allows_spare)
        std::filesystem::remove_all(places.spare_dir, ignored);
    else
        (void)cluster::write_store(places.spare_dir, store);  // the state directory raises an alert in any case
    return written;
}

}  // namespace

std::string spare_store_dir(const std::string& socket_path) {
    return socket_path + ".store";
}

std::optional<cluster::Store> read_spare_store(const std::string& spare_dir) {
    if (!is_in_own_folder(spare_dir)) return std::nullopt;

    auto read = cluster::read_store(spare_dir);
    if (!read.has_index || !read.damaged.empty()) return std::nullopt;
    return std::move(read.store);
}

bool is_missing(const Result<std::string>& key) {
    return key ? key->empty() : key.error().code == std::errc::no_such_file_or_directory;
}

Result<std::string> read_key(const model::Cluster& cluster, const std::string& state_dir) {
    const auto path = cluster.key_file.empty() ? own_key_file(state_dir) : cluster.key_file;
    if (cluster.key_file.empty() && (state_dir.empty() || ::access(path.c_str(), F_OK) != 0)) return {};

    const auto* where = cluster.key_file.empty() ? "the cluster's key" : "`key_file` of [cluster]";
    auto key = cluster.key_file.empty() ? read_file(path) : read_path(path);
    if (!key) return fail_to(fmt::format("{}: read {}", where, path), key.error());
    key->erase(key->find_last_not_of(" \t\r\n") + 1);

    const auto* cure =
        cluster.key_file.empty() ? "copy it from another member, and reload" : "make one with `openssl rand -hex 32`";
    if (key->size() < kShortestKey)
        return fail(std::errc::invalid_argument, fmt::format("{}: {} has {} characters, expected at least {}; {}",
                                                             where, path, key->size(), kShortestKey, cure));
    return key;
}

void ClusterFiles::write(WriteFiles files) {
    config_worker_.run([files = std::move(files), places = places_] { return write_files(files, places); }, on_done_);
}

void ClusterFiles::store(const Versioned<cluster::Store>& next) {
    if (is_storing_) {
        waiting_ = next;
        return;
    }
    is_storing_ = true;

    // A reload after a failed write accepts the files as they are. The next start must not finish that write.
    const auto revision = next.value.disk.revision;
    const bool has_other_files = on_disk_.value_or(revision) != revision;
    on_disk_ = revision;

    store_worker_.run(
        [store = next.value, places = places_, has_other_files, allows_spare = allows_spare_] {
            if (has_other_files) cluster::remove_journal(places.state_dir);
            return write_store_or_spare(store, places, allows_spare);
        },
        [this, generation = next.generation](const Result<void>& written) {
            is_storing_ = false;
            if (waiting_) store(*std::exchange(waiting_, {}));
            on_done_(ClusterStored{generation, written ? "" : to_string(written.error())});
        });
}

}  // namespace lvs::director
