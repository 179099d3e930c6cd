// SPDX-License-Identifier: GPL-2.0-or-later
//
// etcd and lvsd-witness, as lvsd/failover/witness/exchange.hpp describes them. A lease ends at the earliest time that etcd allows.
#pragma once

#include <algorithm>
#include <map>

#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::sim {

class Etcd {
public:
    [[nodiscard]] witness::LeaseId renew(Time now, const witness::Request& request) {
        expire(now);
        const auto id = leases_.contains(request.lease) ? request.lease : ++last_lease_;
        auto& lease = leases_.try_emplace(id, Lease{request.ttl, {}}).first->second;
        lease.end = now + lease.ttl;
        return id;
    }

    [[nodiscard]] witness::Answer transact(Time now, const witness::Request& request, witness::LeaseId lease) {
        expire(now);
        if (!leases_.contains(lease)) return {request.serial, std::unexpected("requested lease not found")};
        const auto is_new = [&request](const auto& key) { return key.second.revision > request.revision; };
        witness::View view{lease, leases_.at(lease).ttl, request.put && std::ranges::none_of(keys_, is_new)};
        if (view.has_put) {
            keys_[request.put->director] = {*request.put, ++revision_};
            keys_[request.put->director].record.lease = lease;
        }
        view.revision = revision_;
        for (const auto& [director, key] : keys_)
            view.records.push_back(key.record);
        return {request.serial, std::move(view)};
    }

    void revoke(witness::LeaseId lease) { leases_.erase(lease); }
    void revoke_all() { leases_.clear(); }
    [[nodiscard]] std::int64_t revision() const { return revision_; }

private:
    struct Lease {
        Duration ttl{};
        Time end{};
    };
    struct Key {
        witness::Record record;
        std::int64_t revision = 0;
    };
    void expire(Time now) {
        std::erase_if(leases_, [now](const auto& lease) { return now >= lease.second.end; });
        std::erase_if(keys_, [this](const auto& key) { return !leases_.contains(key.second.record.lease); });
    }

    std::map<witness::LeaseId, Lease> leases_;
    std::map<witness::DirectorId, Key> keys_;
    witness::LeaseId last_lease_ = 0;
    std::int64_t revision_ = 1;
};

}  // namespace lvs::sim
