// SPDX-License-Identifier: GPL-2.0-or-later
//
// etcd and lvsd-witness, as lvsd/failover/witness/exchange.hpp describes them.
#pragma once

#include <algorithm>
#include <map>

#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::sim {

class Etcd {
public:
    [[nodiscard]] witness::Answer transact(const witness::Request& request) {
        witness::View view{.obstacle = is_full ? "etcd is full" : ""};
        view.has_put = request.put && !is_full && is_unchanged(request);
        if (view.has_put) {
            keys_[request.put->id] = *request.put;
            keys_[request.put->id].revision = ++revision_;
            for (const auto& id : request.removed)
                keys_.erase(id);
        }

        view.revision = revision_;
        for (const auto& [id, record] : keys_)
            view.records.push_back(record);
        return {request.serial, std::move(view)};
    }

    void leave(const witness::KeyId& id) { revision_ += static_cast<witness::Revision>(keys_.erase(id)); }
    [[nodiscard]] witness::Revision revision() const { return revision_; }
    [[nodiscard]] std::size_t size() const { return keys_.size(); }

    bool is_full = false;  // it refuses writes

private:
    [[nodiscard]] bool is_unchanged(const witness::Request& request) const {
        const auto own = keys_.find(request.put->id);
        const auto is_new = [&request](const auto& key) { return key.second.revision > request.revision; };
        return (own == keys_.end() ? 0 : own->second.revision) == request.put->revision &&
               std::ranges::none_of(keys_, is_new);
    }

    std::map<witness::KeyId, witness::Record> keys_;
    witness::Revision revision_ = 1;
};

}  // namespace lvs::sim
