// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/trackers.hpp"

#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <set>
#include <utility>

#include "lvsd/base/io/processes.hpp"
#include "lvsd/base/io/read_lease.hpp"
#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::director {
namespace {

using Kind = model::Tracker::Kind;

// IN_CREATE is left out, because a new file is still empty. The poll finds a new link.
constexpr std::uint32_t kChanges = IN_CLOSE_WRITE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;
constexpr Duration kPoll = std::chrono::seconds(1);
// A new file is visible a moment before its creator counts as a writer, so one sample without a writer is not enough.
constexpr Duration kSettling = std::chrono::milliseconds(100);
constexpr Duration kBlindSettling = std::chrono::seconds(2);  // if the kernel does not say whether there is a writer

std::string why_not_found(const std::string& name) {
    if (!processes_are_hidden()) return "there is no process " + name;
    return "access to the processes of other users is denied, because /proc has the option hidepid; " + name +
           " is not among the others";
}

model::TrackerResult evaluate_text(const std::string& text) {
    const auto word = text.substr(0, text.find_first_of(" \t\r\n"));
    if (word == "0" || word == "down") return {.good = false, .why = "the file says " + word};
    return {.good = true};
}

bool can_become_down(std::string_view text) {
    return text != "down" && std::string_view("down").starts_with(text);
}

}  // namespace

FileSample read_tracked_file(const std::string& path) {
    constexpr std::size_t kEnough = 16;
    const auto opened = open_path(path, O_RDONLY | O_NONBLOCK);
    if (!opened) return {{.good = false, .why = "the file cannot be read: " + reason_of(opened.error())}};

    const Fd& fd = *opened;
    if (const auto text = beginning_of(fd, kEnough); !can_become_down(text)) return {evaluate_text(text)};
    const ReadLease lease(fd.get());
    if (lease.writers() == Writers::some) return {.result = {}, .settles_in = std::nullopt};
    (void)::lseek(fd.get(), 0, SEEK_SET);
    const auto text = beginning_of(fd, kEnough);
    if (!can_become_down(text)) return {evaluate_text(text)};
    return {evaluate_text(text), lease.writers() == Writers::none ? kSettling : kBlindSettling};
}

TrackerSources::TrackerSources(asio::io_context& loop, Report report, Run run)
    : loop_(loop),
      report_(std::move(report)),
      run_(std::move(run)),
      folders_(loop),
      poll_(loop),
      file_thread_(loop),
      process_thread_(loop) {}

void TrackerSources::configure(const std::vector<model::Tracker>& trackers) {
    ++generation_;
    poll_.cancel();
    if (folders_.is_open()) folders_.close();
    trackers_ = trackers;
    const auto is_other = [&](const auto& entry) {
        return std::ranges::find(trackers_, entry.second->tracker) == trackers_.end();
    };
    std::erase_if(processes_, is_other);
    std::erase_if(scripts_, is_other);
    std::erase_if(results_, [&](const auto& entry) {
        return std::ranges::find(trackers_, entry.first, &model::Tracker::name) == trackers_.end();
    });
    watch_folders();
    read_files();
    for (const auto& tracker : trackers_)
        begin(tracker);
}

void TrackerSources::begin(const model::Tracker& tracker) {
    if (tracker.kind == Kind::process) {
        auto& process = processes_[tracker.name];
        const auto known = results_.find(tracker.name);
        if (process) return known == results_.end() ? void() : report_(tracker, known->second);
        process = std::make_shared<Process>(loop_, tracker);
        search_process(process);
    }
    if (tracker.kind == Kind::script || tracker.kind == Kind::route) {
        auto& script = scripts_[tracker.name];
        if (script) return script->told ? report_(tracker, *script->told) : void();
        script = std::make_shared<Script>(loop_, tracker);
        run_script(script);
    }
}

void TrackerSources::stop() {
    configure({});
}

void TrackerSources::report(const model::Tracker& tracker, model::TrackerResult result) {
    report_(tracker, results_[tracker.name] = std::move(result));
}

// ---- files ------------------------------------------------------------------------------------------------

// Only one read runs at a time, so a hanging file system gets no further requests.
void TrackerSources::read_files() {
    std::set<std::string> paths;
    for (const auto& tracker : trackers_)
        if (tracker.kind == Kind::file) paths.insert(tracker.target);
    if (paths.empty()) return;
    must_read_again_ = is_reading_files_;
    if (std::exchange(is_reading_files_, true)) return;
    file_thread_.run(
        [paths] {
            std::map<std::string, FileSample> found;
            for (const auto& path : paths)
                found.emplace(path, read_tracked_file(path));
            return found;
        },
        [this](const std::map<std::string, FileSample>& found) { on_files(found); });
}

// The last result stands while a file is being written.
void TrackerSources::on_files(const std::map<std::string, FileSample>& found) {
    is_reading_files_ = false;
    std::erase_if(settling_, [&found](const auto& entry) { return !found.contains(entry.first); });
    for (const auto& tracker : std::vector(trackers_)) {
        const auto file = found.find(tracker.target);
        if (tracker.kind != Kind::file || file == found.end()) continue;
        if (has_settled(file->first, file->second)) {
            report(tracker, file->second.result);
            continue;
        }
        results_.try_emplace(tracker.name, model::TrackerResult{.why = "the file is being written"});
        await_poll(kSettling);
    }
    if (std::exchange(must_read_again_, false)) read_files();
}

