// SPDX-License-Identifier: GPL-2.0-or-later
//
// Writes the access logs on a thread of its own, so that a slow disk or journal delays no client.
//
// If kMaxBytes wait, further lines are dropped and counted. Standard error gets their number when the thread can write
// again, and it gets the lines that a file refuses.
//
// The journal needs more care, because it has lvsd's events. It gets at most kJournalLines in a second, with the
// priority "debug": journald limits the rate of that priority separately, so these lines suppress no event.
//
// Owner: the worker. Create it before install_seccomp(), which forbids new threads.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs::proxy {

class LogWriter {
public:
    static constexpr std::size_t kMaxBytes = std::size_t{8} << 20U;
    static constexpr std::size_t kJournalLines = 250;
    using File = std::shared_ptr<const Fd>;  // null: standard error

    explicit LogWriter(int standard_error = 2);
    ~LogWriter();  // waits for all lines
    LogWriter(const LogWriter&) = delete;
    LogWriter& operator=(const LogWriter&) = delete;

    // Applies the rules for the journal from now on. Call it if standard error leads to the journal.
    void use_journal() { has_journal_ = true; }

    // Queues a line, which must end with a newline. If the queue is full, it drops the line and counts it.
    void add(const File& file, std::string_view line);

    // Lets the thread release the file after its lines, because close(2) can block, too.
    void close(File file);

    // Returns the number of lines that were dropped since the start.
    [[nodiscard]] std::uint64_t dropped() const;

    // Waits until no line waits. Returns false if that takes longer than `timeout`.
    bool flush(Duration timeout);

private:
    struct Batch {
        File file;
        std::string lines{};
    };
    void wake_thread();  // the caller holds the mutex
    void run();
    [[nodiscard]] std::uint64_t write(const Batch& batch);  // returns the number of lines that are lost
    [[nodiscard]] std::string take_for_journal(std::string_view& lines);

    int standard_error_;
    std::atomic<bool> has_journal_ = false;
    Time next_second_{};            // only the thread uses these two
    std::size_t journal_room_ = 0;  // lines, until then
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<Batch> batches_;  // one for each file
    std::size_t bytes_ = 0;       // with those that the thread is writing
    std::uint64_t dropped_ = 0;
    bool is_idle_ = false, must_end_ = false;
    std::thread thread_;
};

}  // namespace lvs::proxy
