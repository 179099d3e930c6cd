// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/lease.hpp"

#include <algorithm>
#include <utility>

namespace lvs::witness {
namespace {

constexpr unsigned kWritesPerStamp = 3;  // other directors may write all the time
constexpr int kClockTolerance = 500;     // the clocks of two directors may differ by one part in so many

// Directors that cannot talk answer each other for as long as that lasts, and etcd stores every write.
constexpr Duration kRepeatInterval = std::chrono::seconds(1);
constexpr Duration kRepeatIntervalOfClone = std::chrono::seconds(10);  // it may be forgotten for months
constexpr Duration kSlowestAnswer = std::chrono::seconds(1);

bool have_common(const auto& one, const auto& other) {
    return std::ranges::find_first_of(one, other) != one.end();
}

bool are_of_one_cluster(const std::vector<std::uint64_t>& one, const std::vector<std::uint64_t>& other) {
    return one.empty() || other.empty() || have_common(one, other);
}

// A challenge counts until its target is written again.
bool challenges(const Record& challenger, const Record& target) {
    return challenger.revision > target.revision && std::ranges::count(challenger.challenges, target.id) != 0;
}

}  // namespace

// ---- facts ------------------------------------------------------------------------------------------------

Time Lease::end_of(const IpAddress& address) const {
    const auto found = ends_.find(address);
    return found == ends_.end() ? Time{} : found->second;
}

bool Lease::has_in_key(const IpAddress& address) const {
    return key_.addresses.contains(address);
}

const Record* Lease::holder_of(const IpAddress& address) const {
    for (const auto& [id, other] : others_)
        if (other.record.addresses.contains(address) && !is_former_key(other.record)) return &other.record;
    return nullptr;
}

std::vector<const Record*> Lease::living_keys(Time now) const {
    std::vector<const Record*> living;
    for (const auto& [id, other] : others_)
        if (other.written != Time{} && now < other.written + kRecent) living.push_back(&other.record);
    return living;
}

bool Lease::is_beside_original() const {
    return std::ranges::any_of(others_, [this](const auto& entry) { return is_of_original(entry.second.record); });
}

bool Lease::is_answered(Time now) const {
    return failure_.empty() && (!is_open_ || now < asked_ + kSlowestAnswer);
}

Time Lease::end_of_challenge(const Other& other) {
    if (!other.challenged) return Time::max();
    return *other.challenged + other.record.ttl + other.record.ttl / kClockTolerance;
}

Time Lease::deadline() const {
    auto due = Time::max();
    for (const auto& [id, other] : others_)
        due = std::min(due, end_of_challenge(other));
    return due;
}

// The first write of a run replaces the key of the former run. But an exact copy of this machine has the same director,
// so a key with addresses goes only to the run that has inherited their grants.
bool Lease::is_former_key(const Record& record) const {
    if (written_ || record.id.director != own_.director || is_of_original(record)) return false;
    return record.addresses.empty() || have_common(record.addresses, intent_.held);
}

bool Lease::is_challenged() const {
    return std::ranges::any_of(others_, [this](const auto& entry) { return challenges(entry.second.record, key_); });
}

// Whether another key has been written since ours, and needs the same words again: our challenge, or a sign of life
// that keeps the election states valid.
bool Lease::must_repeat() const {
    return std::ranges::any_of(others_, [this](const auto& entry) {
        const auto& other = entry.second.record;
        const bool is_target = std::ranges::count(key_.challenges, other.id) != 0;
        const bool has_states = !key_.election_states.empty() || !other.election_states.empty();
        const bool exchanges_states = has_states && intent_.unheard.contains(other.id.director);
        return other.revision > key_.revision && (is_target || exchanges_states);
    });
}

// ---- requests ---------------------------------------------------------------------------------------------

Request Lease::next_write(Time now) const {
    Record put{.id = own_,
               .name = intent_.name,
               .addresses = intent_.wanted,
               .cluster = intent_.cluster,
               .is_clone = intent_.is_clone,
               .election_states = intent_.election_states,
               .revision = key_.revision};
    std::vector<KeyId> removed;
    auto latest_end = latest_end_;

    for (const auto& [id, other] : others_) {
        const auto& addresses = other.record.addresses;
        if (is_former_key(other.record)) {
            removed.push_back(id);
            if (!addresses.empty()) latest_end = std::max(latest_end, now + other.record.ttl);
        } else if (now >= end_of_challenge(other)) {
            removed.push_back(id);
        } else {
            std::erase_if(put.addresses, [&addresses](const IpAddress& each) { return addresses.contains(each); });
            const bool is_in_the_way =
                is_of_original(other.record) || !std::ranges::includes(intent_.served, addresses);
            if (is_in_the_way) put.challenges.push_back(id);
        }
    }

    // The kernel may have an address until the end of an earlier and longer lease.
    put.ttl = std::max<Duration>(intent_.ttl, std::chrono::ceil<std::chrono::seconds>(latest_end - now));
    return {.own = own_, .put = std::move(put), .removed = std::move(removed), .revision = revision_};
}

bool Lease::is_due(Time now, const Request& write) const {
    if (answered_ == Time{}) return false;

    const auto& put = write.put.value();
    const bool is_in_doubt = sure_addresses_ != put.addresses || sure_ttl_ != put.ttl;
    if (put != key_ || is_in_doubt || !write.removed.empty() || is_challenged()) return true;

    const auto interval = is_beside_original() ? kRepeatIntervalOfClone : kRepeatInterval;
    return must_repeat() && now >= written_.value_or(Time{}) + interval;
}

void Lease::begin_write(Time now, const Request& write) {
    const auto& put = write.put.value();
    ++writes_;
    if (!written_) latest_end_ = now + put.ttl;  // it covers the leases of the former run

    std::erase_if(ends_, [&put](const auto& entry) { return !put.addresses.contains(entry.first); });
    std::erase_if(sure_addresses_, [&put](const IpAddress& each) { return !put.addresses.contains(each); });
    sure_ttl_ = std::min(sure_ttl_, put.ttl);
}

std::optional<Request> Lease::update(Time now, Time stamp, Intent intent) {
    intent_ = std::move(intent);
    if (is_open_) return std::nullopt;

    auto write = next_write(now);
    const bool must_write = is_due(now, write);
    if (stamp == asked_) {
        const bool may_hurry = failure_.empty() && obstacle_.empty() && writes_ < kWritesPerStamp;
        if (!must_write || !may_hurry) return std::nullopt;
    } else {
        asked_ = stamp;
        writes_ = 0;
    }

    if (must_write) begin_write(now, write);
    auto request = must_write ? std::move(write) : Request{.own = own_};
    request.serial = ++serial_;
    is_open_ = true;
    return request;
}

// ---- answers ----------------------------------------------------------------------------------------------

void Lease::on_answer(Time now, const Answer& answer) {
    if (!is_open_ || answer.serial != serial_) return;
    is_open_ = false;
    failure_ = answer.view ? "" : answer.view.error();
    if (!answer.view) return;

    read_keys(now, answer.view->records);
    revision_ = answer.view->revision;
    obstacle_ = answer.view->obstacle;
    answered_ = asked_;

    if (answer.view->has_put) {
        written_ = asked_;
        sure_addresses_ = key_.addresses;
        sure_ttl_ = key_.ttl;
    }
    renew();
}

void Lease::read_keys(Time now, const std::vector<Record>& records) {
    const auto own = std::ranges::find(records, own_, &Record::id);
    key_ = own == records.end() ? Record{} : *own;

    const bool has_watched = answered_ != Time{} && asked_ < answered_ + kRecent;
    auto before = std::exchange(others_, {});
    for (const auto& record : records) {
        if (record.id == own_ || !are_of_one_cluster(record.cluster, intent_.cluster)) continue;

        auto other = std::move(before[record.id]);
        if (other.record.revision != record.revision) {
            other.written = has_watched ? now : Time{};
            other.challenged.reset();
        }
        other.record = record;

        if (!challenges(key_, record))
            other.challenged.reset();
        else if (!other.challenged)
            other.challenged = now;
        others_.emplace(record.id, std::move(other));
    }
}

void Lease::renew() {
    if (is_beside_original()) {
        ends_.clear();
        return;
    }

    // Two keys have one address only if etcd was restored, or if two clusters have become one.
    std::erase_if(ends_, [this](const auto& entry) { return holder_of(entry.first) != nullptr; });
    if (is_challenged()) return;

    const auto end = asked_ + std::min(intent_.ttl, sure_ttl_);
    for (const auto& address : sure_addresses_) {
        if (!has_in_key(address) || holder_of(address) != nullptr) continue;
        ends_[address] = std::max(end_of(address), end);
        latest_end_ = std::max(latest_end_, end);
    }
}

}  // namespace lvs::witness
