// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/lease.hpp"

#include <algorithm>
#include <utility>

namespace lvs::witness {
namespace {

constexpr unsigned kPutsPerStamp = 3;  // other directors may write all the time

}  // namespace

// etcd cannot change the ttl of a lease, so the key moves to a new one.
void Lease::configure(Time now, std::string name, Duration ttl) {
    name_ = std::move(name);
    if (ttl_ != ttl) id_ = 0;
    ttl_ = ttl;
    for (auto& [address, end] : ends_)
        end = std::min(end, now + ttl);
}

const Record* Lease::own_record() const {
    const auto found = std::ranges::find(view_.records, own_, &Record::director);
    return found == view_.records.end() ? nullptr : &*found;
}

const Record* Lease::holder_of(const IpAddress& address) const {
    for (const auto& record : view_.records)
        if (record.director != own_ && record.addresses.contains(address)) return &record;
    return nullptr;
}

// Whether our key certainly has the lease and the addresses of `record`.
bool Lease::is_locked_as(const Record& record) const {
    const auto* present = own_record();
    return present != nullptr && present->lease == record.lease && present->addresses == record.addresses &&
           !is_in_doubt_;
}

std::optional<Record> Lease::next_record(const Addresses& wanted, const Addresses& granted) const {
    if (id_ == 0) return std::nullopt;

    Record next{own_, name_, wanted, id_, stances_};
    std::erase_if(next.addresses, [this](const IpAddress& address) { return holder_of(address) != nullptr; });
    const auto* present = own_record();
    if (present == nullptr) return next;

    // An exact copy of this machine has the same key. So only the heir of its grants takes a key from another lease.
    const auto is_granted = [&granted](const IpAddress& address) { return granted.contains(address); };
    if (present->lease != id_ && !present->addresses.empty() && std::ranges::none_of(present->addresses, is_granted))
        return std::nullopt;
    if (!is_locked_as(next)) return next;

    const bool takes_writes = failure_.empty() && !view_.is_full && !view_.is_read_only;
    return takes_writes && present->stances != stances_ ? std::optional(next) : std::nullopt;
}

std::optional<Request> Lease::update(Time stamp, const Addresses& wanted, const Addresses& granted) {
    if (open_) return std::nullopt;
    auto put = next_record(wanted, granted);
    if (stamp == asked_ && (!put || !failure_.empty() || puts_ == kPutsPerStamp)) return std::nullopt;

    if (asked_ != stamp) puts_ = 0;
    asked_ = stamp;
    if (put) ++puts_;
    if (put && !is_locked_as(*put)) {
        is_in_doubt_ = true;
        std::erase_if(ends_, [&put](const auto& entry) { return !put->addresses.contains(entry.first); });
    }

    open_ = ttl_;
    return Request{++serial_, id_, ttl_, std::move(put), view_.revision};
}

void Lease::on_answer(const Answer& answer) {
    if (!open_ || answer.serial != serial_) return;
    const auto ttl = *std::exchange(open_, std::nullopt);
    failure_ = answer.view ? "" : answer.view.error();
    if (!answer.view) return;

    view_ = *answer.view;
    answered_ = asked_;
    if (ttl == ttl_) id_ = view_.lease;
    if (view_.has_put) is_in_doubt_ = false;

    const auto* present = own_record();
    if (present == nullptr) {
        ends_.clear();
        return;
    }
    if (present->lease != view_.lease) return;
    for (const auto& address : present->addresses) {
        if (holder_of(address) != nullptr)  // etcd was restored, so its revisions have gone back
            ends_.erase(address);
        else if (!is_in_doubt_ || ends_.contains(address))
            ends_[address] = asked_ + std::min(view_.ttl, ttl_);
    }
}

Time Lease::end_of(const IpAddress& address) const {
    const auto found = ends_.find(address);
    return found == ends_.end() ? Time{} : found->second;
}

}  // namespace lvs::witness
