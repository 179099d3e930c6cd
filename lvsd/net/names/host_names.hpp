// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses of host names and SRV records: those of servers (`resolve`), and those of the witness. lvsd-resolver
// does each lookup (lvsd/net/names/resolver.hpp), so lvsd never waits for a name service and never parses DNS.
//
// A name keeps its last addresses until an answer has others. It is asked again after its TTL, but after 30 seconds at
// the latest, because Docker gives ten minutes to addresses that can change at any time.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "lvsd/base/runner/command.hpp"
#include "lvsd/config/model/host_addresses.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

inline constexpr Duration kLookupTimeout = std::chrono::seconds(10);

// Returns the records in the output of lvsd-resolver. The list is empty if the lookup has failed.
[[nodiscard]] std::vector<model::HostRecord> records_in(const runner::CommandEnd& answer, const model::HostKey& key);

class HostNames {
public:
    using Wanted = std::map<model::HostKey, model::Resolve>;

    explicit HostNames(model::HostAddresses known) : known_{std::move(known)} {}

    // Replaces the names, and forgets the addresses of all others. The caller has begun a lookup for each of them, so
    // none is due until its answer comes.
    void configure(const Wanted& wanted);

    // Returns the known addresses of these names, and leaves out a name that has none. A name that moves to other name
    // servers has its former addresses.
    [[nodiscard]] model::HostAddresses known_for(const Wanted& wanted) const;

    // Takes the result of a lookup, and appends its events to `out`. It ignores an answer that only a plan asked for.
    // After a failed lookup the name retains its addresses, and is due again after five seconds or more.
    void on_answer(Time now, const model::HostKey& key, const runner::CommandEnd& answer,
                   std::vector<events::Event>& out);

    // Returns the names that the caller must look up again now. They are not due again before their on_answer().
    [[nodiscard]] std::vector<model::HostKey> take_due(Time now);

    // Returns when take_due() has a name next, or nothing if no further lookup is planned.
    [[nodiscard]] std::optional<Time> deadline() const {
        return due_ == Time::max() ? std::nullopt : std::optional(due_);
    }

    // Returns true if no name is configured. Known addresses do not count.
    [[nodiscard]] bool empty() const { return names_.empty(); }

    // Returns the last addresses of each name, also those from the constructor. A name without any has no entry.
    [[nodiscard]] const model::HostAddresses& known() const { return known_.value; }

    [[nodiscard]] std::uint64_t generation() const { return known_.generation; }  // rises when known() changes

    // Returns whether the first lookup of some name has not ended yet.
    [[nodiscard]] bool is_waiting() const { return waiting_ != 0; }

    // Returns whether some name waits for its first lookup, and has no address from the former lvsd either.
    [[nodiscard]] bool is_waiting_for_address() const;

    // Returns a sentence for each name whose last lookup has failed.
    [[nodiscard]] std::vector<std::string> failures() const;

private:
    struct Name {
        model::Resolve resolve = model::Resolve::start;
        bool is_asked = false;
        bool was_answered = false;
        bool needs_tcp = false;  // its addresses came by TCP, so an answer by UDP may lack some
        std::string failure;
        Time due = Time::max();
    };
    std::map<model::HostKey, Name> names_;
    Versioned<model::HostAddresses> known_;
    std::size_t waiting_ = 0;
    Time due_ = Time::max();  // no name is due earlier
};

}  // namespace lvs::director
