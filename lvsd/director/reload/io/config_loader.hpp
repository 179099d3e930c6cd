// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads a configuration and every file that it names on another thread, so that a disk that hangs delays nothing but
// this reload. Thread: the loop.
#pragma once

#include <functional>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/reload/io/cluster_files.hpp"

namespace lvs::director {

// Adds the cluster's key, the certificates and this machine's interfaces to a valid configuration. This blocks. It
// never fails: Files::key has the error of an unusable key. `before`: the files in force.
[[nodiscard]] ConfigLoaded read_named_files(config::Loaded loaded, const Places& places, Files before = {});

class ConfigReader {
public:
    static constexpr Duration kTimeout = std::chrono::seconds(20);  // callers of D-Bus wait 25 s
    using Done = std::function<void(ConfigLoaded)>;
    ConfigReader(asio::io_context& loop, Places places, Done done)
        : loop_(loop), places_(std::move(places)), done_(std::move(done)), timer_(loop) {}

    // Starts a read, and later calls `done` once. Errors, and a timeout after kTimeout, arrive as diagnostics in its
    // argument. Only one read may run at a time.
    void read(const ReadConfig& request, const Files& in_force);

private:
    asio::io_context& loop_;
    Places places_;
    Done done_;
    Timer timer_;
    std::optional<BlockingWorker> blocking_worker_;
    std::shared_ptr<int> threads_ = std::make_shared<int>();  // use_count() counts the reader threads
};

}  // namespace lvs::director
