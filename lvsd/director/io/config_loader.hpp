// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads a configuration and every file that it names on another thread, so that a disk that hangs delays nothing but this
// reload. Thread: the loop.
#pragma once

#include <deque>

#include "lvsd/director/io/drivers/certificates.hpp"
#include "lvsd/runtime/blocking_worker.hpp"

namespace lvs::director {

// The files of a configuration in force.
struct Files {
    std::shared_ptr<const config::Sources> sources = std::make_shared<const config::Sources>();
    std::int64_t changed_ns = 0;  // mtime of the newest source
    model::Cluster cluster;       // names the file of `key`
    Result<std::string> key;
    CertificateFiles certificates;
};

struct LoadedConfig {
    config::Loaded loaded;
    bool is_same = false;  // the sources are those in force, so they were not parsed and `loaded` is empty
    Files files{};
    CertificateFiles::News news{};
};

// Reads the other files of a valid configuration. This blocks.
[[nodiscard]] LoadedConfig read_named_files(config::Loaded loaded, Files before = {});

class ConfigReader {
public:
    static constexpr Duration kTimeout = std::chrono::seconds(20);  // callers of D-Bus wait 25 s
    using Done = std::function<void(LoadedConfig)>;
    ConfigReader(asio::io_context& loop, const Files& in_force) : loop_(loop), in_force_(in_force), timer_(loop) {}

    // Reads are queued: each begins after `done` of the previous one. A read times out after kTimeout with a
    // diagnostic.
    void read(std::string path, Done done);
    [[nodiscard]] std::size_t waiting() const { return queue_.size(); }

private:
    void begin();
    void end(LoadedConfig candidate);

    asio::io_context& loop_;
    const Files& in_force_;
    std::deque<std::pair<std::string, Done>> queue_;
    asio::steady_timer timer_;
    std::optional<BlockingWorker> blocking_worker_;
    std::shared_ptr<int> threads_ = std::make_shared<int>();  // use_count() counts the reader threads
};

}  // namespace lvs::director
