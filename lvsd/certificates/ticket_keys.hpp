// SPDX-License-Identifier: GPL-2.0-or-later
//
// The keys of TLS session tickets. Every director accepts all keys of the set, and encrypts with the newest one that
// the others have, too. So two directors may add a key at the same time, or during a partition.
//
// A key encrypts for an hour. Its tickets last two hours, and after four it is erased. When the key of the cluster
// changes, a new ticket key revokes the former ones, because a removed member knows them.
#pragma once

#include <map>

#include "lvsd/certificates/facts.hpp"
#include "lvsd/cluster/replication/replicated_set.hpp"

namespace lvs::director {

struct TicketKey {
    static constexpr cluster::Kind kKind = cluster::Kind::ticket_key;
    std::string secret;
    std::uint64_t rank = 0;  // above that of all keys that its maker knew
    bool revokes = false;    // the keys of lower rank
    cluster::UnknownFields unknown{};
};

class TicketKeys {
public:
    static constexpr Duration kRotation = std::chrono::hours(1), kLife = std::chrono::hours(4);

    explicit TicketKeys(std::string seed) : seed_(std::move(seed)) {}  // secret random bytes

    // Erases the keys that have expired or are revoked, and adds one when it is due.
    // `is_needed`: a service of this director ends TLS.
    void update(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, bool is_needed);

    // Returns the secrets of the keys that had not expired at the last update(). The first one encrypts, and all
    // decrypt. The list is empty if there is no key.
    [[nodiscard]] const std::vector<std::string>& secrets() const { return secrets_; }

private:
    [[nodiscard]] std::string next_secret();

    std::string seed_;
    std::uint64_t key_generation_ = 0;
    std::map<cluster::ItemId, Time> shared_;  // by key: from when on the other directors have it
    std::vector<std::string> secrets_;
};

}  // namespace lvs::director
