// SPDX-License-Identifier: GPL-2.0-or-later
//
// Watches files, processes, routes and scripts for the trackers of virtual routers. The VRRP service watches interfaces and other
// routers, and the director judges the virtual services and the checks. Thread: the loop.
//
// lvsd reads a file when its folder changes (inotify), and also once per second, because the folder can be missing or
// on a file system without inotify. It notices the end of a process at once (pidfd), and a new process at the next
// search. Files and processes are searched in threads of their own. If a file system does not answer, the loop and the
// other kinds of trackers go on, and the last result stands.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/base/io/asio.hpp"
#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/config/model/tracker_result.hpp"

namespace lvs::director {

struct FileSample {
    model::TrackerResult result;
    // The result counts only when all samples have agreed for this long. It is zero unless more text could turn the
    // content into "down". Absent: the file has a writer as well, so this sample does not count at all.
    std::optional<Duration> settles_in = Duration{};
};
// The result is bad if the file cannot be opened, or says "0" or "down". May block on the file system.
[[nodiscard]] FileSample read_tracked_file(const std::string& path);

class TrackerSources {
public:
    using Report = std::function<void(const model::Tracker& tracker, const model::TrackerResult& result)>;
    // Receives the result of a script. It is empty if the run failed through no fault of the script.
    using Done = std::function<void(std::optional<model::TrackerResult> result)>;
    // Runs the script of a tracker once, without privileges and within its timeout; `done` comes later, or
    // never. The search for a route runs like a script.
    using Run = std::function<void(const model::Tracker& tracker, Done done)>;
    TrackerSources(asio::io_context& loop, Report report, Run run);

    // Replaces the trackers, and reports every known state again. An unchanged tracker keeps its running script and its
    // results.
    void configure(const std::vector<model::Tracker>& trackers);
    // The last result of each tracker. For a script it is that of its last run, also while `rise` or `fall` is not
    // reached.
    [[nodiscard]] const std::map<std::string, model::TrackerResult>& results() const { return results_; }
    void stop();

private:
    struct Process {
        model::Tracker tracker;
        asio::steady_timer timer;
        asio::posix::stream_descriptor running;  // its pidfd, while it runs
        Process(asio::io_context& loop, model::Tracker which) : tracker(std::move(which)), timer(loop), running(loop) {}
    };

    struct Script {
        model::Tracker tracker;
        asio::steady_timer timer;
        Script(asio::io_context& loop, model::Tracker which) : tracker(std::move(which)), timer(loop) {}
        bool is_running = false;
        std::optional<model::TrackerResult> told = std::nullopt;
        bool last = false;  // the last result; `streak` counts how often in a row
        std::uint32_t streak = 0;
    };

    // Handlers hold weak pointers, so they do nothing after the tracker is removed.
    using ProcessPtr = std::shared_ptr<Process>;
    using ScriptPtr = std::shared_ptr<Script>;

    void begin(const model::Tracker& tracker);
    void run_script(const ScriptPtr& script);
    void on_script(Script& script, std::optional<model::TrackerResult> run_result);
    void report(const model::Tracker& tracker, model::TrackerResult result);
    void read_files();
    void on_files(const std::map<std::string, FileSample>& found);
    [[nodiscard]] bool has_settled(const std::string& path, const FileSample& sample);
    void watch_folders();
    void await_change();
    void await_poll(Duration pause);
    void search_process(const ProcessPtr& process);
    void on_process(const ProcessPtr& process, int pid, const std::string& why_not);
    void search_later(const ProcessPtr& process, Duration after);
    void await_end(const ProcessPtr& process, int pid);

    asio::io_context& loop_;
    Report report_;
    Run run_;
    std::vector<model::Tracker> trackers_;
    asio::posix::stream_descriptor folders_;  // inotify
    asio::steady_timer poll_;
    std::map<std::string, Time> settling_;         // by path: since when its content could be the beginning of "down"
    std::map<std::string, ProcessPtr> processes_;  // by tracker
    std::map<std::string, ScriptPtr> scripts_;
    std::map<std::string, model::TrackerResult> results_;  // by tracker
    BlockingWorker file_thread_, process_thread_;
    bool is_reading_files_ = false, must_read_again_ = false;
    std::uint64_t generation_ = 0;  // counts configure(); older file handlers do nothing
};

}  // namespace lvs::director
