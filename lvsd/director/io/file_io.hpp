// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers that read, write and watch the configuration, the certificates and the cluster's store.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <utility>

#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/config_loader.hpp"
#include "lvsd/director/io/drivers/certificates.hpp"
#include "lvsd/director/io/drivers/cluster_files.hpp"
#include "lvsd/director/io/drivers/config_file_watch.hpp"
#include "lvsd/director/loop/drivers.hpp"
#include "lvsd/director/status/snapshot.hpp"

namespace lvs::director {

class FileIo final : public FileDrivers {
public:
    FileIo(asio::io_context& loop, const Places& places, const LoopCallbacks& callbacks);

    void watch_config(const Files& in_force) override { watch_.configure(in_force.sources); }
    void watch_certificates(const Files& in_force) override { certificates_.watch(in_force.certificates); }
    void write_store(const Versioned<cluster::Store>& store) override { writer_.store(store); }
    void carry_out(const ReadConfig& read, const Files& in_force) override { reader_.read(read, in_force); }
    void carry_out(WriteFiles& write) override { writer_.write(std::move(write)); }
    void stop_watching() override;

    void add_readings(Readings& out) const;

private:
    ConfigReader reader_;
    ClusterFiles writer_;
    CertificateReader certificates_;
    OnDisk on_disk_;
    ConfigFileWatch watch_;
};

}  // namespace lvs::director
