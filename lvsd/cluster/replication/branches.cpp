// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/branches.hpp"

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

namespace lvs::cluster {
namespace {

constexpr Duration kStarting = std::chrono::seconds(10);

bool is_usable(const Item<BranchEntry>& item) {
    const auto& lineage = item.value.revision.lineage;
    return item.blob && !lineage.empty() && lineage.front().files == item.blob->hash;
}

bool is_same_entry(const History::Entry& a, const History::Entry& b) {
    return a.revision.id == b.revision.id && a.revision.lineage == b.revision.lineage &&
           a.revision.confirm_within == b.revision.confirm_within;
}

// The head, the targets of a rollback and of a lapse, and the last entry for all members. The oldest is first.
std::vector<History::Entry> branch_of(Time now, const History& history) {
    const History::Entry* shared = nullptr;
    for (const auto& entry : history.entries())
        if (!entry.revision.is_local && !entry.lapses()) shared = &entry;
    const std::set wanted{history.head(now), history.find(now, 0), history.firm_head(), shared};

    std::vector<History::Entry> out;
    for (const auto& entry : history.entries())
        if (wanted.contains(&entry)) out.push_back(entry);
    return out;
}

}  // namespace

std::uint64_t Branches::generation() const {
    const auto& set = replica_.shared();
    return std::max({set.generation<Revision>(), set.generation<DueRevision>(), set.generation<Confirmation>(),
                     set.generation<BranchEntry>(), set.generation<Member>()});
}

// A director that joins has no history, and begins with the revision that is due.
void Branches::update(Time now) {
    read();
    if (!history_.entries().empty()) {
        merge_equal(now);
        for (const auto& branch : own_)
            catch_up(now, branch, true);
        for (const auto& branch : others_)
            catch_up(now, branch, false);
    }
    history_.update(now, replica_.shared(), replica_.id());

    forks_.clear();
    if (history_.entries().empty() || replica_.is_clone()) return;
    merge_equal(now);
    publish(now);
    record_own_files(now);
    find_forks(now);
}

// One lvsd writes a branch as a whole. A restored director has two, until it has seen its former one.
void Branches::read() {
    members_.clear();
    own_.clear();
    others_.clear();
    own_items_.clear();
    if (replica_.is_clone()) return;

    for (const auto& item : replica_.shared().all<Member>())
        if (item.value.id != replica_.id() && !replica_.removed().contains(item.value.id))
            members_.insert(item.value.id);

    std::map<std::uint64_t, std::vector<Item<BranchEntry>>> by_writer;
    for (auto& item : replica_.shared().all<BranchEntry>())
        by_writer[item.id.writer].push_back(std::move(item));

    for (const auto& [writer, items] : by_writer) {
        const auto& first = items.front().value;
        const bool is_member = members_.contains(first.director);
        const bool is_own = first.director == replica_.id() || (!is_member && first.name == replica_.name());

        std::vector<History::Entry> entries;
        for (const auto& item : items) {
            if (is_own) own_items_.push_back(item.id);
            if (is_usable(item)) entries.push_back({item.value.revision, item.added, item.blob});
        }
        if (!is_usable(items.back()) || (!is_own && !is_member)) continue;
        (is_own ? own_ : others_).push_back({first.director, first.name, History(std::move(entries), {})});
    }
}

void Branches::merge_equal(Time now) {
    auto differing = members_;
    for (const auto* branches : {&own_, &others_})
        for (const auto& branch : *branches) {
            const auto& head = *branch.history.head(now);
            if (head.lapses() || head.files->hash != history_.head(now)->files->hash) continue;
            history_.merge_into_head(now, head.revision.lineage);
            differing.erase(branch.director);
        }

    if (members_.empty() || !differing.empty() || history_.head(now)->lapses()) return;
    auto shared = history_.head(now)->revision.lineage.front();
    shared.is_shared = true;
    history_.merge_into_head(now, {shared});
}

// The entries before the one that it takes come along, so a rollback here goes to the parent.
void Branches::catch_up(Time now, const Branch& branch, bool is_own) {
    const auto& entries = branch.history.entries();
    const auto is_wanted = [&](const History::Entry& entry) {
        return is_successor(now, entry) && (is_own || !entry.revision.is_local || has_missed(branch, entry));
    };
    const auto end = std::find_if(entries.rbegin(), entries.rend(), is_wanted).base();

    for (auto entry = entries.begin(); entry != end; ++entry) {
        const auto& last = *(end - 1);
        if (!contains(last.revision.lineage, entry->revision.lineage)) continue;
        // A lapse must not put the local files of another director into force.
        if (last.lapses() ? is_wanted(*entry) : is_successor(now, *entry)) history_.adopt(*entry);
    }
}

bool Branches::has_missed(const Branch& branch, const History::Entry& entry) const {
    if (!entry.revision.is_reload || entry.applied >= started_ || &entry != &branch.history.entries().back())
        return false;
    return std::ranges::none_of(replica_.shared().all<OwnFiles>(), [&](const auto& item) {
        return item.value.director == replica_.name() && item.value.member == branch.name;
    });
}

bool Branches::is_successor(Time now, const History::Entry& entry) const {
    const auto& head = *history_.head(now);
    if (entry.has_lapsed(now) || entry.files->hash == head.files->hash) return false;
    if (!contains(entry.revision.lineage, head.revision.lineage)) return false;

    const auto* known = history_.entry_of(entry.revision.id);
    if (known == nullptr || !entry.lapses()) return true;
    // It has lapsed here. That is final, unless only the wall clock says so.
    return known->has_lapsed(started_) && now < started_ + kStarting;
}

void Branches::publish(Time now) {
    const auto wanted = members_.empty() ? std::vector<History::Entry>() : branch_of(now, history_);
    if (own_.size() == 1 && own_items_.size() == wanted.size()) {
        const auto& [director, name, history] = own_.front();
        const bool is_same = std::ranges::equal(history.entries(), wanted, is_same_entry);
        if (is_same && director == replica_.id() && name == replica_.name()) return;
    }

    for (const auto id : own_items_)
        replica_.shared().erase(id);
    for (const auto& entry : wanted)
        replica_.shared().add(entry.applied, BranchEntry{replica_.id(), replica_.name(), entry.revision}, entry.files);
}

void Branches::record_own_files(Time now) {
    std::set<std::string> names;
    for (const auto& branch : others_) {
        const auto& head = branch.history.head(now)->revision;
        if (head.is_local && !contains(history_.head(now)->revision.lineage, head.lineage)) names.insert(branch.name);
    }

    for (const auto& item : replica_.shared().all<OwnFiles>())
        if (item.value.director == replica_.name() && names.erase(item.value.member) == 0)
            replica_.shared().erase(item.id);
    for (const auto& name : names)
        replica_.shared().add(now, OwnFiles{replica_.name(), name});
}

// Nobody misses a revision that may still lapse.
void Branches::find_forks(Time now) {
    const auto& own = *history_.head(now);
    for (const auto& branch : others_) {
        const auto& other = *branch.history.head(now);
        if (other.files->hash == own.files->hash || contains(own.revision.lineage, other.revision.lineage)) continue;
        const bool is_missing = !contains_shared(own.revision.lineage, branch.history.firm_head()->revision.lineage);
        if (is_missing || !contains_shared(other.revision.lineage, history_.firm_head()->revision.lineage))
            forks_.push_back({branch.name, other.revision.number, is_missing});
    }
}

Lineage Branches::merged_heads(Time now) const {
    auto out = history_.entries().empty() ? Lineage() : history_.head(now)->revision.lineage;
    for (const auto& branch : others_)
        out = merged(std::move(out), branch.history.head(now)->revision.lineage);
    return out;
}

}  // namespace lvs::cluster
