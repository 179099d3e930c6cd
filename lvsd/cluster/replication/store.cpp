// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/store.hpp"

#include <algorithm>

#include "lvsd/cluster/replication/replica.hpp"

namespace lvs::cluster {
namespace {

template <class Visit>
void each_blob(Index& index, Visit visit) {
    for (auto& [id, payload] : index.shared.items)
        if (payload && payload->blob) visit(payload->blob);
    for (auto& entry : index.history)
        if (entry.files) visit(entry.files);
}

}  // namespace

bool is_clone(const Store& store, const Owner& self, const InterfaceAddresses& addresses) {
    if (!store.owner.has_key || !self.has_key || store.owner == self) return false;

    ReplicatedSet shared;
    const bool is_backup = store.owner == Owner::of_backup();
    if ((store.owner.machine != self.machine && !is_backup) || !shared.merge(store.taken, store.shared)) return true;
    if (is_backup && shared.all<Member>().empty()) return false;
    return std::ranges::none_of(shared.all<Member>(), [&](const auto& member) {
        return (is_backup || member.value.id == store.owner.director) && has_address(addresses, member.value.address);
    });
}

bool has_other_format(std::string_view index) {
    return index.starts_with("lvsd cluster ") && !index.starts_with(kIndexFormat);
}

StoreFiles print_store(const Store& store, std::int64_t wall_offset_ns) {
    const auto wall = store.taken.time_since_epoch() + Duration(wall_offset_ns);
    Index index{wall, store.shared, {}, store.disk, store.owner};
    for (const auto& [revision, applied, files] : store.history)
        index.history.push_back({revision, age_at(store.taken, applied), files});

    StoreFiles printed;
    each_blob(index, [&printed](Blob& blob) {
        printed.blobs.emplace(blob->checksum, blob);
        blob = std::make_shared<const Content>(Content{blob->hash, blob->checksum, {}});
    });
    printed.index = std::string(kIndexFormat) + with_checksum(encode(index));
    return printed;
}

std::optional<Store> parse_store(std::string_view text, const ReadBlob& read_blob, Time now,
                                 std::int64_t wall_offset_ns) {
    const auto body =
        text.starts_with(kIndexFormat) ? without_checksum(text.substr(kIndexFormat.size())) : std::nullopt;
    auto index = body ? decode<Index>(*body) : std::nullopt;
    if (!index) return std::nullopt;

    std::map<std::uint64_t, Blob> blobs;
    each_blob(*index, [&](Blob& blob) {
        auto& known = blobs[blob->checksum];
        if (!known) {
            auto content = read_blob(blob->checksum);
            const auto checksum = hash_of(content);
            known = std::make_shared<const Content>(Content{blob->hash, checksum, std::move(content)});
        }
        blob = known->checksum == blob->checksum ? known : nullptr;
    });

    Store store{std::min(now, Time(index->taken - Duration(wall_offset_ns))),
                std::move(index->shared),
                {},
                index->disk,
                index->owner};
    for (const auto& entry : index->history) {
        if (entry.files)
            store.history.push_back({entry.revision, store.taken - entry.age, entry.files});
        else if (entry.revision.id == store.disk.revision)
            store.disk = {};  // so the files on the disk count, and no older entry replaces them
    }
    return store;
}

}  // namespace lvs::cluster
