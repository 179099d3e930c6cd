// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/runner/io/client.hpp"

#include <cerrno>
#include <utility>

namespace lvs::runner {
namespace {

constexpr Duration kDetachedPatience = std::chrono::seconds(1);

CommandEnd not_started(int error_number) {
    return {.how = CommandEnd::How::not_started, .number = error_number};
}

Supervisor::Program program_of(const Runner::Options& options) {
    return {.path = options.program,
            .arguments = options.is_outside ? std::vector<std::string>{"--outside"} : std::vector<std::string>(),
            .name = "runner",
            .silence = options.silence,
            .grace = std::chrono::milliseconds(500)};
}

}  // namespace

Runner::Runner(asio::io_context& io, Options options, std::function<void(bool, const std::string&)> on_process)
    : io_(io),
      options_(std::move(options)),
      on_process_(on_process ? std::move(on_process) : [](bool, const std::string&) {}),
      commands_(io, program_of(options_),
                {.on_ready = std::bind_front(&Runner::on_ready, this),
                 .on_report = std::bind_front(&Runner::on_report, this),
                 .on_lost = std::bind_front(&Runner::on_lost, this)}),
      files_(io, program_of(options_),
             {.on_ready = std::bind_front(&Runner::on_files_ready, this),
              .on_report = std::bind_front(&Runner::on_report, this),
              .on_lost = std::bind_front(on_process_, false)}) {}

Runner::~Runner() = default;

void Runner::stop() {
    if (outside_) outside_->stop();

    commands_.stop();
    is_started_ = false;
    queues_.clear();
    places_.clear();
    running_.clear();
    ended_.clear();

    files_.stop();
    watches_files_ = false;
    watches_.clear();
}

Result<void> Runner::on_report(const wire::FromRunner& report) {
    if (const auto* ended = std::get_if<wire::Ended>(&report)) {
        on_ended(ended->job, ended->end);
        return {};
    }

    const auto& read = std::get<wire::FileRead>(report);
    const auto found = watches_.find(WatchId{read.watch});
    if (found == watches_.end()) return {};

    const auto changed = found->second.changed;  // a copy, because the callback may call unwatch()
    changed(read.file);
    return {};
}

// ---- commands ---------------------------------------------------------------------------------------------

Runner& Runner::outside() {
    if (outside_) return *outside_;

    auto options = options_;
    options.is_outside = true;
    options.silence = std::chrono::minutes(1);  // the supervisor cannot see whether that process lacks processor time
    outside_ = std::make_unique<Runner>(io_, std::move(options), on_process_);
    return *outside_;
}

void Runner::run(const Key& key, Command command, Done done) {
    if (!command.is_sandboxed && !options_.is_outside) {
        outside().run(key, std::move(command), std::move(done));
        return;
    }

    auto& places = places_[key.purpose];
    const bool is_valid = validate(command).has_value();
    const auto max_waiting = key.purpose == Purpose::notify ? options_.max_waiting_notify : options_.max_waiting;
    if (!is_valid || places.waiting >= max_waiting) {
        end_later(key, std::move(done), not_started(is_valid ? ENOBUFS : EINVAL));
        return;
    }

    auto& queue = queues_[key];
    queue.tasks.push_back({std::move(command), std::move(done)});
    ++places.waiting;
    give_turn(key, queue);

    if (!is_started_) {
        is_started_ = true;
        commands_.start();
    }
    pump();
}

void Runner::end_later(Key key, Done done, CommandEnd end) {
    ended_.emplace_back(std::move(key), std::bind_front(std::move(done), std::move(end)));
    if (end_timer_.is_pending()) return;

    end_timer_.start({}, [this] {
        // A callback may add further ones, and they wait for the next turn of the loop.
        for (auto left = ended_.size(); left > 0 && !ended_.empty(); --left) {
            const auto call = std::move(ended_.front().second);
            ended_.pop_front();
            call();
        }
    });
}

void Runner::give_turn(const Key& key, Queue& queue) {
    if (queue.is_running || queue.has_turn || queue.tasks.empty()) return;
    queue.has_turn = true;
    places_[key.purpose].turns.push_back(key);
}

void Runner::pump() {
    for (auto& [purpose, places] : places_)
        while (commands_.is_ready() && !places.turns.empty() && places.running < options_.max_running)
            start_next(places);
}

void Runner::start_next(Places& places) {
    const auto key = std::move(places.turns.front());
    places.turns.pop_front();

    auto& queue = queues_.at(key);
    auto task = std::move(queue.tasks.front());
    queue.tasks.pop_front();
    queue.has_turn = false;
    queue.is_running = true;
    --places.waiting;
    ++places.running;

    const auto job = next_job_++;
    auto& running = running_.emplace(job, Running{key, std::move(task.done)}).first->second;
    if (task.command.is_detached) {
        running.patience = std::make_unique<Timer>(io_);
        running.patience->start(kDetachedPatience, [this, job] {
            release_queue(running_.at(job));
            pump();
        });
    }

    commands_.send(wire::Start{job, std::move(task.command)});
}

// Lets the next command of the key start.
void Runner::release_queue(Running& running) {
    if (!running.blocks_queue) return;
    running.blocks_queue = false;

    auto& queue = queues_.at(running.key);
    queue.is_running = false;
    give_turn(running.key, queue);
    if (queue.tasks.empty()) queues_.erase(running.key);
}

void Runner::cancel(const Key& key) {
    if (outside_) outside_->cancel(key);
    std::erase_if(ended_, [&key](const auto& entry) { return entry.first == key; });

    const auto cancelled = queues_.extract(key);
    if (!cancelled) return;

    auto& places = places_[key.purpose];
    places.waiting -= cancelled.mapped().tasks.size();
    if (cancelled.mapped().has_turn) std::erase(places.turns, key);

    // A killed job holds its place until it has ended.
    for (auto& [job, running] : running_) {
        if (running.key != key || !running.done) continue;
        running.done = {};
        running.blocks_queue = false;
        commands_.send(wire::Kill{job});
    }
}

void Runner::cancel(Purpose purpose) {
    if (outside_) outside_->cancel(purpose);
    std::erase_if(ended_, [purpose](const auto& entry) { return entry.first.purpose == purpose; });

    std::vector<Key> keys;
    for (const auto& [key, queue] : queues_)
        if (key.purpose == purpose) keys.push_back(key);
    for (const auto& key : keys)
        cancel(key);
}

std::size_t Runner::running(Purpose purpose) const {
    const auto own = places_.contains(purpose) ? places_.at(purpose).running : 0;
    return own + (outside_ ? outside_->running(purpose) : 0);
}

std::size_t Runner::waiting(Purpose purpose) const {
    const auto own = places_.contains(purpose) ? places_.at(purpose).waiting : 0;
    return own + (outside_ ? outside_->waiting(purpose) : 0);
}

void Runner::on_ended(std::uint32_t job, const CommandEnd& end) {
    const auto ended = running_.extract(job);
    if (!ended) return;

    auto& running = ended.mapped();
    --places_[running.key.purpose].running;
    release_queue(running);

    if (running.done) running.done(end);
    pump();
}

void Runner::on_ready() {
    was_ready_ = true;
    on_process_(true, "");
    pump();
}

// Running programs are lost, and waiting ones run in the next process.
void Runner::on_lost(const std::string& reason) {
    const CommandEnd lost{.how = CommandEnd::How::lost};
    for (auto& [job, running] : std::exchange(running_, {})) {
        --places_[running.key.purpose].running;
        release_queue(running);
        if (running.done) end_later(running.key, std::move(running.done), lost);
    }

    // If the process did not even start, the waiting ones end as well, so that their callers know.
    if (!was_ready_) {
        for (auto& [key, queue] : std::exchange(queues_, {}))
            for (auto& task : queue.tasks)
                end_later(key, std::move(task.done), lost);
        places_.clear();
    }

    was_ready_ = false;
    on_process_(false, reason);
}

// ---- files ------------------------------------------------------------------------------------------------

Runner::WatchId Runner::watch(std::string path, Changed changed) {
    const WatchId id{next_watch_++};
    files_.send(wire::Watch{std::to_underlying(id), path});
    watches_.emplace(id, Watched{std::move(path), std::move(changed)});

    if (!watches_files_) {
        watches_files_ = true;
        files_.start();
    }
    return id;
}

void Runner::unwatch(WatchId id) {
    if (watches_.erase(id) != 0) files_.send(wire::Unwatch{std::to_underlying(id)});
}

void Runner::on_files_ready() {
    for (const auto& [id, watched] : watches_)
        files_.send(wire::Watch{std::to_underlying(id), watched.path});
    on_process_(true, "");
}

}  // namespace lvs::runner
