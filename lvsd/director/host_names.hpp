// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses of servers that the configuration names by host names (`resolve`). lvsd-resolver does each lookup
// (lvsd/runner/resolver.hpp), so lvsd never waits for a name service and never parses DNS.
//
// A name keeps its last address until there is another answer. If an answer has several addresses, the current one stays
// while it is among them. Otherwise every director takes the lowest.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "lvsd/model/host_addresses.hpp"
#include "lvsd/runner/command.hpp"
#include "lvsd/state/events.hpp"

namespace lvs::director {

inline constexpr Duration kLookupTimeout = std::chrono::seconds(10);

// Absent: the lookup has failed.
[[nodiscard]] std::optional<IpAddress> address_in(const runner::CommandEnd& answer, Family family);

class HostNames {
public:
    explicit HostNames(model::HostAddresses known) : known_(std::move(known)) {}

    // Takes the names of `config`. The caller has begun a lookup for each of them.
    void configure(Time now, const model::Config& config);
    // Ignores an answer that only a plan has asked for. Returns true if known() has changed.
    bool on_answer(const model::HostKey& key, const runner::CommandEnd& answer, std::vector<events::Event>& out);
    [[nodiscard]] std::vector<model::HostKey> take_due(Time now);  // the names to look up again
    [[nodiscard]] std::optional<Time> deadline() const { return names_.empty() ? std::nullopt : std::optional(due_); }

    [[nodiscard]] bool empty() const { return names_.empty(); }
    [[nodiscard]] const model::HostAddresses& known() const { return known_; }
    [[nodiscard]] std::optional<IpAddress> address_of(const model::HostKey& key) const;
    [[nodiscard]] bool is_waiting() const { return waiting_ != 0; }  // the first lookup of some name has not ended
    [[nodiscard]] bool is_waiting_for_address() const;               // and that name has none from the former lvsd

private:
    struct Name {
        model::Resolve resolve = model::Resolve::start;
        bool is_asked = false;
        bool was_answered = false;
        bool has_failed = false;   // the failure was logged
        bool has_several = false;  // the last answer had several addresses, and this was logged
    };
    std::map<model::HostKey, Name> names_;
    model::HostAddresses known_;
    std::size_t waiting_ = 0;
    Time due_{};
};

}  // namespace lvs::director
