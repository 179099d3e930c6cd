// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/io/client.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "checkers/io/closer.hpp"
#include "checkers/io/privileged_socket.hpp"
#include "checkers/known_results.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/config/model/tracker_check.hpp"

namespace lvs::checkers {

struct WorkerClient::Slot {
    CheckSpec spec;
    std::vector<CheckId> users;
    CheckInfo info;
    PlanPtr plan;  // made at its first use
    std::optional<runner::Runner::WatchId> watch;
    std::optional<runner::WatchedFile> file;  // the file's last content
    std::shared_ptr<HostFact> host_fact;
    bool has_command = false;  // its command runs, or waits in the runner
    SavedResult* memory = nullptr;
    Time since{};  // earlier results belong to another check that had this slot

    [[nodiscard]] Transport transport() {
        if (!plan) plan = *make_plan(spec.kind, spec.params);  // specs are valid
        return plan->transport();
    }
};

namespace {

constexpr std::size_t kMaxUnsentAnswers = 64;

std::uint16_t errno_of(const Error& error) {
    const int value = error.code.value();
    return static_cast<std::uint16_t>(value > 0 && value < 4096 ? value : EIO);
}

// A worker that is no longer needed ends its connections in order. When lvsd exits, only prompt servers can reply.
Supervisor::Program program_of(const WorkerClient::Options& options) {
    return {.path = options.program,
            .arguments = {"--user", options.user},
            .silence = options.silence,
            .grace = Closer::kReplyTime + std::chrono::milliseconds(100),
            .linger = Closer::kLingerTime + std::chrono::seconds(1)};
}

Supervisor::Program sql_program_of(const WorkerClient::Options& options) {
    auto program = program_of(options);
    program.name = "lvsd-dbchecker";
    program.path = program.path.substr(0, program.path.rfind('/') + 1) + program.name;
    return program;
}

}  // namespace

WorkerClient::WorkerClient(asio::io_context& io, Options options, Callbacks callbacks)
    : io_(io),
      options_(std::move(options)),
      callbacks_(std::move(callbacks)),
      self_(std::make_shared<WorkerClient*>(this)) {
    make_workers();
}

void WorkerClient::make_workers() {
    LVS_ASSERT(options_.workers >= 1 && options_.workers <= 16);
    for (std::size_t worker = 0; worker <= options_.workers; ++worker) {
        const auto program = worker < options_.workers ? program_of(options_) : sql_program_of(options_);
        Worker<wire::Protocol>::Callbacks from_worker{
            .on_ready = [this, worker] { on_ready(worker); },
            .on_report =
                [this, worker](const wire::FromWorker& report) {
                    on_message(worker, report);
                    return Result<void>();
                },
            .on_lost = [this](const std::string& reason) { callbacks_.on_worker(false, reason); }};
        workers_.push_back(std::make_unique<Worker<wire::Protocol>>(io_, program, std::move(from_worker)));
    }
}

void WorkerClient::set_workers(unsigned count) {
    if (count == options_.workers) return;
    options_.workers = count;
    replace_workers();
}

void WorkerClient::set_user(const std::string& user) {
    if (user == options_.user) return;
    options_.user = user;
    replace_workers();
}

void WorkerClient::replace_workers() {
    workers_.clear();
    make_workers();
    if (is_started_) start();
}

WorkerClient::~WorkerClient() = default;

void WorkerClient::use_runner(runner::Runner* runner) {
    runner_ = runner;
}

void WorkerClient::use_memory(Results& memory) {
    memory_ = &memory;
    for (const auto& record : memory.records())
        if (record.state != Health::unknown) former_.emplace(record.identity, record);
    memory.clear();
}

void WorkerClient::save_result(const Slot& slot) {
    const auto& last = slot.info.last;
    if (slot.memory == nullptr || last.is_assumed) return;
    *slot.memory = {identity(slot.spec), last.at, last.state, last.advice, last.weight_percent};
    slot.memory->finding = last.finding;
    last.reason.copy(slot.memory->reason.data(), slot.memory->reason.size());
}

void WorkerClient::start() {
    is_started_ = true;
    for (std::size_t worker = 0; worker < workers(); ++worker)
        workers_[worker]->start();
}

void WorkerClient::reconcile_sql_worker() {
    const bool is_needed = sql_slots_ != 0;
    if (is_needed == needs_sql_) return;
    needs_sql_ = is_needed;
    if (!is_started_) return;

    auto& worker = *workers_.back();
    if (is_needed) {
        worker.start();
        return;
    }

    const bool was_missing = !worker.is_ready();
    worker.stop();
    if (was_missing) callbacks_.on_worker(true, "lvsd-dbchecker is no longer needed");
}

void WorkerClient::stop() {
    is_started_ = false;
    for (const auto& worker : workers_)
        worker->stop();
}

unsigned WorkerClient::ready() const {
    return static_cast<unsigned>(
        std::count_if(workers_.begin(), workers_.end(), [](const auto& worker) { return worker->is_ready(); }));
}

bool WorkerClient::lacks_worker() const {
    const auto& sql = *workers_.back();
    return ready() == (sql.is_ready() ? 1U : 0U) || (needs_sql_ && sql.is_failing());
}

std::vector<pid_t> WorkerClient::pids() const {
    std::vector<pid_t> out;
    for (const auto& worker : workers_)
        if (const auto pid = worker->pid()) out.push_back(*pid);
    return out;
}

const CheckInfo* WorkerClient::find(CheckId id) const {
    const auto found = slot_of_id_.find(id);
    return found == slot_of_id_.end() ? nullptr : &slots_[found->second]->info;
}

// ---- configuring ------------------------------------------------------------------------------------------

void WorkerClient::configure(const std::vector<CheckSpec>& specs) {
    std::vector<CheckId> all;
    for (const auto& [id, number] : slot_of_id_)
        all.push_back(id);
    update(specs, all, true);
}

void WorkerClient::update(const std::vector<CheckSpec>& specs, const std::vector<CheckId>& dropped, bool is_reload) {
    std::map<CheckId, std::uint32_t> left;  // these ids have left their slots, and some come back
    const auto leave = [&](CheckId id) {
        const auto former = slot_of_id_.extract(id);
        if (!former) return;
        left.emplace(id, former.mapped());
        std::erase(slots_[former.mapped()]->users, id);
    };
    std::ranges::for_each(dropped, leave);
    std::ranges::for_each(specs, leave, &CheckSpec::id);

    std::vector<const CheckSpec*> missing;
    for (const auto& spec : specs) {
        if (const auto found = slot_of_.find(&spec); found != slot_of_.end())
            assign(spec.id, found->second);
        else
            missing.push_back(&spec);
    }

    const auto fresh = add_slots(missing, is_reload);
    release_unused(left);
    send_puts(fresh);
    reconcile_sql_worker();

    // An id that is new to its slot learns the result that the slot has already.
    for (const auto& spec : specs) {
        const auto slot = slot_of_id_.find(spec.id);
        if (slot == slot_of_id_.end()) return;  // a callback has called configure() again

        const auto old = left.find(spec.id);
        auto change = slots_[slot->second]->info.last;
        change.id = spec.id;
        if ((old == left.end() || old->second != slot->second) && change.state != Health::unknown)
            callbacks_.on_transition(change);
    }
}

void WorkerClient::assign(CheckId id, std::uint32_t number) {
    LVS_ASSERT(slot_of_id_.emplace(id, number).second);  // every id once
    slots_[number]->users.push_back(id);
}

// Gives slots to the checks that have none. A slot without users is about to go. Returns the new slots.
WorkerClient::Slots WorkerClient::add_slots(const std::vector<const CheckSpec*>& missing, bool is_reload) {
    std::set<Endpoint> targets;
    for (const auto* spec : missing)
        targets.insert(spec->target);

    KnownResults known(is_reload);
    for (const auto& target : targets)
        for (auto each = by_target_.lower_bound({target, 0}); each != by_target_.end() && each->first == target;
             ++each) {
            const auto& slot = *slots_[each->second];
            known.add(slot.spec, slot.info.last, slot.users.empty());
        }

    Slots fresh;
    for (const auto* spec : missing) {
        const auto twin = slot_of_.find(spec);
        if (twin != slot_of_.end()) {
            assign(spec->id, twin->second);
            continue;
        }

        const bool inherits = !spec->params.contains(model::kIsTracker) && !known.empty();
        fresh.push_back(take_slot(*spec, inherits ? known.find(*spec) : Transition{}));
        assign(spec->id, fresh.back());
    }
    return fresh;
}

std::uint32_t WorkerClient::take_slot(const CheckSpec& spec, const Transition& inherited) {
    if (free_slots_.empty()) {
        free_slots_.push_back(static_cast<std::uint32_t>(slots_.size()));
        slots_.emplace_back();
        LVS_ASSERT(slots_.size() <= wire::kMaxChecks);
    }
    const auto number = free_slots_.back();
    free_slots_.pop_back();

    auto slot = std::make_unique<Slot>();
    slot->spec = spec;
    slot->since = monotonic_now();

    auto& last = slot->info.last;
    last.is_assumed = inherited.state == Health::unknown;
    last.state = last.is_assumed ? spec.start : inherited.state;
    last.weight_percent = inherited.weight_percent;
    last.advice = inherited.advice;
    last.finding = inherited.finding;
    last.reason = last.is_assumed ? "not checked yet" : "as before the change of the check";
    last.at = slot->since;

    // The result that the former lvsd has saved takes precedence.
    if (const auto former = former_.empty() ? former_.end() : former_.find(identity(spec)); former != former_.end()) {
        const auto& [id, at, state, advice, percent, reason, mark, finding] = former->second;
        last = {.state = state,
                .weight_percent = percent,
                .advice = advice,
                .at = at,
                .reason = {reason.data(), ::strnlen(reason.data(), reason.size())},
                .finding = mark == SavedResult::kHasFinding ? finding : Finding{}};
    }

    if (memory_ != nullptr) {
        slot->memory = memory_->at(number);
        *slot->memory = {};
    }
    save_result(*slot);

    slot_of_[&slot->spec] = number;
    by_target_.emplace(spec.target, number);
    if (is_sql(spec.kind)) ++sql_slots_;
    slots_[number] = std::move(slot);
    return number;
}

void WorkerClient::release_unused(const std::map<CheckId, std::uint32_t>& left) {
    std::vector<Place> dropped;
    for (const auto& [id, number] : left) {
        auto& slot = slots_[number];
        if (!slot || !slot->users.empty()) continue;

        slot_of_.erase(&slot->spec);
        by_target_.erase({slot->spec.target, number});
        if (is_sql(slot->spec.kind)) --sql_slots_;
        release_runner(*slot);
        if (slot->memory != nullptr) *slot->memory = {};
        dropped.push_back(place_of(number));
        slot.reset();
        free_slots_.push_back(number);
    }
    send_drops(dropped);
}

// Slot n belongs to worker n % workers, as its check n / workers. In lvsd-dbchecker it is check n.
WorkerClient::Place WorkerClient::place_of(std::uint32_t number) const {
    if (is_sql(slots_[number]->spec.kind)) return {options_.workers, CheckId{number}};
    return {number % options_.workers, CheckId{number / options_.workers}};
}

std::optional<std::uint32_t> WorkerClient::slot_at(Place place) const {
    auto number = static_cast<std::uint32_t>(place.id);  // below wire::kMaxChecks
    if (place.worker < options_.workers) number = number * options_.workers + static_cast<std::uint32_t>(place.worker);
    if (number >= slots_.size() || !slots_[number] || place_of(number).worker != place.worker) return std::nullopt;
    return number;
}

CheckSpec WorkerClient::wire_spec(std::uint32_t number) const {
    auto spec = slots_[number]->spec;
    spec.id = place_of(number).id;
    const auto& last = slots_[number]->info.last;
    spec.start = last.state;
    spec.initial_weight_percent = last.weight_percent;
    spec.initial_advice = last.advice;
    spec.initial_finding = last.finding;
    return spec;
}

void WorkerClient::send_puts(const Slots& numbers) {
    std::vector<wire::Put> messages(workers_.size());
    for (const auto number : numbers) {
        const auto worker = place_of(number).worker;
        const auto spec = wire_spec(number);
        if (messages[worker].add(spec)) continue;

        workers_[worker]->send(std::exchange(messages[worker], {}));
        LVS_ASSERT(messages[worker].add(spec));
    }

    for (std::size_t worker = 0; worker < workers_.size(); ++worker)
        if (!messages[worker].checks.empty()) workers_[worker]->send(std::move(messages[worker]));
}

void WorkerClient::send_drops(const std::vector<Place>& places) {
    std::vector<wire::Drop> messages(workers_.size());
    for (const auto& [worker, id] : places)
        messages[worker].ids.push_back(id);

    for (std::size_t worker = 0; worker < workers_.size(); ++worker)
        if (!messages[worker].ids.empty()) workers_[worker]->send(std::move(messages[worker]));
}

void WorkerClient::run_now(const std::vector<CheckId>& ids) {
    std::vector<wire::RunNow> messages(workers_.size());
    for (const auto id : ids) {
        const auto found = slot_of_id_.find(id);
        if (found == slot_of_id_.end()) continue;
        const auto place = place_of(found->second);
        messages[place.worker].ids.push_back(place.id);
    }

    for (std::size_t worker = 0; worker < workers_.size(); ++worker)
        if (!messages[worker].ids.empty()) workers_[worker]->send(messages[worker]);
}

// ---- messages from the workers ----------------------------------------------------------------------------

void WorkerClient::on_ready(std::size_t worker) {
    Slots all;
    for (std::uint32_t number = 0; number < slots_.size(); ++number)
        if (slots_[number] && place_of(number).worker == worker) all.push_back(number);
    send_puts(all);
    callbacks_.on_worker(true, "the worker runs as process " + std::to_string(workers_[worker]->pid().value_or(0)));
}

void WorkerClient::on_message(std::size_t worker, const wire::FromWorker& message) {
    if (const auto* changes = std::get_if<wire::Changes>(&message)) {
        for (const auto& change : changes->transitions)
            on_change(worker, change);
    } else if (const auto* statuses = std::get_if<wire::Statuses>(&message)) {
        for (const auto& status : statuses->statuses)
            on_status(worker, status);
    } else if (const auto* heartbeat = std::get_if<wire::Heartbeat>(&message)) {
        if (callbacks_.on_heartbeat) callbacks_.on_heartbeat(worker, *heartbeat);
    } else {
        on_ask(worker, std::get<wire::Ask>(message));
    }
}

// Ignores the request if many earlier answers still wait to be sent to the worker.
void WorkerClient::on_ask(std::size_t worker, const wire::Ask& ask) {
    if (workers_[worker]->unsent() > kMaxUnsentAnswers) return;

    wire::Sockets answer;
    std::vector<Fd> sockets;
    for (const auto id : ask.ids) {
        const auto number = slot_at({worker, id});
        auto* slot = number ? slots_[*number].get() : nullptr;
        if (!slot) continue;

        const auto transport = slot->transport();
        if (transport == Transport::command) run_command(*number, *slot);
        if (transport == Transport::local) send_fact(*number, *slot);
        if (!needs_privileged_socket(slot->spec, transport)) continue;

        if (const int error = callbacks_.refuse_socket ? callbacks_.refuse_socket(slot->spec) : 0; error != 0) {
            answer.answers.push_back({id, static_cast<std::uint16_t>(error)});
            continue;
        }
        auto made = make_socket(slot->spec, transport);
        answer.answers.push_back({id, made ? std::uint16_t{0} : errno_of(made.error())});
        if (made) sockets.push_back(*std::move(made));

        if (answer.answers.size() < wire::kMaxSockets) continue;
        workers_[worker]->send(std::exchange(answer, {}), std::exchange(sockets, {}));
    }
    if (!answer.answers.empty()) workers_[worker]->send(answer, std::move(sockets));
}

namespace {

// Clients share the runner, and one must not cancel the same check of another.
runner::Key key_of(const void* client, const CheckSpec& spec) {
    const auto purpose = spec.params.contains(model::kIsTracker) ? runner::Purpose::tracker : runner::Purpose::check;
    return {purpose, fmt::format("{} of {}", identity(spec), client)};
}

}  // namespace

// Runs the command of a check. A worker that is new, or has waited too long, asks again while the earlier command still
// waits or runs. It then gets the result of that command, so that commands do not pile up in the runner.
void WorkerClient::run_command(std::uint32_t number, Slot& slot) {
    if (!runner_ || slot.has_command) return;
    slot.has_command = true;

    auto command = slot.plan->command(slot.spec.target);
    command.timeout = slot.spec.timeout;
    const auto* own_choice = param<bool>(slot.spec.params, model::kIsSandboxed);
    command.is_sandboxed = own_choice != nullptr ? *own_choice : has_script_sandbox_;

    auto done = [self = std::weak_ptr(self_), this, number, since = slot.since](const runner::CommandEnd& end) {
        if (self.expired() || number >= slots_.size()) return;
        auto* known = slots_[number].get();
        if (!known || known->since != since) return;
        known->has_command = false;
        known->info.output = end.output + end.errors;
        const auto place = place_of(number);
        workers_[place.worker]->send(wire::CommandDone{place.id, end});
    };
    runner_->run(key_of(this, slot.spec), std::move(command), std::move(done));
}

void WorkerClient::send_fact(std::uint32_t number, Slot& slot) {
    const auto answer = [self = std::weak_ptr(self_), this, number](const runner::WatchedFile& fact) {
        if (!self.expired()) on_fact(number, fact);
    };

    const auto fact = slot.plan->fact();
    const auto* file = std::get_if<LocalFile>(&fact);
    if (file == nullptr) {
        if (!slot.host_fact) slot.host_fact = std::make_shared<HostFact>(io_, host_threads_, fact, answer);
        slot.host_fact->ask();
    } else if (slot.file) {
        on_fact(number, *slot.file);
    } else if (runner_ && !slot.watch) {
        slot.watch = runner_->watch(file->path, answer);
    }
}

void WorkerClient::on_fact(std::uint32_t number, const runner::WatchedFile& fact) {
    slots_[number]->file = fact;
    const auto place = place_of(number);
    workers_[place.worker]->send(wire::FileHolds{place.id, fact});
}

// Ends the command and the file watch of a slot that will be removed.
void WorkerClient::release_runner(Slot& slot) const {
    if (!runner_ || !slot.plan) return;
    if (slot.plan->transport() == Transport::command) runner_->cancel(key_of(this, slot.spec));
    if (slot.watch) runner_->unwatch(*slot.watch);
}

WorkerClient::Slot* WorkerClient::slot_from(std::size_t worker, CheckId wire_id, Time at) {
    const auto number = slot_at({worker, wire_id});
    auto* slot = number ? slots_[*number].get() : nullptr;
    return slot && at >= slot->since ? slot : nullptr;
}

void WorkerClient::on_change(std::size_t worker, Transition change) {
    auto* slot = slot_from(worker, change.id, change.at);
    if (!slot || change.state == Health::unknown || !is_news(change, slot->info.last)) return;
    take_change(*slot, std::move(change));
}

void WorkerClient::take_change(Slot& slot, Transition change) {
    // A position is soon out of date, so the slot does not store it.
    auto position = std::exchange(change.position, std::nullopt);
    auto& info = slot.info;
    if (info.last.is_assumed || !is_same_result(change, info.last)) {
        if (info.history.size() == kHistory) info.history.erase(info.history.begin());
        info.history.push_back(change);
    } else {
        change.at = info.last.at;  // only the finding is new
    }
    info.last = change;
    save_result(slot);

    change.position = std::move(position);
    const auto users = slot.users;  // a callback may call configure()
    for (const auto id : users) {
        change.id = id;
        callbacks_.on_transition(change);
    }
}

// Reports a status as a change. This gives a check its first real reason, although its assumed state was right. It also
// makes up for a lost Changes message.
void WorkerClient::confirm(Slot& slot, const Status& status) {
    if (status.state == Health::unknown || status.outcome == Outcome::unchecked || status.against != 0) return;
    take_change(slot, {.id = status.id,
                       .state = status.state,
                       .weight_percent = status.weight_percent,
                       .advice = status.advice,
                       .latency = status.latency,
                       .at = status.at,
                       .reason = status.reason,
                       .finding = status.finding,
                       .position = status.position});
}

void WorkerClient::on_status(std::size_t worker, Status status) {
    const auto wire_id = status.id;
    auto* slot = slot_from(worker, wire_id, status.at);
    if (!slot) return;

    slot->info.status = status;
    if (slot->info.last.is_assumed || is_news(status, slot->info.last)) confirm(*slot, status);

    // A callback of confirm() may have called configure().
    slot = slot_from(worker, wire_id, status.at);
    if (!slot || !callbacks_.on_status) return;
    const auto users = slot->users;
    for (const auto id : users) {
        status.id = id;
        callbacks_.on_status(status);
    }
}

}  // namespace lvs::checkers
