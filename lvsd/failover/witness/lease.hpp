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

    // Sets the director's name for its key, and the ttl. Another ttl needs a new lease. No lock lasts beyond now + ttl.
    void configure(Time now, std::string name, Duration ttl);

    // Sets Record::stances for our key. They are written only while etcd works, so they never endanger a lock.
    void set_stances(std::vector<std::string> stances) { stances_ = std::move(stances); }

    // Returns the next request, if one is due: once for each `stamp`, which is not in the future, and at once if the
    // key must change. `granted`: the addresses that this director may hold now.
    // `wanted`: the addresses to lock. It returns nothing while a request has no answer.
    [[nodiscard]] std::optional<Request> update(Time stamp, const Addresses& wanted, const Addresses& granted);

    // Takes the answer to the open request, and ignores any other. A success extends the locks in our key. An error
    // only sets failure().
    void on_answer(const Answer& answer);

    // Returns when our lock of the address ends, which may be in the past. Time{}: there is none.
    [[nodiscard]] Time end_of(const IpAddress& address) const;

    // The other director whose key had this address when etcd last answered, or null.
    [[nodiscard]] const Record* holder_of(const IpAddress& address) const;

    // Returns the keys of all directors, as of the last good answer.
    [[nodiscard]] const std::vector<Record>& records() const { return view_.records; }

    // Returns the stamp of the last request that has worked. Time{}: none has.
    [[nodiscard]] Time answered() const { return answered_; }

    [[nodiscard]] const std::string& failure() const { return failure_; }  // why the last request failed, or empty

    // Returns whether etcd had the alarm NOSPACE in its last good answer. False before the first one.
    [[nodiscard]] bool is_etcd_full() const { return view_.is_full; }

    // Returns whether our user lacked the permission to write in the last good answer. False before the first one.
    [[nodiscard]] bool is_read_only() const { return view_.is_read_only; }

private:
    [[nodiscard]] const Record* own_record() const;
    [[nodiscard]] bool is_locked_as(const Record& record) const;
    [[nodiscard]] std::optional<Record> next_record(const Addresses& wanted, const Addresses& granted) const;

    DirectorId own_;
    std::string name_;
    std::vector<std::string> stances_;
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
