// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_runtime: access to the operating system for every part of lvsd: clocks, owned file descriptors, the service
// manager, log sinks, whole-file reads and writes. It contains no policy and no protocol.
//
//   clock.hpp            monotonic_now(), the only place where lvs::Time comes from
//   fd.hpp, fd_link.hpp  file descriptors with one owner, and messages that carry them
//   socket_address.hpp,
//   socket_options.hpp   addresses, options and control messages of sockets
//   timer.hpp            waits for a time or a descriptor
//   supervisor.hpp       keeps a helper process alive
//   worker.hpp,
//   daemon_link.hpp      the two ends of the link with such a process
//   init.hpp             the parent of lvsd in a container
//   this_host.hpp        the commands to recommend, with or without systemd
//   shared_table.hpp     records in memory that outlives the process
//   resolved_path.hpp    how root reads, writes and runs the paths of the configuration
//   file_transaction.hpp replaces a set of such files
//   read_lease.hpp       whether a file is being written
//   route.hpp            routes and forwarding of the kernel
//   processes.hpp        running processes
//   program.hpp          runs a program of the system
//   warden_link.hpp      the socket of the warden, which outlives lvsd
//   ServiceManager       sd_notify: ready, reloading, stopping, status line, watchdog. Silent without systemd.
//   use_stderr_log(),
//   use_journal_log()    log sinks; main picks one before any thread starts.
//
// Only lvsd/base/io/asio.hpp includes Boost.Asio.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs {

// Nanoseconds since 1970 UTC, for display. Never used for timing.
[[nodiscard]] std::int64_t wall_clock_ns();

// The wall clock minus the monotonic clock, as they are now.
[[nodiscard]] std::int64_t wall_offset_ns();

// Converts the monotonic time `then` to wall-clock time, with the current offset between the two clocks.
[[nodiscard]] std::int64_t wall_clock_ns_of(Time then);

// Reports the daemon's state to systemd with sd_notify(3). It ignores errors, and sends nothing without systemd.
class ServiceManager {
public:
    // Reports that the start or the reload is complete, and sets the status line.
    void ready(std::string_view status);

    void reloading();
    void stopping();
    void status(std::string_view text);  // the line in `systemctl status`

    // Resets the watchdog of systemd, or that of lvsd-init (init.hpp).
    void keep_alive();

    // Returns how often to call keep_alive(): 2 s under lvsd-init, and otherwise half of WatchdogSec=. Returns nothing
    // if there is no watchdog.
    [[nodiscard]] static std::optional<Duration> watchdog_interval();
};

// Returns whether standard error is the stream to the journal that systemd has set up.
[[nodiscard]] bool journal_is_attached();

// Makes log() write each event to standard error, as one line of format_line(). Write errors are ignored.
void use_stderr_log();

// Makes log() write the local time and a sentence to standard error, for a person.
void use_terminal_log();

// Makes log() send events with their fields to the journal, from another thread. While too many wait, new ones are
// dropped and counted. At its exit the process waits up to a second for the rest.
void use_journal_log();

// Reads until the end of the file, or until it has `max_bytes`.
// A longer file is no error. It fails with the errno of read(2).
[[nodiscard]] Result<std::string> read_up_to(const Fd& file, std::size_t max_bytes);

// Writes all of `content`, in several calls if necessary. Fails with the errno of write(2), perhaps after a part.
[[nodiscard]] Result<void> write_all(const Fd& file, std::string_view content);

// The functions below trust their path. They are for the files of the system, of the state directory and of the command
// line. A path from the configuration needs resolved_path.hpp.

// Returns the whole file. Fails with the errno, or with file_too_large if it has more than `max_bytes`. It does not
// wait for a pipe or a device: that is empty, or an error.
[[nodiscard]] Result<std::string> read_file(const std::string& path, std::size_t max_bytes = 64U << 20U);

// Opens a file for reading. It never waits, whatever kind of file it is.
// After an error the result is empty, and errno has the reason.
[[nodiscard]] Fd open_without_waiting(const std::string& path);

// At most `max` bytes, by one read. Empty after an error.
[[nodiscard]] std::string beginning_of(const Fd& file, std::size_t max);

// Makes the creation, renaming or removal of this file outlive a loss of power, if its file system can.
// It syncs the directory that has the file, and ignores all errors.
void sync_directory_of(const std::string& path);

// Writes `path` + ".new", syncs it, renames it over `path`, and syncs the directory. The umask applies to `mode`. It
// fails with the errno, as on a full disk, and the old content then stays.
[[nodiscard]] Result<void> write_file_atomically(const std::string& path, std::string_view content,
                                                 unsigned mode = 0644);

}  // namespace lvs
