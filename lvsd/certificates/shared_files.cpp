// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/shared_files.hpp"

#include <tuple>
#include <utility>

#include "lvsd/base/host.hpp"

namespace lvs::director {
namespace {

constexpr Duration kUntilFileIsRead = std::chrono::seconds(30);  // lvsd reads its files more often than this

bool is_orphan(const SharedFile& file, const TlsFacts& facts) {
    if (file.owner == SharedFile::kNobody) return true;
    return file.owner != facts.id && facts.members && !facts.members->contains(file.owner);
}

SharedFile as_orphan(SharedFile file) {
    file.owner = SharedFile::kNobody;
    file.is_removed = true;
    return file;
}

bool share_a_name(const tls::CertificateInfo& a, const tls::CertificateInfo& b) {
    return a.names == b.names || std::ranges::any_of(a.names, [&b](const auto& name) { return has_name(b, name); }) ||
           std::ranges::any_of(b.names, [&a](const auto& name) { return has_name(a, name); });
}

// The rank of a new item among the `items` of its path; 0 is the last. A certificate for other names is no renewal.
std::uint64_t rank_among(const std::vector<cluster::Item<SharedFile>>& items, const cluster::Item<SharedFile>& next,
                         bool is_changed) {
    std::uint64_t highest = 0, of_same_text = 0;
    bool has_others = false, is_renewal = false;
    for (const auto& item : items) {
        highest = std::max(highest, item.value.rank);
        if (item.blob->hash == next.blob->hash) of_same_text = std::max(of_same_text, item.value.rank);
        if (item.value.owner == next.value.owner) continue;
        has_others = true;
        is_renewal |= is_changed && share_a_name(item.value.info, next.value.info);
    }
    return is_renewal || !has_others ? highest + 1 : of_same_text;
}

std::string advice_on_orphan(const SharedFile& orphan, bool is_file_valid) {
    const std::string out = "; lvsd still uses the former certificate. Put that one back, or a renewed one";
    if (orphan.overwritten_on == 0 || !is_file_valid) return out;
    return out + ". To use the new file anyway, run `lvsctl apply --force` on " + orphan.owner_name;
}

}  // namespace

SharedFiles::Paths SharedFiles::by_path(const cluster::ReplicatedSet& set) {
    Paths out;
    for (const auto& item : set.all<SharedFile>())
        if (item.blob) out[item.value.path].push_back(item);
    return out;
}

Grade SharedFiles::grade_of(const CertificateFiles& local, const SharedFile& file) {
    return local.grade_of(file.info, file.is_self_signed);
}

SharedFiles::Merit SharedFiles::merit_of(const CertificateFiles& local, const SharedFile& file) {
    const auto hosts = local.count_hosts(file.info);
    return {hosts != 0, grade_of(local, file), hosts};
}

bool SharedFiles::is_downgrade(const CertificateFiles& local, const SharedFile& former, const SharedFile& next) {
    if (grade_of(local, former) == Grade::invalid) return false;
    auto both = next.info;
    both.names.insert(both.names.end(), former.info.names.begin(), former.info.names.end());
    return grade_of(local, next) < grade_of(local, former) || local.count_hosts(next.info) < local.count_hosts(both);
}

std::string SharedFiles::why_unused(const CertificateFiles& local, const SharedFile& file, const SharedFile& best) {
    if (file.rank != 0 && file.rank < best.rank) return {};
    if (grade_of(local, file) == Grade::invalid) return "the certificate has expired, or is not valid yet";
    if (merit_of(local, file) < merit_of(local, best) || is_downgrade(local, best, file))
        return "the certificate is self-signed, or lacks the host of a route";
    return {};
}

// The key of a removed director may have leaked, so its successor need not be newer.
bool SharedFiles::is_superseded(const Item& orphan, const Paths& paths, const TlsFacts& facts,
                                const CertificateFiles& local) {
    const auto& lost = orphan.value;
    const auto has_file = [&facts](const Item& item) {
        return !item.value.is_removed && !is_orphan(item.value, facts);
    };

    // A copy of equal rank may be overwritten at the same moment, and then each director would rely on the other.
    const auto least_rank = lost.overwritten_on == 0 ? lost.rank : lost.rank + 1;
    for (const auto& item : paths.at(lost.path))
        if (has_file(item) && item.blob->hash == orphan.blob->hash && item.value.rank >= least_rank) return true;

    const auto patterns = local.patterns_of(lost.path);
    if (patterns.empty()) return false;
    const auto is_successor = [&](const SharedFile& file) {
        if (grade_of(local, file) == Grade::invalid || (file.is_self_signed && !lost.is_self_signed)) return false;
        if (!std::ranges::includes(local.patterns_of(file.path), patterns)) return false;
        if (facts.removed.contains(lost.owner)) return true;
        const bool is_newer = file.info.begins > lost.info.begins;
        if (file.path != lost.path) return is_newer;
        // A rebuilt director may bring a new certificate from its CA, which has no rank yet.
        return file.rank > lost.rank || (file.rank == 0 && is_newer && !file.is_self_signed);
    };

    auto open = lost.info.names;
    for (const auto& [path, items] : paths)
        for (const auto& item : items) {
            if (!has_file(item) || !share_a_name(item.value.info, lost.info) || !is_successor(item.value)) continue;
            std::erase_if(open, [&item](const auto& name) { return has_name(item.value.info, name); });
            if (open.empty()) return true;
        }
    return false;
}

SharedFiles::Items SharedFiles::with_own(Items items, const TlsFacts& facts, const CertificateFiles& local,
                                         const std::string& path) const {
    const auto& file = local.files_.at(path);
    if (file.text.empty()) return items;

    const auto own = std::ranges::find(items, facts.id, [](const Item& item) { return item.value.owner; });
    if (own != items.end() && own->blob->text == file.text) {
        if (own->value.is_removed != local.is_removed(path) || own->value.is_self_signed != file.is_self_signed)
            own->id = {};
        own->value.is_removed = local.is_removed(path);
        own->value.is_self_signed = file.is_self_signed;
        return items;
    }

    const auto is_known = [this](const std::string& pattern) { return known_patterns_.contains(pattern); };
    const bool has_appeared = !known_paths_.contains(path) && std::ranges::any_of(local.patterns_of(path), is_known);
    Item next{{},
              {},
              {path, facts.id, facts.name, 0, file.info, local.is_removed(path), file.is_self_signed},
              cluster::make_blob(file.text)};
    const bool is_alone = facts.members && facts.members->empty();

    if (own != items.end() && is_downgrade(local, own->value, next.value)) {
        *own = {{}, {}, as_orphan(own->value), own->blob};
        own->value.overwritten_on = facts.id;
    }

    next.value.rank = rank_among(items, next, own != items.end() || has_appeared || is_alone);
    if (own != items.end() && own->value.owner == facts.id) items.erase(own);
    items.push_back(std::move(next));
    return items;
}

void SharedFiles::publish(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local,
                          const std::set<std::string>& except) {
    auto paths = by_path(set);
    for (const auto& [path, file] : local.files_) {
        if (except.contains(path)) continue;
        const auto wanted = with_own(paths[path], facts, local, path);
        for (const auto& item : paths[path])
            if (std::ranges::count(wanted, item.id, &Item::id) == 0) set.erase(item.id);
        for (const auto& item : wanted)
            if (item.id == cluster::ItemId{}) written_.insert(set.add(now, item.value, item.blob));
    }
}

// If a member sends an item of this director that is not known here, then this director has lost its state. The first
// call comes before any member has sent something. So two directors that both lack a file do not rely on each other.
void SharedFiles::mark_lost_files(cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local) {
    const auto known = std::exchange(written_, {});
    for (auto item : set.all<SharedFile>()) {
        auto& file = item.value;
        if (file.owner != facts.id || !item.blob) continue;

        // A file from a backup is no renewal of the one that this director had.
        const bool is_replaced = facts.is_restored && !local.is_on_disk(file.path, item.blob->text);
        const bool is_lost =
            has_begun_ ? !known.contains(item.id) : is_replaced || local.patterns_of(file.path).empty();
        const bool is_missing = !has_begun_ && !local.files_.contains(file.path);

        if (is_lost || is_missing) {
            file.is_removed = true;
            set.erase(item.id);
            item.id = set.add(item.added, is_lost ? as_orphan(file) : file, item.blob);
        }
        written_.insert(item.id);
    }
}

void SharedFiles::use(CertificateFiles& files, const Item& item) {
    const auto& path = item.value.path;
    for (const auto& pattern : files.patterns_of(path)) {
        auto& paths = files.found_[pattern];
        if (!std::ranges::binary_search(paths, path) && std::ranges::count(paths, path) == 0)  // mostly sorted
            paths.insert(std::ranges::find_if(paths, [&path](const std::string& each) { return each > path; }), path);
        files.files_[path];
    }

    const auto found = files.files_.find(path);
    if (found == files.files_.end()) return;
    auto& file = found->second;
    file = {file.stamp, item.blob->text, item.value.info, file.fault, false, item.value.owner_name};
    file.is_self_signed = item.value.is_self_signed;
    if (item.value.is_removed) file.holders = {SharedFile::kNobody};
}

// `items` are those of one path, and not empty.
void SharedFiles::use_best(CertificateFiles& files, const Items& items, const TlsFacts& facts,
                           const CertificateFiles& local) {
    const auto best = std::ranges::max(items, {}, [&local](const Item& item) {
        const auto& each = item.value;
        return std::tuple(merit_of(local, each), each.rank, each.info.begins, each.info.expires, item.blob->hash,
                          ~each.owner);
    });
    const auto& path = best.value.path;
    auto copies = items;
    std::erase_if(copies,
                  [&](const Item& item) { return item.value.is_removed || item.blob->hash != best.blob->hash; });
    use(files, best.value.is_removed && !copies.empty() ? copies.front() : best);
    if (!files.files_.contains(path)) return;

    auto& file = files.files_.at(path);
    for (const auto& copy : copies)
        file.holders.insert(copy.value.owner);
    if (local.is_removed(path) && !copies.empty()) {
        file.fault.clear();
        files.gone_.erase(path);
    }
    if (!file.fault.empty()) return;

    const auto is_orphaned = [&facts](const Item& item) { return is_orphan(item.value, facts); };
    const bool is_lost = is_orphaned(best) && std::ranges::all_of(copies, is_orphaned);
    const SharedFile* unused = nullptr;  // this director's file, or else that of another one
    for (const auto& item : items)
        if (!item.value.is_removed && !is_orphaned(item) && item.blob->hash != best.blob->hash &&
            (unused == nullptr || item.value.owner == facts.id))
            unused = &item.value;

    // A stale copy is no fault. A file that the operator may expect to be in use is one.
    const auto why = unused != nullptr && unused->owner == facts.id ? why_unused(local, *unused, best.value) : "";
    const bool is_needed = !file.info.names.empty() && (local.hosts_.empty() || local.count_hosts(file.info) != 0);
    if (why.empty() && !(is_lost && is_needed)) return;

    if (!is_lost)
        file.fault = why + "; lvsd uses the one from " + file.director + ". Put the right file on all directors";
    else if (unused == nullptr)
        files.gone_.emplace(path, file.info.names.front());
    else
        file.fault = (why.empty() ? "the file on " + unused->owner_name + " has an older or worse certificate" : why) +
                     advice_on_orphan(best.value, grade_of(local, *unused) != Grade::invalid);
}

std::string SharedFiles::uncovered_name(const CertificateFiles& files, const TlsFacts& facts, const SharedFile& lost) {
    const auto is_reachable = [&facts](std::uint64_t holder) { return holder == facts.id || facts.reaches(holder); };
    for (const auto& name : lost.info.names) {
        const auto covers = [&](const auto& entry) {
            const auto& file = entry.second;
            return has_name(file.info, name) && files.grade_of(file) >= grade_of(files, lost) &&
                   std::ranges::any_of(file.holders, is_reachable);
        };
        if (std::ranges::none_of(files.files(), covers)) return name;
    }
    return {};
}

CertificateFiles SharedFiles::merged(Paths paths, const TlsFacts& facts, const CertificateFiles& local,
                                     MissingFiles missing) const {
    auto files = local;
    for (const auto& [path, file] : local.files_)
        paths[path] = with_own(std::move(paths[path]), facts, local, path);

    Items removed;
    for (const auto& [path, items] : paths) {
        Items usable;
        for (const auto& item : items) {
            if (item.value.owner == facts.id && !local.files_.contains(path)) {
                if (!has_begun_ || in_use_.files_.contains(path)) removed.push_back(item);
            } else if (!is_orphan(item.value, facts) ||
                       (item.value.info.expires >= local.now_ && !is_superseded(item, paths, facts, local))) {
                usable.push_back(item);
            }
        }
        if (!usable.empty()) use_best(files, usable, facts, local);
    }

    // The same guards as in CertificateReader, for files that were removed while lvsd did not run.
    const auto has_no_file = [&local](const std::string& pattern) {
        return !local.found_.contains(pattern) || local.found_.at(pattern).empty();
    };
    for (const auto& item : removed) {
        const auto& path = item.value.path;
        const auto patterns = local.patterns_of(path);
        const auto name = uncovered_name(files, facts, item.value);
        if (patterns.empty() || name.empty()) continue;
        if (missing != MissingFiles::retain && std::ranges::none_of(patterns, has_no_file)) continue;
        use_best(files, paths.at(path), facts, local);
        files.gone_.emplace(path, name);
    }

    files.update_faults();
    return files;
}

CertificateFiles SharedFiles::preview(const cluster::ReplicatedSet& set, const TlsFacts& facts,
                                      CertificateFiles candidate, MissingFiles missing) const {
    candidate.now_ = std::max(candidate.now_, in_use_.now_);
    return merged(by_path(set), facts, candidate, missing);
}

// update() shares the files in force. Both would otherwise overwrite each other's item.
void SharedFiles::offer(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts,
                        const CertificateFiles& candidate) {
    publish(now, set, facts, candidate, known_paths_);
    for (const auto& [path, file] : candidate.files_)
        if (!known_paths_.contains(path))
            spared_[path] = now + (in_use_.patterns_of(path).empty() ? kUnusedLife : kUntilFileIsRead);
}

void SharedFiles::choose_stand_ins(const cluster::ReplicatedSet& set, const std::set<std::string>& awaited) {
    stand_ins_.clear();
    if (awaited.empty()) return;

    const auto merit = [this](const Item& item) {
        const auto file = in_use_.files_.find(item.value.path);
        const bool is_in_use = file != in_use_.files_.end() && file->second.text == item.blob->text;
        return std::tuple(is_in_use, grade_of(in_use_, item.value), item.value.info.expires);
    };
    auto items = set.all<SharedFile>();
    std::erase_if(items,
                  [this](const Item& item) { return !item.blob || !is_valid_at(item.value.info, in_use_.now_); });
    std::ranges::stable_sort(items, std::greater(), merit);

    std::map<std::string, const Item*> best;  // by a name in the certificate
    for (const auto& item : items)
        for (const auto& name : item.value.info.names)
            best.emplace(name, &item);

    for (const auto& host : awaited)
        for (const auto& name : {host, wildcard_of(host)})
            if (const auto found = best.find(name); found != best.end()) stand_ins_.emplace(host, *found->second);
}

cluster::Blob SharedFiles::stand_in(const std::string& host) const {
    const auto found = stand_ins_.find(host);
    return found == stand_ins_.end() ? nullptr : found->second.blob;
}

void SharedFiles::erase_unused(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts,
                               const CertificateFiles& local, bool is_forced) {
    std::set<cluster::ItemId> needed;
    for (const auto& [host, item] : stand_ins_)
        needed.insert(item.id);

    const auto paths = by_path(set);
    std::map<std::string, Time> spared;
    set.erase_if<SharedFile>([&](const Item& item) {
        const auto& file = item.value;
        if (!item.blob) return false;  // a member may still have it
        if (file.owner != facts.id) return is_orphan(file, facts) && is_superseded(item, paths, facts, local);
        if (local.files_.contains(file.path) || in_use_.gone_.contains(file.path)) return false;
        if (needed.contains(item.id) && !is_forced) return false;

        auto until = local.patterns_of(file.path).empty() ? now + kUnusedLife : now;
        if (const auto found = spared_.find(file.path); found != spared_.end()) until = found->second;
        if (until > now) spared.emplace(file.path, until);
        return until <= now;
    });
    spared_ = std::move(spared);
}

// One command is enough if the file was overwritten on several directors. Nothing gives way to an invalid file.
void SharedFiles::erase_overwritten(cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local) {
    std::set<std::string> paths;
    for (const auto& item : set.all<SharedFile>())
        if (item.value.overwritten_on == facts.id) paths.insert(item.value.path);
    for (const auto& [path, file] : local.files_)
        if (local.grade_of(file) == Grade::invalid) paths.erase(path);
    set.erase_if<SharedFile>(
        [&paths](const Item& item) { return item.value.overwritten_on != 0 && paths.contains(item.value.path); });
}

void SharedFiles::update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                         CertificateFiles local, const std::set<std::string>& awaited) {
    const bool is_forced = missing_ == MissingFiles::remove_also_overwritten;
    local.now_ = wall;
    mark_lost_files(set, facts, local);
    if (facts.is_settled) publish(now, set, facts, local, {});  // a rank must exceed those of the other directors
    if (is_forced) erase_overwritten(set, facts, local);

    auto next = merged(by_path(set), facts, local, has_begun_ ? missing_ : MissingFiles::retain);
    // A director with a wrong clock may have replaced a valid item with an invalid one.
    for (auto& [path, file] : next.files_) {
        const auto former = in_use_.files_.find(path);
        if (former == in_use_.files_.end() || file.text.empty() || is_valid_at(file.info, wall)) continue;
        if (!is_valid_at(former->second.info, wall)) continue;
        const auto director = std::exchange(file, former->second).director;
        file.fault =
            "the file on " + director +
            " has expired, or is not valid yet; lvsd uses the former certificate until it restarts. Check the clocks";
        next.update_faults();
    }

    in_use_ = std::move(next);
    choose_stand_ins(set, awaited);
    missing_ = MissingFiles::retain;
    has_begun_ = true;

    if (!facts.is_settled) return;
    known_patterns_ = local.patterns_;
    known_paths_.clear();
    for (const auto& [path, file] : local.files_)
        if (!file.text.empty()) known_paths_.insert(path);
    erase_unused(now, set, facts, local, is_forced);
}

}  // namespace lvs::director
