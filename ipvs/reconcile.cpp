// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/reconcile.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <utility>

namespace lvs::ipvs {
namespace {

constexpr std::size_t kMaxNotified = 10'000;  // after more changes during one cycle, the whole table is read
constexpr unsigned kMaxStale = 2;             // after so many stale applies, a job expects no generation
constexpr Duration kCountersAge = std::chrono::seconds(60);

std::set<ServiceKey> services_of(const std::vector<Command>& commands) {
    std::set<ServiceKey> out;
    const ServiceKey* last = nullptr;  // the commands are sorted by service
    for (const auto& command : commands) {
        if (last == nullptr || *last != command.service) out.insert(out.end(), command.service);
        last = &command.service;
    }
    return out;
}

bool changes_only_weight(const Table& table, const Command& command) {
    if (command.verb != Verb::set_dest) return false;

    auto settings = table.at(command.service).dests.at(command.dest).settings;
    settings.weight = command.dest_settings.weight;
    return settings == command.dest_settings;
}

Owned keys_of(const Table& table) {
    Owned out;
    for (const auto& [key, service] : table)
        out.insert(out.end(), key);
    return out;
}

Table part_of(const Table& table, const std::set<ServiceKey>& keys) {
    Table out;
    for (const auto& key : keys)
        if (const auto found = table.find(key); found != table.end()) out.insert(out.end(), *found);
    return out;
}

// True if `table` has `service` under `key` already. An absent service: true if `table` lacks the key.
bool has_already(const Table& table, const ServiceKey& key, const std::optional<Service>& service) {
    const auto found = table.find(key);
    if (found == table.end()) return !service;
    const auto same_dest = [](const auto& a, const auto& b) {
        return a.first == b.first && a.second.settings == b.second.settings;
    };
    return service && service->settings == found->second.settings &&
           std::ranges::equal(service->dests, found->second.dests, same_dest);
}

}  // namespace

// ---- inputs ---------------------------------------------------------------------------------------------

void Reconcile::set_desired(Time now, Table desired, Effects& out) {
    if (stopping_) return;
    desired_ = std::move(desired);
    has_desired_ = true;
    has_new_keys_ = true;

    if (state_ == State::idle) {
        take_up(now, scope_of_change(), out);
    } else {
        dirty_ = true;
        settled_ = false;
        is_rest_right_ = false;
    }
}

void Reconcile::change_desired(Time now, std::map<ServiceKey, std::optional<Service>> changes, Effects& out) {
    // A draining service comes again after every read. That must not end the delay of a refused service.
    std::erase_if(changes, [this](const auto& change) { return has_already(desired_, change.first, change.second); });
    if (stopping_ || (changes.empty() && has_desired_)) return;

    for (const auto& [key, service] : changes) {
        refused_.erase(key);  // the service has changed, so try it again at once
        if (state_ != State::idle) renewed_.insert(key);
    }

    has_desired_ = true;
    auto scope = state_ == State::idle && is_known() ? Scope(services_changed(changes)) : Scope();
    for (auto& [key, service] : changes) {
        const auto before = desired_.size();
        if (service)
            desired_.insert_or_assign(desired_.end(), key, std::move(*service));
        else
            desired_.erase(key);
        has_new_keys_ |= desired_.size() > before;
    }

    if (state_ == State::idle) {
        take_up(now, std::move(scope), out);
    } else {
        dirty_ = true;
        settled_ = false;
        is_rest_right_ = false;
    }
}

// Returns the services whose new settings differ from the kernel's table.
std::set<ServiceKey> Reconcile::services_changed(const std::map<ServiceKey, std::optional<Service>>& changes) const {
    Table wanted, held;
    for (const auto& [key, service] : changes) {
        if (service) wanted.emplace_hint(wanted.end(), key, *service);
        if (const auto found = known_.find(key); found != known_.end()) held.insert(held.end(), *found);
    }
    return services_of(diff(wanted, held, owned_));
}

void Reconcile::take_up(Time now, Scope scope, Effects& out) {
    if (scope && scope->empty()) {
        own_desired(out);  // the kernel has it all already
        return;
    }

    is_rest_right_ = scope && is_settled();
    settled_ = false;
    if (scope) postponed_ = next_check_;  // frequent changes must not keep the whole table from being checked

    if (scope && at_ && changed_.empty()) {
        begin_known(now, std::move(scope), out);
    } else {
        if (scope) scope->merge(changed_);
        begin(now, std::move(scope), out);
    }
}

void Reconcile::reconcile_services(Time now, std::set<ServiceKey> keys, Effects& out) {
    if (state_ != State::idle || !has_desired_ || keys.empty()) return;
    const bool known = is_known();
    const auto next = next_check_;
    begin(now, known ? Scope(std::move(keys)) : Scope(), out);
    if (known) postponed_ = next;
}

void Reconcile::set_interval(Time now, Duration interval) {
    options_.interval = interval;
    if (next_check_ && !has_failed_) next_check_ = std::min(*next_check_, now + interval);
}

void Reconcile::reconcile_now(Time now, Effects& out) {
    if (state_ == State::idle && has_desired_)
        begin(now, std::nullopt, out);
    else
        must_check_again_ = true;
}

void Reconcile::stop(Time now, OnStop what, Effects& out) {
    if (stopping_) return;
    stopping_ = what;
    if (what == OnStop::remove) desired_.clear();
    settled_ = false;
    is_rest_right_ = false;
    if (state_ == State::idle) finish_cycle(now, out);
}

void Reconcile::on_read(Time now, Result<Table> table, std::optional<Generation> generation, Effects& out) {
    LVS_ASSERT(state_ == State::reading || state_ == State::verifying);
    if (!table) {
        known_.clear();  // the known entries may no longer exist
        read_whole_ = false;
        lose_track();
        on_failure(now, table.error(), out);
        return;
    }

    if (!scope_) {
        at_ = generation;
        read_at_ = now;
    } else if (at_ && !generation) {  // the module was replaced
        lose_track();
        must_check_again_ = true;
    }
    merge(std::move(*table));

    if (state_ == State::reading)
        decide(now, out);
    else
        verify(now, out);
}

void Reconcile::on_applied(Time now, ApplyReport report, Effects& out) {
    LVS_ASSERT(state_ == State::applying);
    errors_ = std::move(report.errors);
    if (report.fatal) {
        lose_track();
        on_failure(now, std::move(report.fatal), out);
        return;
    }
    if (report.stale) {  // another program changed the table first: read its change, then apply the rest
        ++stale_;
        begin(now, std::nullopt, out);
        return;
    }

    state_ = State::verifying;
    if (!report.generation) {
        if (report.lost > 0) scope_.reset();  // the effect of these commands is unknown, so read the whole table
        out.emplace_back(StartRead{scope_});
        return;
    }

    execute_all(report.commands, known_);
    at_ = report.generation;
    verify(now, out);
}

void Reconcile::on_generation(Time now, const Result<std::optional<Generation>>& generation, Effects& out) {
    LVS_ASSERT(state_ == State::asking);
    const bool same = generation && *generation && *generation == at_;
    if (same || stopping_)
        finish_cycle(now, out);
    else
        begin(now, std::nullopt, out);
}

void Reconcile::on_changes(Time now, const Changes& changes, Effects& out) {
    if (!has_desired_ || stopping_) return;
    if (state_ != State::idle) {
        deferred_.lost = deferred_.lost || changes.lost || deferred_.changes.size() > kMaxNotified;
        if (!deferred_.lost)
            deferred_.changes.insert(deferred_.changes.end(), changes.changes.begin(), changes.changes.end());
        return;
    }

    take_changes(changes);
    if (must_check_again_)
        begin(now, std::nullopt, out);
    else
        begin_changed(now, out);
}

void Reconcile::advance(Time now, Effects& out) {
    const auto due = deadline();
    if (!due || now < *due) return;

    if (is_read_due(now)) {
        begin(now, std::nullopt, out);
    } else {
        state_ = State::asking;
        out.emplace_back(ReadGeneration{});
    }
}

// True if the whole table must be read. Asking for the generation is not enough for counters: they change without it.
bool Reconcile::is_read_due(Time now) const {
    const auto lately = [now](Time when) { return now - when < kCountersAge; };
    return !at_ || !is_settled() || !lately(read_at_) || (counters_wanted_ && lately(*counters_wanted_));
}

std::optional<Time> Reconcile::deadline() const {
    return state_ == State::idle && has_desired_ ? next_check_ : std::nullopt;
}

// ---- the cycle ------------------------------------------------------------------------------------------

// Returns the services that set_desired() changes, or the whole table if the kernel's table is not known.
Scope Reconcile::scope_of_change() const {
    if (!is_known()) return std::nullopt;
    return services_of(diff(desired_, known_, owned_));
}

void Reconcile::begin(Time now, Scope scope, Effects& out) {
    state_ = State::reading;
    if (!scope) {
        is_rest_right_ = false;
        must_check_again_ = false;
        lose_track();  // until it is read
    }

    scope_ = std::move(scope);
    began_ = now;
    commands_ = 0;
    errors_.clear();
    out.emplace_back(StartRead{scope_});
}

// Begins a cycle without a read, because known_ is up to date.
void Reconcile::begin_known(Time now, Scope scope, Effects& out) {
    scope_ = std::move(scope);
    began_ = now;
    commands_ = 0;
    errors_.clear();
    decide(now, out);
}

void Reconcile::begin_changed(Time now, Effects& out) {
    if (changed_.empty()) return;
    const auto next = next_check_;
    begin(now, std::exchange(changed_, {}), out);
    postponed_ = next;
}

// `changes` can include changes that known_ already has. Their generation identifies them.
void Reconcile::take_changes(const Changes& changes) {
    if (changes.lost) {
        lose_track();
        must_check_again_ = true;
    }

    for (const auto& change : changes.changes) {
        if (!at_ || change.generation <= *at_) continue;
        if (change.generation != *at_ + 1) {
            lose_track();
            break;
        }
        at_ = change.generation;
        if (change.key) changed_.insert(*change.key);
    }

    const bool has_changes = changes.lost || !changes.changes.empty();
    if (has_changes && !at_ && !has_failed_) must_check_again_ = true;
}

void Reconcile::lose_track() {
    at_.reset();
    changed_.clear();
}

void Reconcile::merge(Table table) {
    if (!scope_) {
        known_ = std::move(table);
        read_whole_ = true;
        return;
    }
    for (const auto& key : *scope_)
        known_.erase(key);
    known_.merge(table);
}

// A change of one weight must not cost more in a large table.
std::vector<Command> Reconcile::differences() const {
    constexpr std::size_t kSmall = 16;
    if (!is_rest_right_ || !scope_ || scope_->size() > kSmall) return diff(desired_, known_, owned_);
    return diff(part_of(desired_, *scope_), part_of(known_, *scope_), owned_);
}

void Reconcile::decide(Time now, Effects& out) {
    dirty_ = false;  // this cycle uses the newest desired table
    renewed_.clear();
    auto commands = differences();
    if (now < retry_at_) drop_refused(commands);

    // The kernel matched us at the last check. So another program has caused any difference.
    if (settled_) {
        auto drift = commands;
        drop_refused(drift);
        if (!drift.empty()) out.emplace_back(Drifted{std::move(drift)});
    }
    settled_ = false;

    if (now >= retry_at_) refused_.clear();
    if (commands.empty()) {
        settle(now, out);
        return;
    }

    own_desired(out);
    commands_ = commands.size();
    has_only_weights_ = std::ranges::all_of(commands, std::bind_front(changes_only_weight, std::cref(known_)));
    scope_ = services_of(commands);
    state_ = State::applying;
    auto services = services_for(commands);
    out.emplace_back(StartApply{{std::move(commands), std::move(services), stale_ < kMaxStale ? at_ : std::nullopt}});
}

// Returns the complete desired settings of all services that the commands change but do not add.
Table Reconcile::services_for(const std::vector<Command>& commands) const {
    Table out;
    const ServiceKey* last = nullptr;
    for (const auto& command : commands) {
        if (last != nullptr && *last == command.service) continue;
        last = &command.service;
        if (command.verb == Verb::add_service) continue;
        if (const auto found = desired_.find(*last); found != desired_.end()) out.insert(out.end(), *found);
    }
    return out;
}

void Reconcile::drop_refused(std::vector<Command>& commands) const {
    std::erase_if(commands, [this](const Command& command) { return refused_.contains(command.service); });
}

void Reconcile::verify(Time now, Effects& out) {
    for (const auto& error : errors_)
        if (!renewed_.contains(error.command.service)) refused_.insert(error.command.service);
    if (dirty_ && errors_.empty()) {
        out.emplace_back(Applied{std::exchange(commands_, 0), now - began_, has_only_weights_});
        finish_cycle(now, out);
        return;
    }

    auto rest = differences();
    drop_refused(rest);
    if (!errors_.empty()) {
        on_failure(now, std::nullopt, out);
        settled_ = rest.empty() && state_ == State::idle;
        return;
    }
    if (rest.empty()) {
        settle(now, out);
        return;
    }

    Error error{std::make_error_code(std::errc::io_error),
                fmt::format("ipvs: {} of {} changes are not to be seen in the kernel, the first: {}", rest.size(),
                            commands_, to_string(rest.front()))};
    on_failure(now, std::move(error), out);
}

void Reconcile::settle(Time now, Effects& out) {
    if (commands_ > 0) out.emplace_back(Applied{commands_, now - began_, has_only_weights_});
    stale_ = 0;
    settled_ = true;
    if (!refused_.empty()) {
        finish_cycle(now, out);  // settled, except for the refused services
        return;
    }

    if (has_failed_) out.emplace_back(Recovered{});
    has_failed_ = false;
    retry_ = {};
    own_desired(out);
    if (owned_.size() != desired_.size()) owned_ = keys_of(desired_);
    finish_cycle(now, out);
}

void Reconcile::on_failure(Time now, std::optional<Error> error, Effects& out) {
    if (errors_.empty()) refused_.clear();  // the error concerns the whole table
    has_failed_ = true;
    settled_ = false;
    stale_ = 0;
    retry_ = retry_ == Duration{} ? options_.retry_first : std::min(retry_ * 2, options_.retry_limit);
    retry_at_ = now + retry_;
    out.emplace_back(Failed{std::move(error), std::exchange(errors_, {}), retry_});
    finish_cycle(now, out);
}

void Reconcile::finish_cycle(Time now, Effects& out) {
    state_ = State::idle;
    is_rest_right_ = false;

    auto usual = now + (has_failed_ && refused_.empty() ? retry_ : options_.interval);
    if (!refused_.empty()) usual = std::min(usual, std::max(now, retry_at_));
    next_check_ = std::min(usual, std::exchange(postponed_, std::nullopt).value_or(usual));

    if (stopping_ == OnStop::remove && !removing_) {
        removing_ = true;
        dirty_ = false;
        refused_.clear();  // these services must go too, and there is no later attempt
        begin(now, owned_, out);
    } else if (stopping_) {
        state_ = State::stopped;
        out.emplace_back(Stopped{});
    } else {
        begin_next(now, out);
    }
}

// Handles changes that arrived during the last cycle.
void Reconcile::begin_next(Time now, Effects& out) {
    take_changes(std::exchange(deferred_, {}));
    if (must_check_again_) {
        begin(now, std::nullopt, out);
        return;
    }
    if (!dirty_) {
        begin_changed(now, out);
        return;
    }

    dirty_ = false;
    auto scope = scope_of_change();
    if (scope && scope->empty())
        settle(now, out);
    else
        take_up(now, std::move(scope), out);
}

void Reconcile::own_desired(Effects& out) {
    if (!has_new_keys_) return;
    has_new_keys_ = false;

    Adopted taken;  // known_ still shows these services as they were before our first change
    auto hint = owned_.begin();
    for (const auto& [key, service] : desired_) {
        const auto before = owned_.size();
        hint = std::next(owned_.insert(hint, key));
        if (owned_.size() != before && known_.contains(key)) taken.services.push_back(key);
    }
    if (!taken.services.empty()) out.emplace_back(std::move(taken));
}

}  // namespace lvs::ipvs
