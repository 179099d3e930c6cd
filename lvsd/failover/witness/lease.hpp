// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lease of addresses, built on the keys in etcd (exchange.hpp). Pure. It has three rules:
//
//   1. A key gets an address only if no other key has it.
//   2. An answer that shows our key without a later challenge renews the lease, for the key's ttl from before the
//      request. So a holder only reads, and answers a challenge by writing its key again.
//   3. A director deletes another key once it has challenged that key for its ttl, by its own clock.
//
// After a challenge the holder renews nothing until it writes. So its lease has ended when its key is deleted.
//
// A clone may be a test, or all that is left of its cluster. So it challenges the key of every member, and has a lease
// only while none is left.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::witness {

inline constexpr Duration kRecent = std::chrono::seconds(2);  // a word of etcd or of a director counts for this long

class Lease {
public:
    struct Intent {
        std::string name{};
        Duration ttl{};  // whole seconds
        std::vector<std::uint64_t> cluster{};
        bool is_clone = false;
        std::vector<std::string> election_states{};
        std::set<DirectorId> unheard{};  // on the cluster link; only these exchange election states through etcd
        Addresses wanted{};
        Addresses held{};    // this director may hold these now
        Addresses served{};  // another director has just said that it serves these, so they need no challenge
    };

    explicit Lease(KeyId own) : own_(own) {}

    // Returns the next request, if one is due: once for each `stamp`, which is not in the future, and at once if the
    // key must change. It returns nothing while a request has no answer.
    [[nodiscard]] std::optional<Request> update(Time now, Time stamp, Intent intent);

    // Takes the answer to the open request, and ignores any other. An error only sets failure().
    void on_answer(Time now, const Answer& answer);

    // Returns when the next challenge has lasted long enough. It may be in the past. Time::max(): none runs.
    [[nodiscard]] Time deadline() const;

    // Returns when our lease of the address ends, which may be in the past. Time{}: there is none.
    [[nodiscard]] Time end_of(const IpAddress& address) const;

    // Returns whether our key had the address when etcd last answered.
    [[nodiscard]] bool has_in_key(const IpAddress& address) const;

    // Returns the other key that had the address when etcd last answered, or null.
    [[nodiscard]] const Record* holder_of(const IpAddress& address) const;

    // Returns the other keys of this cluster that we have seen being written within kRecent. A key outlives its
    // director, so only these are a sign of life.
    [[nodiscard]] std::vector<const Record*> living_keys(Time now) const;

    // Returns whether this is a clone, and a member had a key when etcd last answered.
    [[nodiscard]] bool is_beside_original() const;

    // Returns whether the last request has worked, and the open one is not overdue.
    [[nodiscard]] bool is_answered(Time now) const;

    // Returns the stamp of the last request that has worked. Time{}: none has.
    [[nodiscard]] Time answered() const { return answered_; }

    [[nodiscard]] const std::string& failure() const { return failure_; }  // why the last request failed, or empty

    // Returns View::obstacle of the last good answer.
    [[nodiscard]] const std::string& obstacle() const { return obstacle_; }

private:
    struct Other {
        Record record;
        Time written{};                  // when we saw that happen; Time{}: we have not
        std::optional<Time> challenged;  // since then our challenge has had no answer
    };
    [[nodiscard]] static Time end_of_challenge(const Other& other);
    [[nodiscard]] bool is_of_original(const Record& record) const { return intent_.is_clone && !record.is_clone; }
    [[nodiscard]] bool is_former_key(const Record& record) const;
    [[nodiscard]] bool is_challenged() const;
    [[nodiscard]] bool must_repeat() const;
    [[nodiscard]] Request next_write(Time now) const;
    [[nodiscard]] bool is_due(Time now, const Request& write) const;
    void begin_write(Time now, const Request& write);
    void read_keys(Time now, const std::vector<Record>& records);
    void renew();

    KeyId own_;
    Intent intent_;

    // The last good answer.
    Record key_;  // ours; its revision is 0 if etcd has none
    std::map<KeyId, Other> others_;
    Revision revision_ = 0;
    std::string obstacle_;
    Time answered_{};

    // The last request.
    std::uint64_t serial_ = 0;
    bool is_open_ = false;
    Time asked_{};
    unsigned writes_ = 0;  // since `asked_` has changed
    std::string failure_;

    // A write without a good answer may take effect at any time, until a later one has. Our key has these addresses and
    // at least this ttl in either case.
    Addresses sure_addresses_;
    Duration sure_ttl_{};
    std::optional<Time> written_;  // the stamp of the last write with a good answer

    std::map<IpAddress, Time> ends_;
    Time latest_end_{};  // no lease so far lasts longer, not even one of the former run
};

}  // namespace lvs::witness
