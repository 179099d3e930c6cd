// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/app/trackers.hpp"

#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <set>
#include <utility>

#include "lvsd/runtime/runtime.hpp"

namespace lvs::app {
namespace {

using Kind = model::Tracker::Kind;

constexpr std::uint32_t kChanges = IN_CLOSE_WRITE | IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;

// The first bytes of a file; never waits, whatever kind of file it is.
std::optional<std::string> beginning_of(const std::string& path, std::size_t most) {
    const Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
    if (!fd) return std::nullopt;
    std::string out(most, '\0');
    const auto size = ::read(fd.get(), out.data(), out.size());
    out.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
    return out;
}

// Name and state of a process: "PID (NAME) STATE ...", where NAME may hold anything.
bool is_running(const std::string& folder, std::string_view name) {
    const auto stat = beginning_of(folder + "/stat", 512);
    if (!stat) return false;
    const auto open = stat->find('(');
    const auto close = stat->rfind(')');
    if (open == std::string::npos || close == std::string::npos || close + 2 >= stat->size()) return false;
    const char state = (*stat)[close + 2];
    if (state == 'Z' || state == 'X') return false;
    return name.empty() || std::string_view(*stat).substr(open + 1, close - open - 1) == name;
}

// The kernel keeps 15 characters of a name; a longer one is looked for in the command line.
bool is_called(const std::string& folder, const std::string& name) {
    constexpr std::size_t kLongest = 15;
    if (name.size() <= kLongest) return is_running(folder, name);
    if (!is_running(folder, name.substr(0, kLongest))) return false;
    const auto line = beginning_of(folder + "/cmdline", 4096).value_or("");
    const std::string first = line.c_str();
    return first.substr(first.rfind('/') + 1) == name;
}

// The kernel appends " (deleted)" when the file was removed or replaced, as by a package upgrade.
bool runs_program(const std::string& folder, const std::string& path) {
    std::array<char, 4096> target{};
    const auto size = ::readlink((folder + "/exe").c_str(), target.data(), target.size());
    if (size <= 0) return false;
    const std::string_view program(target.data(), static_cast<std::size_t>(size));
    return (program == path || program == path + " (deleted)") && is_running(folder, "");
}

}  // namespace

Finding look_at_file(const std::string& path) {
    const auto text = beginning_of(path, 16);
    if (!text) return {.good = false, .why = "the file cannot be read: " + std::generic_category().message(errno)};
    const auto word = text->substr(0, text->find_first_of(" \t\r\n"));
    if (word == "0" || word == "down") return {.good = false, .why = "the file says " + word};
    return {.good = true};
}

int find_process(const std::string& name) {
    const bool is_path = name.find('/') != std::string::npos;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator("/proc", ignored)) {
        const auto file = entry.path().filename().string();
        int pid = 0;
        const auto [end, error] = std::from_chars(file.data(), file.data() + file.size(), pid);
        if (error != std::errc() || end != file.data() + file.size()) continue;
        const auto folder = entry.path().string();
        if (is_path ? runs_program(folder, name) : is_called(folder, name)) return pid;
    }
    return 0;
}

TrackerSources::TrackerSources(asio::io_context& loop, Tell tell, Run run)
    : loop_(loop),
      tell_(std::move(tell)),
      run_(std::move(run)),
      folders_(loop),
      second_(loop),
      file_thread_(loop),
      process_thread_(loop) {}

void TrackerSources::configure(const std::vector<model::Tracker>& trackers) {
    ++generation_;
    second_.cancel();
    if (folders_.is_open()) folders_.close();
    trackers_ = trackers;
    const auto is_other = [&](const auto& entry) {
        return std::ranges::find(trackers_, entry.second->tracker) == trackers_.end();
    };
    std::erase_if(processes_, is_other);
    std::erase_if(scripts_, is_other);
    std::erase_if(findings_, [&](const auto& entry) {
        return std::ranges::find(trackers_, entry.first, &model::Tracker::name) == trackers_.end();
    });
    watch_folders();
    look_at_files();
    for (const auto& tracker : trackers_)
        begin(tracker);
}

void TrackerSources::begin(const model::Tracker& tracker) {
    if (tracker.kind == Kind::service) tell_service(tracker);
    if (tracker.kind == Kind::process) {
        auto& process = processes_[tracker.name];
        const auto known = findings_.find(tracker.name);
        if (process) return known == findings_.end() ? void() : tell_(tracker, known->second);
        process = std::make_shared<Process>(loop_, tracker);
        look_for(process);
    }
    if (tracker.kind == Kind::script) {
        auto& script = scripts_[tracker.name];
        if (script) return script->told ? tell_(tracker, *script->told) : void();
        script = std::make_shared<Script>(loop_, tracker);
        run_script(script);
    }
}

void TrackerSources::stop() {
    configure({});
}

void TrackerSources::tell(const model::Tracker& tracker, Finding finding) {
    tell_(tracker, findings_[tracker.name] = std::move(finding));
}

// ---- files ------------------------------------------------------------------------------------------------

