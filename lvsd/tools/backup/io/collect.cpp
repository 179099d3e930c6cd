// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsctl backup`.
#include <fmt/core.h>
#include <grp.h>
#include <pwd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <filesystem>

#include "checkers/checkers.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/certificates/certificates.hpp"
#include "lvsd/cluster/replication/io/bundle_files.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"
#include "lvsd/director/handoff/handoff.hpp"
#include "lvsd/host/preflight/configured_paths.hpp"
#include "lvsd/tools/backup/io/backup.hpp"

namespace lvs::backup {
namespace {

bool is_packaged(const std::string& program) {
    if (program.starts_with("/usr/local/")) return false;
    return std::ranges::any_of(std::array{"/usr/", "/bin/", "/sbin/", "/lib/"},
                               [&program](const char* folder) { return program.starts_with(folder); });
}

// The parser reads most files itself, and lists them in its Sources. Only these are read later.
void add_late_files(const model::Config& config, const Matching& matching, std::set<std::string>& files) {
    const auto add = [&](const std::string& pattern) {
        const auto paths = pattern.starts_with('/') ? matching(pattern) : std::vector<std::string>();
        files.insert(paths.begin(), paths.end());
        return paths;
    };

    add(config.cluster.key_file);
    for (const auto& program : preflight::configured_paths(config))
        if (program.use == preflight::PathUse::run && !is_packaged(program.path)) add(program.path);
    for (const auto& service : config.services)
        for (const auto& pattern : service.certificates)
            for (const auto& path : add(pattern))
                std::ranges::for_each(director::key_files_of(path), add);
}

// A path that lvsd refuses stays in the list, so that the backup fails with its reason.
std::vector<std::string> plain_files_matching(const std::string& pattern) {
    auto out = config::files_matching(pattern);
    std::erase_if(out, [](const std::string& path) {
        const auto resolved = resolve_path(path);
        return resolved && !S_ISREG(resolved->about.st_mode);
    });
    return out;
}

Entry entry_like(const std::string& path, std::string text, Summary& summary) {
    auto about = permissions_of(path);
    if (!about) return {std::move(text)};
    if (!about->acl.empty()) {
        about->mode = without_group_rights(about->mode);
        summary.notes.push_back(path + " has an ACL, which the archive lacks. Set it again after a restore.");
    }

    const auto* user = ::getpwuid(about->owner->user);
    const auto* group = ::getgrgid(about->owner->group);
    return {std::move(text), about->mode, user != nullptr ? user->pw_name : std::to_string(about->owner->user),
            group != nullptr ? group->gr_name : std::to_string(about->owner->group),
            std::filesystem::is_directory(path)};
}

// A running lvsd may remove a blob after we have read the index.
Result<cluster::Store> read_whole_store(const std::string& state_dir) {
    if (::access((state_dir + "/cluster").c_str(), R_OK) != 0 && errno != ENOENT)
        return fail_errno(errno, "run this as root; cannot read " + state_dir);
    if (cluster::has_unfinished_restore(state_dir)) return refusal("a restore has not finished; run it again first");

    for (int attempts = 5;;) {
        auto read = cluster::read_store(state_dir);
        if (read.damaged.empty()) return std::move(read.store);
        if (--attempts == 0)
            return refusal(*read.damaged.begin() + " is damaged; restart lvsd, or make the backup on another director");
    }
}

// A restored lvsd would take any other files for a new configuration of the operator.
config::Loaded load_recorded(const Request& request, const cluster::Store& store) {
    for (const auto& entry : store.history) {
        if (entry.revision.id != store.disk.revision) continue;
        const auto texts =
            cluster::texts_of(cluster::decode<cluster::Bundle>(entry.files->text).value(), request.config);
        return config::load(request.config, checkers::kinds(), request.director, &texts);
    }
    return config::load(request.config, checkers::kinds(), request.director);
}

// Holds and choices describe a moment. On a rebuilt director they could leave a service without a master or a server.
Result<void> add_overrides(const Request& request, Entries& entries) {
    const auto path = request.state_dir + "/handoff";
    if (!std::filesystem::exists(path)) return {};

    const director::Machine machine{"backup", wall_offset_ns()};
    auto read = director::parse_handoff(read_file(path).value_or(""), machine);
    if (!read.damage.empty()) return refusal(fmt::format("{}: {}; restart lvsd", path, read.damage));

    auto& handoff = read.handoff;
    handoff.held.clear();
    handoff.choices.clear();
    handoff.has_left = false;
    handoff.is_forced = false;
    entries["state/handoff"] = {director::print_handoff(handoff, machine)};
    return {};
}

Result<void> add_state(const Request& request, cluster::Store store, Entries& entries) {
    store.owner = cluster::Owner::of_backup();
    // They could decrypt recorded sessions, so they must not outlive their four hours.
    std::erase_if(store.shared.items, [](const auto& item) {
        return item.second && item.second->kind == static_cast<std::uint8_t>(cluster::Kind::ticket_key);
    });

    const auto files = cluster::print_store(store, wall_offset_ns());
    for (const auto* name : cluster::kIndexes)
        entries[std::string("state/cluster/") + name] = {files.index};
    for (const auto& [checksum, blob] : files.blobs)
        entries["state/cluster/" + cluster::blob_name(checksum)] = {blob->text};

    if (const auto path = request.state_dir + "/cluster.key"; std::filesystem::exists(path)) {
        const auto key = read_file(path);
        if (!key) return std::unexpected(key.error());
        entries["state/cluster.key"] = {*key};
    }
    return add_overrides(request, entries);
}

Result<void> add_files(const config::Loaded& loaded, Entries& entries, Summary& summary) {
    const auto& sources = loaded.sources;
    auto paths = named_files(loaded, plain_files_matching);
    if (const auto& key = loaded.config->cluster.key_file; !key.empty() && !paths.contains(key))
        return refusal(key + " is missing; make the backup on another director");

    for (const auto& path : paths) {
        const auto source = std::ranges::find(sources.files, path, &config::Sources::File::path);
        const auto text =
            source != sources.files.end() ? Result<std::string>(source->text) : read_path(path, kMaxArchive);
        if (!text) return fail_to("cannot read " + path, text.error());
        entries[name_of_file(path)] = entry_like(path, *text, summary);
        summary.files.push_back(path);

        if (const auto allowed = check_replaceable(path); !allowed && is_refusal(allowed.error()))
            summary.notes.push_back(
                fmt::format("A restore here fails if it must replace {}: {}.", path, reason_of(allowed.error())));

        auto folder = std::filesystem::path(path).lexically_normal().parent_path();
        for (; folder.has_relative_path(); folder = folder.parent_path())
            if (std::filesystem::exists(folder) && !entries.contains(name_of_file(folder)))
                entries[name_of_file(folder)] = entry_like(folder, "", summary);
    }

    for (const auto& [pattern, matches] : sources.patterns)
        std::ranges::copy(plain_files_matching(pattern), std::inserter(paths, paths.end()));
    for (const auto& path : paths) {
        const auto text = read_path(path, config::kMaxFileSize);
        const auto archived = entries.find(name_of_file(path));
        if (!text || (archived != entries.end() && archived->second.text == *text)) continue;
        entries["edited" + std::filesystem::path(path).lexically_normal().string()] = {*text};
        summary.notes.push_back(
            path + " has edits that are not in force. They are in edited/ of the archive, and a restore skips them.");
    }
    return {};
}

std::string manifest_of(const Request& request, const Summary& summary) {
    boost::json::array files;
    for (const auto& path : summary.files)
        files.push_back(boost::json::object{{"path", path}, {"restricted", config::is_restricted(path)}});
    return serialize(boost::json::object{{"format", kFormat},
                                         {"version", kVersion},
                                         {"director", summary.director},
                                         {"taken_us", summary.taken_us},
                                         {"config", request.config},
                                         {"state_dir", request.state_dir},
                                         {"files", files}}) +
           '\n';
}

Result<void> write_archive(const std::string& path, const Entries& entries) {
    const auto bytes = pack(entries);
    if (!bytes) return std::unexpected(bytes.error());
    if (const auto again = unpack(*bytes); !again) return fail_in("the archive could not be restored", again.error());

    if (entries.contains(name_of_file(path)))
        return refusal(path + " is a part of the configuration; name another file");
    if (std::filesystem::is_symlink(path)) return refusal(path + " is a symbolic link; name the file itself");
    if (!std::filesystem::is_directory(std::filesystem::path(path).parent_path()))
        return refusal(fmt::format("cannot write {}: its folder does not exist", path));
    return save_archive(path, *bytes);
}

}  // namespace

std::set<std::string> named_files(const config::Loaded& loaded, const Matching& matching) {
    std::set<std::string> paths;
    config::Texts texts;
    for (const auto& file : loaded.sources.files) {
        paths.insert(file.path);
        texts.emplace(file.path, file.text);
    }

    add_late_files(*loaded.config, matching, paths);
    for (const auto& name : loaded.sources.named_directors)
        if (const auto other = config::load(loaded.sources.files.front().path, checkers::kinds(), name, &texts).config)
            add_late_files(*other, matching, paths);
    return paths;
}

config::Loaded load_in_force(const Request& request) {
    return load_recorded(request, read_whole_store(request.state_dir).value_or(cluster::Store()));
}

Result<Summary> back_up(const Request& request) {
    const auto store = read_whole_store(request.state_dir);
    if (!store) return std::unexpected(store.error());
    const auto loaded = load_recorded(request, *store);
    if (!loaded.config) return refusal(config::to_string(loaded.diagnostics.front()));

    Summary summary{request.director, wall_clock_ns() / 1000};
    if (store->history.empty())
        summary.notes.push_back(request.state_dir + " has no history. If lvsd uses another folder, add --state-dir.");

    Entries entries;
    auto done = add_files(loaded, entries, summary);
    if (done) done = add_state(request, *store, entries);
    entries["manifest.json"] = {manifest_of(request, summary)};
    if (done) done = write_archive(request.archive, entries);
    if (!done) return std::unexpected(done.error());
    return summary;
}

}  // namespace lvs::backup
