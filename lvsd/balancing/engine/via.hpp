// SPDX-License-Identifier: GPL-2.0-or-later
//
// Checks with `via = "service"` reach their server through IPVS. For this, the server has a "via entry": an IPVS
// service for one firewall mark, with this server alone. Private to lvs_engine.
//
// All checks of the same server, port and service share one via entry. The entry keeps its mark across reloads. A new
// entry gets the lowest free mark. A reload frees the marks of removed entries only after it has added the new entries,
// so it never gives the mark of one server to another.
#pragma once

#include <compare>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "ipvs/ipvs.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::engine {

struct ViaKey {
    std::uint32_t base = 0;    // `check_mark`
    ipvs::ServiceKey service;  // the first of its addresses
    Endpoint server;           // with the port on which the packets reach the server
    friend auto operator<=>(const ViaKey&, const ViaKey&) = default;
};

struct ViaEntry {
    ViaKey key;
    Endpoint target;      // the service's address, to which the check connects
    ipvs::Service entry;  // for the kernel
    model::Forward forward = model::Forward::nat;
    std::string label;  // "the check of 10.0.0.11:80 through web"
};

// Returns the via entry that the check needs, or nothing if it goes straight to the server. `base` is `check_mark`.
// A service with a firewall mark has no address to connect to, so its checks get nothing, too.
[[nodiscard]] std::optional<ViaEntry> via_of(std::uint32_t base, const model::VirtualService& service,
                                             const model::RealServer& server, const model::Check& check);

// Returns whether `entry` has the settings and the server of `via`.
[[nodiscard]] bool is_entry_of(const ViaEntry& via, const ipvs::Service& entry);

// Returns whether a server of the service, or its sorry server, has a check with `via = "service"`.
[[nodiscard]] bool has_via(const model::VirtualService& service);

// The firewall mark of each via entry.
class ViaEntries {
public:
    struct Known {
        ipvs::FwmarkKey mark;
        std::string label;
        std::size_t users = 0;  // checks
    };

    // Returns the record of `via`. A new entry gets the lowest free mark that the table `taken` does not use.
    const Known& find_or_add(const ViaEntry& via, const ipvs::Table& taken);

    // Counts one more check that uses the entry. It throws std::out_of_range unless find_or_add() has added `key`.
    void use(const ViaKey& key) { ++known_.at(key).users; }

    // Removes one user. If that was the last user, forgets the via entry and returns its mark.
    // Returns nothing if users remain, or if the key is unknown.
    std::optional<ipvs::FwmarkKey> leave(const ViaKey& key);

    // Returns the label of the via entry with this key, or null if there is none.
    [[nodiscard]] const std::string* label(const ipvs::ServiceKey& key) const;

    [[nodiscard]] std::size_t size() const { return known_.size(); }

    // Rises when an entry comes or goes.
    [[nodiscard]] std::uint64_t generation() const { return generation_; }

private:
    std::map<ViaKey, Known> known_;
    std::map<std::uint32_t, ViaKey> by_mark_;
    std::uint32_t lowest_ = 0;  // no mark from base_ up to this one is free
    std::uint32_t base_ = 0;
    std::uint64_t generation_ = 0;
};

}  // namespace lvs::engine
