// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/tls/shared_files.hpp"

#include <tuple>
#include <utility>

#include "lvsd/base/host.hpp"

namespace lvs::director {
namespace {

constexpr Duration kUntilFileIsRead = std::chrono::seconds(30);  // lvsd reads its files more often than this

auto precedence_of(const cluster::Item<SharedFile>& item) {
    return std::tuple(item.value.rank, item.value.info.begins, item.value.info.expires, item.blob->hash,
                      ~item.value.owner);
}

// A name of the certificate that no file covers; empty: there is none.
std::string uncovered_name(const CertificateFiles& files, const proxy::CertificateInfo& info) {
    for (const auto& name : info.names) {
        const auto covers = [&name](const auto& entry) {
            const auto& names = entry.second.info.names;
            return std::ranges::count(names, name) + std::ranges::count(names, wildcard_of(name)) != 0;
        };
        if (std::ranges::none_of(files.files(), covers)) return name;
    }
    return {};
}

}  // namespace

SharedFiles::Paths SharedFiles::by_path(const cluster::ReplicatedSet& set) {
    Paths out;
    for (const auto& item : set.all<SharedFile>())
        if (item.blob) out[item.value.path].push_back(item);
    return out;
}

std::optional<SharedFile> SharedFiles::missing_item(const Items& items, const TlsFacts& facts,
                                                    const CertificateFiles& local, const std::string& path) const {
    const auto& file = local.files_.at(path);
    if (file.text.empty()) return std::nullopt;
    const auto is_known = [this](const std::string& pattern) { return known_patterns_.contains(pattern); };
    bool is_new = !known_paths_.contains(path) && std::ranges::any_of(local.patterns_of(path), is_known);
    SharedFile out{path, facts.id, facts.name, 0, file.info, local.is_removed(path)};
    for (const auto& item : items) {
        if (item.value.owner != facts.id) continue;
        out.rank = item.value.rank;
        if (item.blob->text == file.text)
            return item.value.is_removed == out.is_removed ? std::nullopt : std::optional(out);
        is_new = true;
    }
    for (const auto& item : items)
        out.rank = std::max(out.rank, item.value.rank + (is_new ? 1 : 0));
    return out;
}

void SharedFiles::publish(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local,
                          const std::set<std::string>& except) const {
    auto paths = by_path(set);
    for (const auto& [path, file] : local.files_) {
        const auto item = except.contains(path) ? std::nullopt : missing_item(paths[path], facts, local, path);
        if (!item) continue;
        for (const auto& former : paths[path])
            if (former.value.owner == facts.id) set.erase(former.id);
        set.add(now, *item, cluster::make_blob(file.text));
    }
}

void SharedFiles::use(CertificateFiles& out, const cluster::Item<SharedFile>& item) {
    const auto& path = item.value.path;
    for (const auto& pattern : out.patterns_of(path)) {
        auto& paths = out.found_[pattern];
        if (!std::ranges::binary_search(paths, path) && std::ranges::count(paths, path) == 0)  // mostly sorted
            paths.insert(std::ranges::find_if(paths, [&path](const std::string& each) { return each > path; }), path);
        out.files_[path];
    }
    const auto found = out.files_.find(path);
    if (found == out.files_.end()) return;
    auto& file = found->second;
    file = {file.stamp, item.blob->text, item.value.info, file.fault, false, item.value.owner_name};
}

CertificateFiles SharedFiles::merged(Paths paths, const TlsFacts& facts, const CertificateFiles& local,
                                     bool is_reload) const {
    auto out = local;
    for (const auto& [path, file] : local.files_)
        if (auto item = missing_item(paths[path], facts, local, path))
            paths[path].push_back({{}, {}, *std::move(item), cluster::make_blob(file.text)});
    Items removed;
    for (auto& [path, items] : paths) {
        const auto own = std::ranges::find(items, facts.id, [](const auto& item) { return item.value.owner; });
        if (own != items.end() && !local.files_.contains(path)) {
            if (items.size() == 1 && (!has_begun_ || in_use_.files_.contains(path))) removed.push_back(*own);
            items.erase(own);
        }
        if (items.empty()) continue;
        const auto best = std::ranges::max(items, {}, precedence_of);
        const auto copy = std::ranges::find_if(items, [&](const auto& item) {
            return item.value.owner != facts.id && !item.value.is_removed && item.blob->hash == best.blob->hash;
        });
        const bool has_copy = local.is_removed(path) && copy != items.end();
        use(out, has_copy ? *copy : best);
        if (!has_copy) continue;
        out.files_.at(path).fault.clear();
        out.gone_.erase(path);
    }
    // The same guards as in CertificateReader, for files that were removed while lvsd did not run.
    const auto has_no_file = [&local](const std::string& pattern) {
        return !local.found_.contains(pattern) || local.found_.at(pattern).empty();
    };
    for (const auto& item : removed) {
        const auto patterns = local.patterns_of(item.value.path);
        const auto name = uncovered_name(out, item.value.info);
        if (patterns.empty() || name.empty() || (is_reload && std::ranges::none_of(patterns, has_no_file))) continue;
        use(out, item);
        out.gone_.emplace(item.value.path, name);
    }
    out.update_faults();
    return out;
}

CertificateFiles SharedFiles::preview(const cluster::ReplicatedSet& set, const TlsFacts& facts,
                                      const CertificateFiles& candidate) const {
    return merged(by_path(set), facts, candidate, true);
}

// update() shares the files in force. Both would otherwise overwrite each other's item.
void SharedFiles::offer(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts,
                        const CertificateFiles& candidate) {
    publish(now, set, facts, candidate, known_paths_);
    for (const auto& [path, file] : candidate.files_)
        if (!known_paths_.contains(path))
            spared_[path] = now + (in_use_.patterns_of(path).empty() ? kUnusedLife : kUntilFileIsRead);
}

void SharedFiles::update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                         const CertificateFiles& local) {
    if (facts.is_settled) publish(now, set, facts, local, {});  // a rank must exceed those of the other directors
    in_use_ = merged(by_path(set), facts, local, std::exchange(is_reloaded_, false) && has_begun_);
    in_use_.now_ = wall;
    in_use_.update_faults();
    has_begun_ = true;
    if (!facts.is_settled) return;
    known_patterns_ = local.patterns_;
    known_paths_.clear();
    for (const auto& [path, file] : local.files_)
        if (!file.text.empty()) known_paths_.insert(path);
    std::map<std::string, Time> spared;
    set.erase_if<SharedFile>([&](const auto& item) {
        const auto& file = item.value;
        // A director that is gone for good cannot erase its items.
        if (file.owner != facts.id)
            return !facts.reaches(file.owner) && file.info.expires < wall && now - item.added >= kUnusedLife;
        if (local.files_.contains(file.path) || in_use_.gone_.contains(file.path)) return false;
        auto until = local.patterns_of(file.path).empty() ? now + kUnusedLife : now;
        if (const auto found = spared_.find(file.path); found != spared_.end()) until = found->second;
        if (until > now) spared.emplace(file.path, until);
        return until <= now;
    });
    spared_ = std::move(spared);
}

}  // namespace lvs::director