bool TrackerSources::has_settled(const std::string& path, const FileSample& sample) {
    if (!sample.settles_in || *sample.settles_in == Duration{}) {
        settling_.erase(path);
        return sample.settles_in.has_value();
    }
    const auto now = monotonic_now();
    return now - settling_.try_emplace(path, now).first->second >= *sample.settles_in;
}

void TrackerSources::watch_folders() {
    std::set<std::string> folders;
    for (const auto& tracker : trackers_)
        if (tracker.kind == Kind::file) folders.insert(std::filesystem::path(tracker.target).parent_path());
    if (folders.empty()) return;
    Fd watch(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
    if (watch) {
        const auto same = std::make_shared<Fd>(::fcntl(watch.get(), F_DUPFD_CLOEXEC, 0));
        file_thread_.run(
            [folders, same] {
                for (const auto& folder : folders)
                    (void)::inotify_add_watch(same->get(), folder.c_str(), kChanges | IN_ONLYDIR);
                return true;
            },
            [](bool) {});
        folders_.assign(watch.release());
        await_change();
    }
    await_poll(kPoll);
}

void TrackerSources::await_change() {
    folders_.async_wait(asio::posix::stream_descriptor::wait_read, [this, generation = generation_](error_code error) {
        if (error || generation != generation_) return;
        std::array<char, 4096> events{};
        while (::read(folders_.native_handle(), events.data(), events.size()) > 0) {
        }
        read_files();
        await_change();
    });
}

void TrackerSources::await_poll(Duration pause) {
    poll_.expires_after(pause);
    poll_.async_wait([this, generation = generation_](error_code error) {
        if (error || generation != generation_) return;
        read_files();
        await_poll(kPoll);
    });
}

// ---- processes --------------------------------------------------------------------------------------------

void TrackerSources::search_process(const ProcessPtr& process) {
    const auto search = [name = process->tracker.target] {
        const int pid = find_process(name);
        return std::pair(pid, pid == 0 ? why_not_found(name) : "");
    };
    process_thread_.run(search, [this, weak = std::weak_ptr(process)](const auto& found) {
        if (const auto still = weak.lock()) on_process(still, found.first, found.second);
    });
}

void TrackerSources::on_process(const ProcessPtr& process, int pid, const std::string& why_not) {
    if (pid != 0) return await_end(process, pid);
    report(process->tracker, {.good = false, .why = why_not});
    search_later(process, process->tracker.interval);
}

void TrackerSources::search_later(const ProcessPtr& process, Duration after) {
    process->timer.expires_after(after);
    process->timer.async_wait([this, weak = std::weak_ptr(process)](error_code error) {
        const auto still = weak.lock();
        if (!error && still) search_process(still);
    });
}

// If pidfd_open() fails, the process has probably ended since the search. Then search again soon.
void TrackerSources::await_end(const ProcessPtr& process, int pid) {
    const auto fd = static_cast<int>(::syscall(SYS_pidfd_open, pid, 0U));
    if (fd < 0)
        return search_later(process, std::min<Duration>(process->tracker.interval, std::chrono::milliseconds(100)));
    process->running.assign(fd);
    report(process->tracker, {.good = true});
    process->running.async_wait(asio::posix::stream_descriptor::wait_read,
                                [this, weak = std::weak_ptr(process)](error_code error) {
                                    const auto still = weak.lock();
                                    if (error || !still) return;
                                    still->running.close();
                                    search_process(still);
                                });
}

// ---- scripts ----------------------------------------------------------------------------------------------

// If the previous run has not ended, this run is skipped. That does not count as a failure.
void TrackerSources::run_script(const ScriptPtr& script) {
    script->timer.expires_after(script->tracker.interval);
    script->timer.async_wait([this, weak = std::weak_ptr(script)](error_code error) {
        const auto still = weak.lock();
        if (!error && still) run_script(still);
    });
    if (std::exchange(script->is_running, true)) return;
    run_(script->tracker, [this, weak = std::weak_ptr(script)](std::optional<model::TrackerResult> run_result) {
        if (const auto still = weak.lock()) on_script(*still, std::move(run_result));
    });
}

// The first result decides at once. A run without a result changes nothing.
void TrackerSources::on_script(Script& script, std::optional<model::TrackerResult> run_result) {
    script.is_running = false;
    if (!run_result) return;
    const bool good = run_result->good;
    results_[script.tracker.name] = *run_result;
    script.streak = good == script.last ? script.streak + 1 : 1;
    script.last = good;
    const auto enough = good ? script.tracker.rise : script.tracker.fall;
    if (script.told && (good == script.told->good || script.streak < enough)) return;
    script.told = std::move(run_result);
    report_(script.tracker, *script.told);
}

}  // namespace lvs::director
