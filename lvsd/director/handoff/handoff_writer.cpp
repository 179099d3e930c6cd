// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/handoff/handoff_writer.hpp"

#include <utility>

#include "lvsd/base/messages.hpp"

namespace lvs::director {

HandoffWriter::HandoffWriter(Handoff former, bool is_stored, const cluster::ReplicatedSet& orders)
    : versioned_{std::move(former), is_stored ? 0U : 1U}, orders_(orders) {}

bool HandoffWriter::is_modified() const {
    return numbered_.is_behind(versioned_.generation) || orders_generation_ != orders_.generation();
}

// ---- IPVS services ----------------------------------------------------------------------------------------

void HandoffWriter::own(Time now, const ipvs::ServiceKey& key) {
    if (handoff_.owned.contains(key)) return;
    versioned_.edit().owned.insert(key);
    held_back_until_ = handoff_.serial + 1;
    if (!is_overdue(now)) held_back_.insert(held_back_.end(), key);
}

std::set<ipvs::ServiceKey> HandoffWriter::take_released(Time now) {
    if (answered_ < held_back_until_ && !is_overdue(now)) return {};
    return std::exchange(held_back_, {});
}

void HandoffWriter::retire(const ipvs::ServiceKey& key) {
    if (handoff_.owned.contains(key)) retiring_.insert(key);
}

void HandoffWriter::forget_retired(const ipvs::Table& desired, const ipvs::Owned& in_kernel) {
    std::erase_if(retiring_, [&](const ipvs::ServiceKey& key) {
        if (desired.contains(key)) return true;
        if (in_kernel.contains(key)) return false;
        if (handoff_.owned.contains(key)) versioned_.edit().owned.erase(key);
        return true;
    });
}

// ---- writes -----------------------------------------------------------------------------------------------

void HandoffWriter::update(Time now, Effects& out) {
    if (orders_generation_ != orders_.generation()) {
        orders_generation_ = orders_.generation();
        versioned_.edit().orders = cluster::encode(orders_.state(now));
        versioned_.edit().orders_taken = now;
        unstored_orders_[handoff_.serial + 1] = orders_.version();
    }

    const bool retries = has_come(retry_, now);
    if (retries || is_modified()) {
        if (!is_writing()) since_ = now;
        retry_.reset();
        ++versioned_.edit().serial;
        numbered_.catch_up(versioned_.generation);
    }

    if (is_overdue(now) && failure_.value.empty()) set_failure(now, "the state directory does not answer", out);
    if (now >= damage_ends_) forget_damage();
    send_replies(now, out);
}

std::optional<cluster::Version> HandoffWriter::on_stored(Time now, const Stored& stored, Effects& out) {
    answered_ = stored.serial;
    since_ = now;
    if (stored.error.empty()) written_ = stored.serial;
    retry_ = stored.error.empty() ? std::nullopt : std::optional(now + kStoreRetry);
    set_failure(now, stored.error, out);

    const auto end = unstored_orders_.upper_bound(written_);
    if (end == unstored_orders_.begin()) return std::nullopt;
    auto version = std::move(std::prev(end)->second);
    unstored_orders_.erase(unstored_orders_.begin(), end);
    return version;
}

void HandoffWriter::reply_when_stored(Time now, RequestId id, dbus::Answer stored, dbus::Answer not_stored) {
    unstored_.push_back({id, std::move(stored), std::move(not_stored), now + kStoreTimeout});
}

void HandoffWriter::send_replies(Time now, Effects& out) {
    for (auto& waiting : unstored_)
        if (waiting.serial == 0) waiting.serial = handoff_.serial;
    for (; !unstored_.empty(); unstored_.pop_front()) {
        auto& [id, stored, not_stored, deadline, serial] = unstored_.front();
        if (answered_ < serial && now < deadline) break;
        out.emplace_back(Reply{id, std::move(written_ >= serial ? stored : not_stored)});
    }
}

bool HandoffWriter::is_idle(Time now) const {
    return unstored_.empty() && (!is_writing() || is_overdue(now));
}

Deadline HandoffWriter::deadline() const {
    auto due = retry_;
    if (is_writing() && (failure_.value.empty() || !held_back_.empty())) due = earliest({due, since_ + kStoreTimeout});
    if (!damage_.value.empty()) due = earliest({due, damage_ends_});
    return due;
}

Deadline HandoffWriter::deadline_in_any_phase() const {
    if (unstored_.empty()) return std::nullopt;
    return unstored_.front().deadline;
}

// ---- status -----------------------------------------------------------------------------------------------

void HandoffWriter::set_failure(Time now, const std::string& failure, Effects& out) {
    if (failure == failure_.value) return;
    failure_.replace(failure);
    const auto level = failure.empty() ? Level::notice : Level::error;
    const auto text = failure.empty()
                          ? "the state is stored again"
                          : failure + "; trying again, and until then a stop or a reboot loses the overrides";
    out.emplace_back(Emit{events::daemon_event(ev::override_lost, level, text), now});
}

void HandoffWriter::report_damage(Time now, const std::string& damage, Effects& out) {
    if (damage.empty()) return;
    damage_.replace(damage_.value.empty() ? damage : damage_.value + "; " + damage);
    damage_ends_ = now + std::chrono::hours(1);
    out.emplace_back(Emit{events::daemon_event(ev::override_lost, Level::error, damage + "; lvsd uses the rest"), now});
}

void HandoffWriter::describe(Readings& readings) const {
    add_error(readings.problems, status::Cause::state_not_stored, failure_.value);
    add_error(readings.problems, status::Cause::state_damaged, damage_.value);
}

}  // namespace lvs::director
