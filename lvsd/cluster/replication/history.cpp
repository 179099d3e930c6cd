// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/history.hpp"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

namespace lvs::cluster {
namespace {

constexpr std::size_t kMaxConfirmations = 64;

// The order of revisions that arrive together, or that have no lineage.
bool is_older(const Revision& a, const Revision& b) {
    return std::tie(a.number, a.id) < std::tie(b.number, b.id);
}

RevisionId id_of(const History::Entry& entry) {
    return entry.revision.id;
}

void add_confirmation(Time now, ReplicatedSet& set, RevisionId revision) {
    if (const auto all = set.all<Confirmation>(); all.size() >= kMaxConfirmations)
        set.erase(std::ranges::min_element(all, {}, &Item<Confirmation>::added)->id);
    set.add(now, Confirmation{revision});
}

}  // namespace

Blob blob_of(const Bundle& bundle) {
    std::uint64_t hash = bundle.files.size();
    const auto add = [&hash](std::string_view text) { hash = mixed(hash + hash_of(text)); };
    for (const auto& [name, text, is_private] : bundle.files) {
        add(name);
        add(text);
        add(is_private ? "private" : "");
    }
    std::ranges::for_each(bundle.patterns, add);

    auto bytes = encode(bundle);
    const auto checksum = hash_of(bytes);
    return std::make_shared<const Content>(Content{hash, checksum, std::move(bytes)});
}

std::optional<Time> History::Entry::lapses() const {
    return revision.confirm_within == Duration{} ? std::nullopt : std::optional(applied + revision.confirm_within);
}

History::History(std::vector<Entry> entries, Disk disk) : entries_(std::move(entries)), disk_(disk) {
    fill_lineages();
}

// For the revisions of an older lvsd. The number of a rollout is the same on all directors.
void History::fill_lineages() {
    const Lineage none;
    const auto* parent = &none;
    for (auto& [revision, applied, files] : entries_) {
        if (revision.lineage.empty()) {
            revision.lineage = child_of(*parent, files->hash, !revision.is_local);
            auto& depth = revision.lineage.front().depth;
            depth = std::max<std::uint64_t>(depth, revision.number);
        }
        if (revision.confirm_within == Duration{}) parent = &revision.lineage;
    }
}

// With nothing to go back to, the oldest one stays.
const History::Entry* History::head(Time now) const {
    for (const auto& entry : std::views::reverse(entries_))
        if (!entry.has_lapsed(now)) return &entry;
    return entries_.empty() ? nullptr : &entries_.front();
}

const History::Entry* History::firm_head() const {
    return head(Time::max() - Duration(1));
}

const History::Entry* History::unconfirmed_shared(Time now) const {
    for (const auto& entry : std::views::reverse(entries_)) {
        if (!entry.lapses()) break;
        if (!entry.revision.is_local && !entry.has_lapsed(now)) return &entry;
    }
    return nullptr;
}

const History::Entry* History::entry_of(RevisionId id) const {
    const auto found = std::ranges::find(entries_, id, id_of);
    return found == entries_.end() ? nullptr : &*found;
}

Lineage History::base(Time now) const {
    if (entries_.empty()) return {};
    if (disk_.revision == 0 || disk_.written == head(now)->files->hash) return head(now)->revision.lineage;
    const auto* written = entry_of(disk_.revision);
    return written != nullptr ? written->revision.lineage : child_of({}, disk_.written, false);
}

bool History::is_outdated(Time now, const Blob& files) const {
    return !entries_.empty() && head(now)->files->hash != files->hash && files->hash == disk_.written;
}

bool History::is_written(Time now) const {
    return entries_.empty() || head(now)->revision.id == disk_.revision;
}

std::uint32_t History::last_number() const {
    std::uint32_t out = 0;
    for (const auto& entry : entries_)
        out = std::max(out, entry.revision.number);
    return out;
}

const History::Entry* History::find(Time now, std::uint32_t number) const {
    for (const auto& entry : std::views::reverse(entries_))
        if (number != 0 ? entry.revision.number == number
                        : !entry.has_lapsed(now) && entry.files->hash != head(now)->files->hash)
            return &entry;
    return nullptr;
}

std::vector<std::uint64_t> History::distributed() const {
    std::vector<std::uint64_t> out;
    for (const auto& entry : entries_)
        if (!entry.revision.is_local) out.insert(out.end(), entry.revision.texts.begin(), entry.revision.texts.end());
    return out;
}

std::vector<std::uint64_t> History::hashes() const {
    std::vector<std::uint64_t> out;
    for (const auto& entry : entries_)
        out.push_back(entry.files->hash);
    return out;
}

void History::set_disk(Disk disk) {
    if (disk_ != disk) ++generation_;
    disk_ = disk;
}

void History::propose(std::uint64_t hash) {
    set_disk({disk_.revision, disk_.written, hash});
}

void History::on_written(const Entry& entry) {
    set_disk({entry.revision.id, entry.files->hash, disk_.proposed});
}

void History::clear() {
    entries_.clear();
    disk_ = {};
    ++generation_;
}

void History::insert(Entry entry) {
    const auto is_newer = [&entry](const Entry& each) {
        return !entry.revision.is_local && !each.revision.is_local && is_older(entry.revision, each.revision);
    };
    const auto place = entry.revision.lineage.empty() ? std::ranges::find_if(entries_, is_newer) : entries_.end();
    entries_.insert(place, std::move(entry));
    fill_lineages();

    const auto is_firm = [](const Entry& each) { return !each.lapses(); };
    if (entries_.size() > kMaxRevisions)  // the oldest one, unless all others may lapse
        entries_.erase(entries_.begin() + (std::any_of(entries_.begin() + 1, entries_.end(), is_firm) ? 0 : 1));
    ++generation_;
}

void History::adopt(Entry entry) {
    auto& revision = entry.revision;
    std::erase_if(entries_, [&revision](const Entry& each) { return each.revision.id == revision.id; });
    revision.number = std::max(revision.number, last_number() + 1);
    insert(std::move(entry));
}

void History::receive(Time now, Entry entry) {
    if (entries_.empty() || entry.revision.lineage.empty())
        insert(std::move(entry));
    else if (contains(entry.revision.lineage, head(now)->revision.lineage))
        adopt(std::move(entry));
}

void History::merge_into_head(Time now, const Lineage& lineage) {
    auto& revision = entries_.at(static_cast<std::size_t>(head(now) - entries_.data())).revision;
    auto both = merged(revision.lineage, lineage);
    if (both == revision.lineage) return;
    revision.is_local = !both.front().is_shared;
    revision.lineage = std::move(both);
    ++generation_;
}

void History::record(Time now, Revision revision, const Blob& files) {
    const bool is_new = entries_.empty() || head(now)->files->hash != files->hash;
    if (is_new || !contains_shared(head(now)->revision.lineage, revision.lineage)) {
        revision.number = last_number() + 1;
        revision.lineage = child_of(merged(base(now), revision.lineage), files->hash, false);
        if (const auto* parent = unconfirmed_shared(now)) revision.confirm_within = *parent->lapses() - now;
        insert({std::move(revision), now, files});
    }
    on_written(*head(now));
}

// Former files may have come from a backup, so no other director takes them.
void History::record_start(Time now, Revision revision, const Blob& files) {
    const bool is_proposed =
        !entries_.empty() && head(now)->files->hash != files->hash && files->hash == disk_.proposed;
    if (is_proposed && entries_.back().files->hash == files->hash) on_written(entries_.back());  // it has lapsed
    if (is_proposed || is_outdated(now, files)) return;

    if (std::ranges::count(base(now), files->hash, &Ancestor::files) != 0) revision.is_reload = false;
    record(now, std::move(revision), files);
}

// The entries that record() has tied to a revision lapse at the same instant. Each gets a Confirmation of its own,
// because another member may have taken it.
void History::take_confirmations(Time now, ReplicatedSet& set) {
    for (const auto& item : set.all<Confirmation>()) {
        const auto confirmed = std::ranges::find(entries_, item.value.revision, id_of);
        if (confirmed == entries_.end() || !confirmed->lapses()) continue;

        const auto lapses = confirmed->lapses();
        for (auto entry = confirmed; entry != entries_.end(); ++entry) {
            if (entry->lapses() != lapses) continue;
            if (entry != confirmed) add_confirmation(now, set, entry->revision.id);
            entry->revision.confirm_within = {};
        }
        ++generation_;
    }
}

void History::update(Time now, ReplicatedSet& set, DirectorId self) {
    auto revisions = set.all<Revision>();
    std::ranges::sort(revisions, is_older, &Item<Revision>::value);
    const auto dues = set.all<DueRevision>();
    for (const auto& item : revisions) {
        const auto is_due = [&](const auto& due) {
            return due.value.revision == item.value.id && due.value.director == self;
        };
        if (item.blob && std::ranges::any_of(dues, is_due) && entry_of(item.value.id) == nullptr)
            receive(now, {item.value, item.added, item.blob});
    }

    take_confirmations(now, set);

    set.erase_if<DueRevision>([&](const auto& due) {
        const auto awaits_blob = [&due](const auto& item) { return item.value.id == due.value.revision && !item.blob; };
        if (std::ranges::any_of(revisions, awaits_blob)) return false;
        return due.value.director == self && (is_written(now) || head(now)->revision.id != due.value.revision);
    });

    const auto open = set.all<DueRevision>();
    for (const auto& item : revisions)
        if (std::ranges::none_of(open, [&](const auto& due) { return due.value.revision == item.value.id; }))
            set.erase(item.id);
}

void History::offer(Time now, ReplicatedSet& set, DirectorId member) const {
    for (const auto& entry : std::views::reverse(entries_)) {
        if (entry.has_lapsed(now)) continue;
        auto revision = entry.revision;
        revision.is_local = false;
        set.add(entry.applied, revision, entry.files);
        set.add(now, DueRevision{member, revision.id});
        if (!entry.lapses()) return;
    }
}

bool History::confirm(Time now, ReplicatedSet& set) const {
    if (entries_.empty() || !head(now)->lapses() || head(now)->has_lapsed(now)) return false;

    add_confirmation(now, set, head(now)->revision.id);
    if (const auto* parent = unconfirmed_shared(now); parent != nullptr && parent != head(now))
        add_confirmation(now, set, parent->revision.id);
    return true;
}

void commit(Time now, ReplicatedSet& set, const Revision& revision, const Blob& files,
            const std::vector<DirectorId>& directors) {
    if (revision.confirm_within == Duration{} && !revision.is_local)
        set.erase_if<DueRevision>(
            [&](const auto& due) { return std::ranges::count(directors, due.value.director) != 0; });
    set.add(now, revision, files);
    for (const auto director : directors)
        set.add(now, DueRevision{director, revision.id});
}

}  // namespace lvs::cluster