// Only one read runs at a time, so a hanging file system gets no further requests.
void TrackerSources::look_at_files() {
    std::set<std::string> paths;
    for (const auto& tracker : trackers_)
        if (tracker.kind == Kind::file) paths.insert(tracker.target);
    if (paths.empty()) return;
    must_look_again_ = is_looking_at_files_;
    if (std::exchange(is_looking_at_files_, true)) return;
    file_thread_.run(
        [paths] {
            std::map<std::string, Finding> found;
            for (const auto& path : paths)
                found.emplace(path, look_at_file(path));
            return found;
        },
        [this](const std::map<std::string, Finding>& found) { on_files(found); });
}

void TrackerSources::on_files(const std::map<std::string, Finding>& found) {
    is_looking_at_files_ = false;
    for (const auto& tracker : std::vector(trackers_))
        if (const auto file = found.find(tracker.target); tracker.kind == Kind::file && file != found.end())
            tell(tracker, file->second);
    if (std::exchange(must_look_again_, false)) look_at_files();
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
    await_second();
}

void TrackerSources::await_change() {
    folders_.async_wait(asio::posix::stream_descriptor::wait_read, [this, generation = generation_](error_code error) {
        if (error || generation != generation_) return;
        std::array<char, 4096> events{};
        while (::read(folders_.native_handle(), events.data(), events.size()) > 0) {
        }
        look_at_files();
        await_change();
    });
}

void TrackerSources::await_second() {
    second_.expires_after(std::chrono::seconds(1));
    second_.async_wait([this, generation = generation_](error_code error) {
        if (error || generation != generation_) return;
        look_at_files();
        await_second();
    });
}

// ---- processes --------------------------------------------------------------------------------------------

void TrackerSources::look_for(const ProcessPtr& process) {
    process_thread_.run([name = process->tracker.target] { return find_process(name); },
                        [this, weak = std::weak_ptr(process)](int pid) {
                            if (const auto still = weak.lock()) on_process(still, pid);
                        });
}

void TrackerSources::on_process(const ProcessPtr& process, int pid) {
    if (pid != 0) return await_end(process, pid);
    tell(process->tracker, {.good = false, .why = "there is no process " + process->tracker.target});
    look_again(process, process->tracker.interval);
}

void TrackerSources::look_again(const ProcessPtr& process, Duration after) {
    process->timer.expires_after(after);
    process->timer.async_wait([this, weak = std::weak_ptr(process)](error_code error) {
        const auto still = weak.lock();
        if (!error && still) look_for(still);
    });
}

// If pidfd_open() fails, the process has probably ended since the search. Then search again soon.
void TrackerSources::await_end(const ProcessPtr& process, int pid) {
    const auto fd = static_cast<int>(::syscall(SYS_pidfd_open, pid, 0U));
    if (fd < 0)
        return look_again(process, std::min<Duration>(process->tracker.interval, std::chrono::milliseconds(100)));
    process->running.assign(fd);
    tell(process->tracker, {.good = true});
    process->running.async_wait(asio::posix::stream_descriptor::wait_read,
                                [this, weak = std::weak_ptr(process)](error_code error) {
                                    const auto still = weak.lock();
                                    if (error || !still) return;
                                    still->running.close();
                                    look_for(still);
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
    run_(script->tracker, [this, weak = std::weak_ptr(script)](std::optional<Finding> result) {
        if (const auto still = weak.lock()) on_script(*still, std::move(result));
    });
}

// The first result decides at once. A run without a result changes nothing.
void TrackerSources::on_script(Script& script, std::optional<Finding> result) {
    script.is_running = false;
    if (!result) return;
    const bool good = result->good;
    findings_[script.tracker.name] = *result;
    script.streak = good == script.last ? script.streak + 1 : 1;
    script.last = good;
    const auto enough = good ? script.tracker.rise : script.tracker.fall;
    if (script.told && (good == script.told->good || script.streak < enough)) return;
    script.told = std::move(result);
    tell_(script.tracker, *script.told);
}

// ---- services ---------------------------------------------------------------------------------------------

void TrackerSources::set_service(const std::string& service, bool good) {
    services_[service] = good;
    for (const auto& tracker : trackers_)
        if (tracker.kind == Kind::service && tracker.target == service) tell_service(tracker);
}

void TrackerSources::forget_services(const std::set<std::string_view>& but) {
    std::erase_if(services_, [&but](const auto& entry) { return !but.contains(entry.first); });
}

void TrackerSources::drop_service_trackers() {
    for (const auto& tracker : trackers_)
        if (tracker.kind == Kind::service) findings_.erase(tracker.name);
    std::erase_if(trackers_, [](const model::Tracker& tracker) { return tracker.kind == Kind::service; });
}

void TrackerSources::tell_service(const model::Tracker& tracker) {
    const auto known = services_.find(tracker.target);
    if (known == services_.end()) return;
    tell(tracker, {.good = known->second, .why = known->second ? "" : "the service has no quorum"});
}

}  // namespace lvs::app
