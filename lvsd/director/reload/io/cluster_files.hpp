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
};

// The secret in `key_file`, or else in the file cluster.key of the state directory. Empty: there is none. An error says
// what to do. This blocks.
[[nodiscard]] Result<std::string> read_key(const model::Cluster& cluster, const std::string& state_dir);
[[nodiscard]] bool is_missing(const Result<std::string>& key);  // its file does not exist

class ClusterFiles {
public:
    ClusterFiles(asio::io_context& loop, Places places, std::function<void(Input)> on_done)
        : places_(std::move(places)), on_done_(std::move(on_done)), config_worker_(loop), store_worker_(loop) {}

    void write(WriteFiles files);
    void store(const Versioned<cluster::Store>& next);  // while a write runs, only the newest one waits

private:
    Places places_;
    std::function<void(Input)> on_done_;
    BlockingWorker config_worker_, store_worker_;
    bool is_storing_ = false;
    std::optional<cluster::RevisionId> on_disk_;  // according to the last store
    std::optional<Versioned<cluster::Store>> waiting_;
};

}  // namespace lvs::director
