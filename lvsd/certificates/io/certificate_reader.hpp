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
    // Finds the files of the patterns, and reads those whose ctime has changed. This blocks. Returns whether the list
    // of files or a ctime has changed. It never fails: an unusable file gets a fault, and retains its last usable text.
    static bool reload(CertificateFiles& files, std::int64_t wall_ns);

    // Records the dates of the witness's `certificate` and `ca` in `files`. The configuration has their texts.
    static void read_witness(CertificateFiles& files, const std::optional<model::Witness>& witness);

    CertificateReader(asio::io_context& loop, std::function<void(CertificatesRead)> on_read)
        : on_read_(std::move(on_read)), blocking_worker_(loop), timer_(loop) {}

    // Reads a copy of `files` every five seconds on another thread, and passes each result to `on_read`, changed or
    // not. It replaces the former watch, and drops the result of a read that has begun. Without patterns it only stops.
    void watch(const CertificateFiles& files);

    // Ends the watch without waiting, and drops the result of a read that has begun.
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

// Reads the certificate files, and returns warnings for `lvsd --check`: faults, files that no client gets, a missing
// uacme, an unreadable `ca_file`. The certificates in the state directory count, too. Each warning names `path`.
[[nodiscard]] std::vector<config::Diagnostic> certificate_warnings(const model::Config& config, const std::string& path,
                                                                   const std::string& state_dir);

}  // namespace lvs::director
