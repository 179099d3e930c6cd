// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the certificate files: at a reload, and every few seconds for changes. Thread: the loop.
#pragma once

#include <functional>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/input.hpp"

namespace lvs::director {

class CertificateReader {
public:
    // Finds and reads the files. This blocks. Returns whether one has changed.
    static bool reload(CertificateFiles& files, std::int64_t wall_ns);

    CertificateReader(asio::io_context& loop, std::function<void(CertificatesRead)> on_read)
        : on_read_(std::move(on_read)), blocking_worker_(loop), timer_(loop) {}

    // Reads a copy of `files` every few seconds, on another thread. The result of a read that has begun is dropped.
    void watch(const CertificateFiles& files);
    void stop();

private:
    void read_again(const CertificateFiles& files);
    static void read(const std::string& path, CertificateFiles::File& file);
    static void restore_removed(const CertificateFiles& before, CertificatesRead& now);

    std::function<void(CertificatesRead)> on_read_;
    BlockingWorker blocking_worker_;
    Timer timer_;
    std::uint64_t watches_ = 0;  // rises when the result of a read that has begun becomes useless
};

// The faults of all files, for `lvsd --check`. The certificates in the state directory count, too.
[[nodiscard]] std::vector<config::Diagnostic> certificate_warnings(const model::Config& config, const std::string& path,
                                                                   const std::string& state_dir);

}  // namespace lvs::director
