// SPDX-License-Identifier: GPL-2.0-or-later
//
// The files that lvsd writes for its cluster: the key, the configuration, and the store. Other threads write them, so
// a disk that hangs delays nothing else. Thread: the loop.
#pragma once

#include <functional>
#include <optional>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/director/desired.hpp"

namespace lvs::director {

struct Places {
    std::string config;  // lvsd's own main file
    std::string state_dir;
    std::string spare_dir;  // see spare_store_dir()
};

// Returns the folder that has the store while the state directory refuses it. It lies beside the private socket, so it
// outlives a restart of lvsd, but no reboot.
[[nodiscard]] std::string spare_store_dir(const std::string& socket_path);

// Returns the spare copy of the store, which is newer than the state directory's. Absent: there is none, it is
// incomplete, or another user could have made it. This blocks.
[[nodiscard]] std::optional<cluster::Store> read_spare_store(const std::string& spare_dir);

// Returns the secret in `key_file`, or else in the file cluster.key of the state directory; empty if there is no
// `key_file` and no such file. Fails if the file cannot be read, or the key has fewer than 16 characters. This blocks.
[[nodiscard]] Result<std::string> read_key(const model::Cluster& cluster, const std::string& state_dir);

// Returns true if this result of read_key() is empty, or says that the file does not exist.
[[nodiscard]] bool is_missing(const Result<std::string>& key);

class ClusterFiles {
public:
    ClusterFiles(asio::io_context& loop, Places places, std::function<void(Input)> on_done)
        : places_(std::move(places)), on_done_(std::move(on_done)), config_worker_(loop), store_worker_(loop) {}

    // Starts to write the key and the files. `on_done` later gets a FilesWritten, which has the error, if any.
    void write(WriteFiles files);

    // Starts to write the store. `on_done` later gets a ClusterStored, which has the error, if any. While a write runs,
    // only the newest store waits; one that it displaces gets no answer.
    void store(const Versioned<cluster::Store>& next);

    // From now on a failed write removes the spare copy, instead of replacing it.
    void forbid_spare() { allows_spare_ = false; }

private:
    Places places_;
    std::function<void(Input)> on_done_;
    BlockingWorker config_worker_, store_worker_;
    bool is_storing_ = false;
    bool allows_spare_ = true;
    std::optional<cluster::RevisionId> on_disk_;  // according to the last store
    std::optional<Versioned<cluster::Store>> waiting_;
};

}  // namespace lvs::director
