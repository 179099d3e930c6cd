// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/store.hpp"

#include <algorithm>

#include "lvsd/cluster/replica.hpp"

namespace lvs::cluster {
namespace {

constexpr std::string_view kMagic = "lvsd cluster 1\n";

struct IndexRules : Rules {  // a blob is only its hash
    using Rules::read;
    using Rules::write;
    static void write(WireWriter& out, const Blob& blob) { out.number(blob ? blob->hash : std::uint64_t{0}); }
    static void read(WireReader& in, Blob& blob) {
        if (const auto hash = in.number<std::uint64_t>(); hash != 0)
            blob = std::make_shared<Content>(Content{hash, {}});
    }
};

struct Index {
    struct Entry {
        std::string revision;  // encoded on its own, so that it can grow
        Duration age{};
        Blob files;
    };
    Duration taken{};  // since 1970
    SetState shared;
    std::vector<Entry> history;
    History::Disk disk;
    Owner owner;
};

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
    if (store.owner.machine != self.machine || !shared.merge(store.taken, store.shared)) return true;
    return std::ranges::none_of(shared.all<Member>(), [&](const auto& member) {
        return member.value.id == store.owner.director && has_address(addresses, member.value.address);
    });
}

StoreFiles print_store(const Store& store, std::int64_t wall_offset_ns) {
    const auto wall = store.taken.time_since_epoch() + Duration(wall_offset_ns);
    Index index{std::clamp(wall, Duration{}, kLongestSpan), store.shared, {}, store.disk, store.owner};
    for (const auto& [revision, applied, files] : store.history)
        index.history.push_back({encode(revision), age_at(store.taken, applied), files});
    StoreFiles out;
    each_blob(index, [&out](const Blob& blob) { out.blobs.emplace(blob->hash, blob); });
    out.index = std::string(kMagic) + with_checksum(encode<Index, IndexRules>(index));
    return out;
}

std::optional<Store> parse_store(std::string_view text, const ReadBlob& read_blob, Time now,
                                 std::int64_t wall_offset_ns) {
    const auto body = text.starts_with(kMagic) ? without_checksum(text.substr(kMagic.size())) : std::nullopt;
    auto index = body ? decode<Index, IndexRules>(*body) : std::nullopt;
    if (!index) return std::nullopt;
    std::map<std::uint64_t, Blob> blobs;
    each_blob(*index, [&](Blob& blob) {
        auto& known = blobs[blob->hash];
        if (!known) known = make_blob(read_blob(blob->hash));
        blob = known->hash == blob->hash ? known : nullptr;
    });
    Store out{std::min(now, Time(index->taken - Duration(wall_offset_ns))),
              std::move(index->shared),
              {},
              index->disk,
              index->owner};
    for (const auto& entry : index->history) {
        auto revision = decode<Revision>(entry.revision);
        if (!revision) return std::nullopt;
        if (entry.files)
            out.history.push_back({*std::move(revision), out.taken - entry.age, entry.files});
        else if (revision->id == out.disk.revision)
            out.disk = {};  // so the files on the disk count, and no older entry replaces them
    }
    return out;
}

}  // namespace lvs::cluster
