// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director's lease in etcd, and the addresses that its key locks. Pure.
//
// A director adds an address only if no other key has it, and etcd refuses the write if a key has changed since. So no
// two keys have the same address. The time of a lease counts from before the request, so it ends here before it does in
// etcd.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::witness {

class Lease {
public:
    explicit Lease(DirectorId own) : own_(own) {}
    void configure(Time now, std::string name, Duration ttl);

    // Returns the next request, if one is due: once for each `stamp`, which is not in the future, and at once if the
    // key must change. `granted`: the addresses that this director may hold now.
    [[nodiscard]] std::optional<Request> update(Time stamp, const Addresses& wanted, const Addresses& granted);
    void on_answer(const Answer& answer);

    [[nodiscard]] Time end_of(const IpAddress& address) const;  // Time{}: it has none
    // The other director whose key had this address when etcd last answered, or null.
    [[nodiscard]] const Record* holder_of(const IpAddress& address) const;
    [[nodiscard]] Time answered() const { return answered_; }              // the stamp of the last request that worked
    [[nodiscard]] const std::string& failure() const { return failure_; }  // why the last request failed, or empty
    [[nodiscard]] bool is_etcd_full() const { return view_.is_full; }
    [[nodiscard]] bool is_read_only() const { return view_.is_read_only; }

private:
    [[nodiscard]] const Record* own_record() const;
    [[nodiscard]] std::optional<Record> next_record(const Addresses& wanted, const Addresses& granted) const;

    DirectorId own_;
    std::string name_;
    Duration ttl_{};
    LeaseId id_ = 0;
    View view_;
    std::uint64_t serial_ = 0;
    std::optional<Duration> open_;  // the ttl of the request that has no answer yet
    Time asked_{}, answered_{};
    unsigned puts_ = 0;         // since `asked_` has changed
    bool is_in_doubt_ = false;  // a write may still be on its way, until a later one has worked
    std::map<IpAddress, Time> ends_;
    std::string failure_;
};

}  // namespace lvs::witness
