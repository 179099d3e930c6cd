// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsctl restore`.
#include <fmt/format.h>
#include <fnmatch.h>
#include <grp.h>
#include <pwd.h>
#include <sys/file.h>

#include <algorithm>
#include <boost/json.hpp>
#include <filesystem>

#include "checkers/checkers.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/this_host.hpp"
#include "lvsd/base/io/warden_link.hpp"
#include "lvsd/cluster/replication/io/bundle_files.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/director/handoff/handoff.hpp"
#include "lvsd/director/reload/io/cluster_files.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "lvsd/tools/backup/io/backup.hpp"

namespace lvs::backup {
namespace {

std::string still_running() {
    return fmt::format("lvsd or its warden is running; stop it first: {}", this_host().stop);
}

struct Plan {
    std::string config{}, state_dir{};
    std::map<std::string, std::optional<Entry>> files{};  // by path; absent: it must go
    Entries folders{};                                    // as the archive has them
    std::set<std::string> secrets{};
    Summary summary{};
    model::Config restored{};
    cluster::Store store{};
};

// ---- the archive ------------------------------------------------------------------------------------------

// Takes the state out of `rest`.
Result<void> plan_state(Entries& rest, Plan& plan) {
    const auto take = [&](const std::string& name) {
        auto& file = plan.files[plan.state_dir + '/' + name];
        if (const auto found = rest.extract("state/" + name)) file = Entry{found.mapped().text};
        return file ? file->text : std::string();
    };

    bool is_whole = true;
    const auto read_blob = [&](std::uint64_t checksum) {
        auto text = take("cluster/" + cluster::blob_name(checksum));
        is_whole = is_whole && hash_of(text) == checksum;
        return text;
    };
    for (const auto* name : cluster::kIndexes) {
        const auto index = take(std::string("cluster/") + name);
        auto store = cluster::parse_store(index, read_blob, monotonic_now(), wall_offset_ns());
        if (!store || !is_whole) return refusal("its state is damaged, or has the format of another version of lvsd");
        plan.store = *std::move(store);
    }

    take("cluster.key");
    if (const auto handoff = take("handoff"); !handoff.empty() && !director::parse_handoff(handoff, {}).damage.empty())
        return refusal("its overrides are damaged");

    std::error_code ignored;
    for (const auto& former : std::filesystem::directory_iterator(plan.state_dir + "/cluster", ignored))
        plan.files.try_emplace(former.path().string());
    return {};
}

// Takes the files that the configuration names out of `rest`. A file with a relative name stays beside the main file.
Result<void> plan_files(const boost::json::value& manifest, Entries& rest, Plan& plan) {
    config::Texts texts;
    std::set<std::string> restricted;
    for (const auto& each : manifest.at("files").as_array()) {
        const std::string path(each.at("path").as_string());
        if (!path.starts_with('/') || !rest.contains(name_of_file(path))) return refusal("it lacks " + path);
        texts.emplace(path, rest.at(name_of_file(path)).text);
        if (each.at("restricted").as_bool()) restricted.insert(path);
    }

    const auto loaded =
        config::load(std::string(manifest.at("config").as_string()), checkers::kinds(), plan.summary.director, &texts);
    if (!loaded.config)
        return refusal("this lvsd refuses its configuration: " + config::to_string(loaded.diagnostics.front()));
    plan.restored = *loaded.config;

    const auto matching = [&texts](const std::string& pattern) {
        std::vector<std::string> out;
        for (const auto& [path, text] : texts)
            if (::fnmatch(pattern.c_str(), path.c_str(), FNM_PATHNAME | FNM_PERIOD) == 0) out.push_back(path);
        return out;
    };
    const auto folder = std::filesystem::path(plan.config).parent_path();
    const auto& sources = loaded.sources.files;
    std::set<std::string> taken;
    for (const auto& path : named_files(loaded, matching)) {
        if (!texts.contains(path)) continue;  // only this machine has it
        auto place = path;
        if (const auto source = std::ranges::find(sources, path, &config::Sources::File::path); source != sources.end())
            place = source->name.empty() ? plan.config : (folder / source->name).string();
        plan.files[place] = rest.at(name_of_file(path));
        plan.summary.files.push_back(place);
        if (restricted.contains(path)) plan.secrets.insert(place);
        taken.insert(name_of_file(path));
    }

    if (!plan.files.contains(plan.config)) return refusal("it has no configuration");
    std::erase_if(rest, [&taken](const auto& entry) { return taken.contains(entry.first); });

    for (const auto& pattern : loaded.sources.written_patterns)
        for (const auto& path : config::files_matching(folder / pattern))
            plan.files.try_emplace(path);
    return {};
}

Result<Plan> plan_of(Entries rest, const Request& request) {
    Entries folders;
    for (const auto& entry : rest)
        if (entry.second.is_folder) folders.insert(entry);
    std::erase_if(rest, [](const auto& entry) { return entry.second.is_folder || entry.first.starts_with("edited/"); });

    const auto found = rest.extract("manifest.json");
    if (!found) return refusal("it has no manifest.json");
    const auto manifest = boost::json::parse(found.mapped().text);
    const auto text = [&manifest](const char* key) { return std::string(manifest.at(key).as_string()); };
    if (manifest.at("format").as_int64() != kFormat) return refusal("it needs lvsd " + text("version"));

    Plan plan{.config = request.config.empty() ? text("config") : request.config,
              .state_dir = request.state_dir.empty() ? text("state_dir") : request.state_dir,
              .folders = std::move(folders),
              .summary = {text("director"), manifest.at("taken_us").as_int64()}};
    if (!plan.config.starts_with('/') || !plan.state_dir.starts_with('/')) return refusal("its paths are not absolute");

    auto done = plan_files(manifest, rest, plan);
    if (done) done = plan_state(rest, plan);
    if (!done) return std::unexpected(done.error());
    if (!rest.empty())
        return refusal(fmt::format("it has {}, which its configuration does not name", rest.begin()->first));
    return plan;
}

// ---- the other directors ----------------------------------------------------------------------------------

std::set<std::string> other_members(const cluster::Store& store) {
    std::set<std::string> out;
    cluster::ReplicatedSet shared;
    if (!shared.merge(store.taken, store.shared)) return out;
    for (const auto& member : shared.all<cluster::Member>())
        if (member.value.id != store.owner.director) out.insert(member.value.name);
    return out;
}

bool changes_key(const Plan& plan, const Request& request) {
    const auto present = config::load(plan.config, checkers::kinds(), request.director).config;
    const auto key = director::read_key(present ? present->cluster : plan.restored.cluster, plan.state_dir);
    const auto& path = plan.restored.cluster.key_file;
    const auto next = plan.files.find(path.empty() ? plan.state_dir + "/cluster.key" : path);
    if (!key || key->empty() || next == plan.files.end()) return false;
    const auto text = next->second ? next->second->text : "";
    return text.substr(0, text.find_last_not_of(" \t\r\n") + 1) != *key;
}

// How the other members will treat the restored director. Empty: no trouble is known. Only a running lvsd has a link to
// them, so this judges by the state that lvsd has stored last.
std::string cluster_notice(const Plan& plan, const Request& request) {
    if (cluster::is_clone(plan.store, {.director = 1, .has_key = true}, preflight::read_addresses()))
        return "This machine has the address of no member in the archive, so it starts as a clone, outside of the "
               "cluster.";

    const auto present = cluster::read_store(plan.state_dir).store;
    const auto members = other_members(present);
    if (members.empty() || present.owner == cluster::Owner::of_backup()) return {};

    const auto unless = fmt::format("Unless you restore the archive on {}, too, ", fmt::join(members, ", "));
    if (changes_key(plan, request))
        return unless +
               "the cluster refuses this director: the archive lacks the present key. lvsctl cluster join gets it.";

    const cluster::History ours(present.history, {}), archived(plan.store.history, {});
    const auto *head = ours.firm_head(), *next = archived.firm_head();
    if (head == nullptr || next == nullptr || head->files->hash == next->files->hash ||
        !cluster::contains(head->revision.lineage, next->revision.lineage))
        return {};
    return unless +
           fmt::format("this director returns to the newer configuration {}. lvsctl rollback takes a cluster back.",
                       head->revision.number);
}

// ---- this machine -----------------------------------------------------------------------------------------

// Returns whether this machine is as the package leaves it, even if lvsd has run since.
bool is_blank(const Plan& plan, const Request& request) {
    if (std::filesystem::exists(plan.state_dir + "/cluster.key")) return false;
    if (cluster::read_store(plan.state_dir).store.history.size() > 1) return false;
    if (!std::filesystem::exists(plan.config)) return true;
    const auto present = config::load(plan.config, checkers::kinds(), request.director).config;
    return present && present->routers.empty() && present->services.empty();
}

// Drops the files from the plan that are as they should be. Returns the texts that the others would lose.
Result<config::Texts> compare_with_disk(Plan& plan, const Request& request) {
    const bool has_nothing = is_blank(plan, request);
    config::Texts out;
    for (auto& [path, next] : std::exchange(plan.files, {})) {
        const auto present = read_path(path, kMaxArchive);
        if (!present && present.error().code != std::errc::no_such_file_or_directory)
            return fail_to("cannot replace " + path, present.error());

        if (present) {
            if (next && next->text == *present) continue;
            const bool is_own = path == plan.config || path.starts_with(plan.state_dir + "/cluster/") ||
                                path == plan.state_dir + "/handoff";
            if (!request.force && !(has_nothing && is_own))
                return refusal(
                    fmt::format("the archive would replace or remove {}; to restore it anyway, add --force", path));
            out.emplace(path, *present);
        }

        const auto allowed = check_replaceable(path, next ? LastLink::follow : LastLink::stay);
        if (!allowed) return fail_to("cannot replace " + path, allowed.error());
        plan.files.emplace(path, std::move(next));
    }
    return out;
}

// The caller takes the place of a user or a group that this machine lacks.
Permissions permissions_on_this_machine(const std::string& path, const Entry& entry, Summary& summary) {
    if (entry.user.empty()) return {.mode = entry.mode, .owner = {{::geteuid(), ::getegid()}}};

    const auto* user = ::getpwnam(entry.user.c_str());
    const auto* group = ::getgrnam(entry.group.c_str());
    const auto user_id = user != nullptr ? std::optional<std::uint64_t>(user->pw_uid) : parse_number(entry.user);
    const auto group_id = group != nullptr ? std::optional<std::uint64_t>(group->gr_gid) : parse_number(entry.group);
    const Permissions::Owner owner{.user = static_cast<uid_t>(user_id.value_or(::geteuid())),
                                   .group = static_cast<gid_t>(group_id.value_or(::getegid()))};
    if (user_id && group_id) return {.mode = entry.mode, .owner = owner};

    summary.notes.push_back(
        fmt::format("{} cannot get its owner {}:{} on this machine.", path, entry.user, entry.group));
    return {.mode = without_group_rights(entry.mode), .owner = owner};
}

// Makes a missing folder and those above it. They get their permissions from the archive, or else `mode` and 0755.
Result<void> stage_folder(FileTransaction& transaction, const std::filesystem::path& folder, mode_t mode, Plan& plan) {
    if (!folder.has_relative_path() || permissions_of(folder)) return {};
    if (auto made = stage_folder(transaction, folder.parent_path(), 0755, plan); !made) return made;

    const auto archived = plan.folders.find(name_of_file(folder));
    if (archived == plan.folders.end()) return transaction.make_folders(folder, {.mode = mode});

    auto permissions = permissions_on_this_machine(folder, archived->second, plan.summary);
    permissions.mode &= 0775U;

    // The folder of a user gets its files with the rights of that user.
    if (permissions.owner->user != 0 && (permissions.mode & S_IWUSR) == 0) {
        permissions.mode |= S_IWUSR;
        plan.summary.notes.push_back(fmt::format("{} is now writable for its owner.", folder.string()));
    }
    if (auto made = transaction.make_folders(folder, permissions); !made) return made;

    if (const auto made = permissions_of(folder); made && made->owner->user != permissions.owner->user)
        plan.summary.notes.push_back(fmt::format("{} now belongs to the owner of the folder above it, and not to {}.",
                                                 folder.string(), archived->second.user));
    return {};
}

Result<void> stage_file(FileTransaction& transaction, const std::string& path, const Entry& entry, Plan& plan) {
    const auto folder = std::filesystem::path(path).parent_path();
    if (auto made = stage_folder(transaction, folder, 0755, plan); !made) return made;

    // A secret that only its folder has protected must not become readable by everybody.
    auto permissions = permissions_on_this_machine(path, entry, plan.summary);
    if (plan.secrets.contains(path) && (permissions.mode & S_IROTH) != 0) {
        const auto target = resolve_path(path);
        if (!target || !config::is_restricted(target->location.parent_path())) permissions.mode &= 0700U;
    }
    return transaction.write(path, entry.text, permissions);
}

Result<void> stage_copies(FileTransaction& transaction, const config::Texts& former, Plan& plan) {
    if (former.empty()) return {};

    const auto folder = fmt::format("{}/before-restore-{}", plan.state_dir, wall_clock_ns() / 1000);
    if (auto made = transaction.make_folders(folder, {.mode = 0700}); !made) return made;
    plan.summary.notes.push_back(fmt::format("The former files are in {}.", folder));

    for (const auto& [path, text] : former) {
        const auto copy = folder + std::filesystem::path(path).lexically_normal().string();
        if (auto staged = stage_file(transaction, copy, {text}, plan); !staged) return staged;
    }
    return {};
}

// The copies come first, then the mark that stops lvsd, then the files.
Result<void> stage(FileTransaction& transaction, const config::Texts& former, const std::string& user, Plan& plan) {
    if (auto made = transaction.make_folders(plan.state_dir + "/cluster", {.mode = 0700}); !made) return made;
    if (auto staged = stage_copies(transaction, former, plan); !staged) return staged;
    if (auto staged = stage_file(transaction, cluster::restore_mark(plan.state_dir), {user}, plan); !staged)
        return staged;

    for (const auto& [path, next] : plan.files) {
        auto staged = next ? stage_file(transaction, path, *next, plan) : transaction.remove(path);
        if (!staged) return staged;
    }
    return {};
}

// Returns whether lvsd or its warden runs. As a side effect it takes the lock of the state directory, if that is free.
bool is_in_use(const Fd& state_dir, const Request& request) {
    const bool is_locked = ::flock(state_dir.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    return is_locked || call_warden(request.socket, std::chrono::seconds(1));
}

Result<Summary> dry_run(Plan plan, Request request) {
    auto summary = plan.summary;
    if (is_in_use(cluster::StateLockFile(plan.state_dir, cluster::StateLockFile::IfMissing::fail).fd(), request))
        summary.refusals.emplace_back(still_running());
    auto guarded = plan;
    if (const auto allowed = compare_with_disk(guarded, request); !allowed)
        summary.refusals.push_back(to_string(allowed.error()));

    request.force = true;
    const auto former = compare_with_disk(plan, request);
    if (!former) return std::unexpected(former.error());
    const auto present = config::load(plan.config, checkers::kinds(), plan.summary.director).config;
    if (const auto changes = config::diff(present.value_or(model::Config()), plan.restored); !changes.empty())
        summary.lines.push_back("~ " + config::to_string(changes));

    bool changes_state = false;
    for (const auto& [path, next] : plan.files) {
        const bool exists = former->contains(path);
        if (!next && !exists) continue;

        const char sign = exists ? '~' : '+';
        if (path.starts_with(plan.state_dir + "/cluster/") || path == plan.state_dir + "/handoff")
            changes_state = true;
        else
            summary.lines.push_back(fmt::format("{} file {}", next ? sign : '-', path));
    }
    if (changes_state) summary.lines.push_back("~ overrides, history and members in " + plan.state_dir);
    return summary;
}

Result<Summary> carry_out(Plan plan, const Request& request) {
    FileTransaction transaction;
    if (const auto made = stage_folder(transaction, plan.state_dir, 0750, plan); !made)
        return std::unexpected(made.error());

    const cluster::StateLockFile lock(plan.state_dir, cluster::StateLockFile::IfMissing::temporary);
    if (!lock.fd()) return fail_errno(errno, "run this as root; cannot open " + plan.state_dir);
    if (is_in_use(lock.fd(), request)) return refusal(still_running());

    const auto former = compare_with_disk(plan, request);
    if (!former) return std::unexpected(former.error());
    if (const auto staged = stage(transaction, *former, request.user, plan); !staged)
        return fail_in("nothing has changed", staged.error());
    if (const auto done = transaction.commit(); !done) return std::unexpected(done.error());

    cluster::remove_journal(plan.state_dir);

    // The spare copies would win over the restored files.
    std::filesystem::remove(request.socket + ".handoff");
    std::filesystem::remove_all(director::spare_store_dir(request.socket));

    std::filesystem::rename(cluster::restore_mark(plan.state_dir), cluster::restore_record(plan.state_dir));
    sync_directory_of(cluster::restore_mark(plan.state_dir));
    return plan.summary;
}

}  // namespace

Result<Summary> restore(const Request& request) {
    const auto unusable = [&request](const std::string& why) {
        return refusal(fmt::format("{} is no usable backup of lvsd: {}. Nothing has changed", request.archive, why));
    };

    std::error_code error;
    if (std::filesystem::file_size(request.archive, error) > kMaxArchive)
        return unusable(error ? error.message() : "it is too large");
    const auto bytes = read_file(request.archive, kMaxArchive);
    if (!bytes) return std::unexpected(bytes.error());

    Result<Plan> plan;
    try {
        auto entries = unpack(*bytes);
        if (!entries) return unusable(to_string(entries.error()));
        plan = plan_of(*std::move(entries), request);
    } catch (const std::exception&) {  // Boost.JSON throws
        return unusable("its manifest or a name in it is damaged");
    }
    if (!plan) return unusable(to_string(plan.error()));

    if (auto notice = cluster_notice(*plan, request); !notice.empty()) plan->summary.notes.push_back(std::move(notice));
    if (request.is_dry_run) return dry_run(*std::move(plan), request);
    return carry_out(*std::move(plan), request);
}

}  // namespace lvs::backup
