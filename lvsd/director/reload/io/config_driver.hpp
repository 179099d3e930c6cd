// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of the configuration's files and of the cluster's store: it reads, writes and watches them.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/reload/io/cluster_files.hpp"
#include "lvsd/director/reload/io/config_file_watch.hpp"
#include "lvsd/director/reload/io/config_loader.hpp"
#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

class ConfigDriver final : public DriverOf<ConfigEffect> {
public:
    ConfigDriver(asio::io_context& loop, const Places& places, const LoopCallbacks& callbacks);

    // Starts to write a new Desired::store. After a reload or a write, it compares the files with those in force.
    void reconcile(const Desired& desired) override;

    void perform(ConfigEffect effect, const Desired& desired) override;

    // Stops only the watch. The store is still written afterwards.
    void stop(const Desired&) override { watch_.stop(); }

    // Sets when the files on the disk were changed, if they are not in force, and why lvsd would not start with them.
    void add_readings(Readings& readings) const;

private:
    ConfigReader reader_;
    ClusterFiles writer_;
    OnDisk on_disk_;
    ConfigFileWatch watch_;
    Applied applied_;
};

}  // namespace lvs::director
