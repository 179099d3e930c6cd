// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/log_writer.hpp"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <utility>

#include "lvsd/base/io/clock.hpp"

namespace lvs::proxy {
namespace {

// After a write the thread lets lines gather, so that a busy worker need not wake it for each.
constexpr Duration kGatherTime = std::chrono::milliseconds(10);

// Each write has whole lines, and at most `max_write` bytes unless one line has more. Returns the unwritten rest.
std::string_view write_lines(int file, std::string_view lines, std::size_t max_write) {
    while (!lines.empty()) {
        const auto last = lines.rfind('\n', max_write - 1);
        const auto some = lines.substr(0, (last != lines.npos ? last : lines.find('\n')) + 1);
        const auto written = TEMP_FAILURE_RETRY(::write(file, some.data(), some.size()));
        if (written <= 0) break;
        lines.remove_prefix(static_cast<std::size_t>(written));
    }
    return lines;
}

}  // namespace

// The first system calls of a thread are not allowed in the sandbox, so this waits for them.
LogWriter::LogWriter(int standard_error) : standard_error_(standard_error), thread_([this] { run(); }) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return is_idle_; });
}

LogWriter::~LogWriter() {
    {
        const std::lock_guard lock(mutex_);
        must_end_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

inline void LogWriter::wake_thread() {
    if (!is_idle_) return;
    is_idle_ = false;
    changed_.notify_all();
}

void LogWriter::add(const File& file, std::string_view line) {
    const std::lock_guard lock(mutex_);
    if (bytes_ + line.size() > kMaxBytes) {
        ++dropped_;
        return;
    }

    auto batch = std::ranges::find(batches_, file, &Batch::file);
    if (batch == batches_.end()) batch = batches_.insert(batch, {file});
    batch->lines += line;
    bytes_ += line.size();
    wake_thread();
}

void LogWriter::close(File file) {
    const std::lock_guard lock(mutex_);
    batches_.push_back({std::move(file)});
    wake_thread();
}

std::uint64_t LogWriter::dropped() const {
    const std::lock_guard lock(mutex_);
    return dropped_;
}

bool LogWriter::flush(Duration timeout) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, timeout, [this] { return is_idle_; });
}

std::string LogWriter::take_for_journal(std::string_view& lines) {
    if (const auto now = monotonic_now(); now >= next_second_) {
        next_second_ = now + std::chrono::seconds(1);
        journal_room_ = kJournalLines;
    }

    std::string taken;
    for (; !lines.empty() && journal_room_ != 0; --journal_room_) {
        const auto line = lines.substr(0, lines.find('\n') + 1);
        taken.append("<7>").append(line);  // sd-daemon(3)
        lines.remove_prefix(line.size());
    }
    return taken;
}

// Other processes write to standard error, too. A pipe keeps only PIPE_BUF bytes together.
std::uint64_t LogWriter::write(const Batch& batch) {
    std::string_view rest = batch.lines;
    if (batch.file) rest = write_lines(batch.file->get(), rest, kMaxBytes);
    const auto count = [](std::string_view lines) {
        return static_cast<std::uint64_t>(std::ranges::count(lines, '\n'));
    };
    if (!has_journal_) return count(write_lines(standard_error_, rest, PIPE_BUF));
    const auto some = take_for_journal(rest);
    return count(write_lines(standard_error_, some, PIPE_BUF)) + count(rest);
}

void LogWriter::run() {
    std::uint64_t reported = 0;
    for (std::unique_lock lock(mutex_); !must_end_ || !batches_.empty();) {
        if (batches_.empty()) {
            is_idle_ = true;
            changed_.notify_all();
            changed_.wait(lock, [this] { return !is_idle_ || must_end_; });
        }

        auto batches = std::exchange(batches_, {});
        const auto bytes = bytes_;
        lock.unlock();
        std::uint64_t lost = 0;
        for (const auto& batch : std::exchange(batches, {}))
            lost += write(batch);
        lock.lock();
        bytes_ -= bytes;
        dropped_ += lost;

        if (const auto count = dropped_ - reported; count != 0) {
            lock.unlock();
            const auto unwritten =
                write({nullptr, "lvsd-proxy: " + std::to_string(count) + " lines of the access log were dropped\n"});
            if (unwritten == 0) reported += count;
            lock.lock();
        }
        changed_.wait_for(lock, kGatherTime, [this] { return must_end_; });
    }
}

}  // namespace lvs::proxy
