// SPDX-License-Identifier: GPL-2.0-or-later
//
// Whether the files on disk are the configuration in force, and whether lvsd would start with them. inotify reports
// changes in their folders. Then a separate thread checks the files, and reads them if they have changed. Thread: the
// loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

struct OnDisk {
    status::WallTime changed;  // zero: the files are the configuration in force
    std::string error;         // why lvsd would not start with them
    friend bool operator==(const OnDisk&, const OnDisk&) = default;
};

struct Compared {
    OnDisk found;
    config::Sources sources;  // the files that were read, without their texts
};

// Reads the files at `path`, and compares them with those in force. It can take as long as a reload.
// The result is empty if they are the same. A file that is unreadable or invalid shows in OnDisk::error.
[[nodiscard]] Compared compare_disk(const std::string& path, const config::Sources& in_force);

class ConfigFileWatch {
public:
    using Sources = std::shared_ptr<const config::Sources>;
    using OnChange = std::function<void(const OnDisk&)>;

    // `path`: the file that lvsd reads when it starts.
    // If inotify is not available, it silently compares only in configure().
    ConfigFileWatch(asio::io_context& loop, std::string path, OnChange on_change);

    // Sets the files in force, which must not be null, and starts a comparison. It first takes back a reported
    // difference. `on_change` gets each result that differs from the last one.
    void configure(Sources in_force);

    // Delays a pending comparison, because a reload reads the same files now and will probably call configure().
    void postpone();

    // Stops watching for good. A comparison that runs can still call `on_change`.
    void stop();

private:
    // Path, mtime, size and inode number of each file. They reveal a file that was written or replaced.
    using FileStamps = std::vector<std::tuple<std::string, std::int64_t, std::int64_t, std::uint64_t>>;
    struct Seen {
        FileStamps stamps;
        std::shared_ptr<const Compared> compared;
    };
    struct Request {
        std::string path;
        Sources in_force;
        std::shared_ptr<Fd> kernel;  // the thread may outlive this object
        Seen seen;
    };
    static FileStamps stamps_of(const Request& about, const Compared* compared);
    static Seen read_files(Request about);
    void listen();
    void schedule_read();
    void start_read();

    std::string path_;
    OnChange on_change_;
    std::shared_ptr<Fd> kernel_;
    FdWatch changes_;
    Timer timer_;
    Sources in_force_;
    Seen seen_;
    OnDisk found_;
    BlockingWorker blocking_worker_;
};

}  // namespace lvs::director
