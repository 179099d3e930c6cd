// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/io/bundle_files.hpp"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <ranges>

#include "lvsd/cluster/io/file_owner.hpp"
#include "lvsd/cluster/store.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::cluster {
namespace {

namespace fs = std::filesystem;

std::string folder_of(const std::string& main) {
    return main.substr(0, main.rfind('/') + 1);
}

std::string path_in(const std::string& main, const std::string& name) {
    return name.empty() ? main : name.starts_with('/') ? name : folder_of(main) + name;
}

struct FileChange {
    std::string path;
    const Bundle::File* next = nullptr;  // null: the file must go
    std::optional<std::string> former;
    [[nodiscard]] bool is_among(std::span<const std::uint64_t> texts) const {
        return next != nullptr && std::ranges::count(texts, hash_of(next->text)) != 0;
    }
    [[nodiscard]] bool loses_edit(std::span<const std::uint64_t> known) const {
        return former && std::ranges::count(known, hash_of(*former)) == 0;
    }
};

std::vector<FileChange> changes_of(const Bundle& bundle, const std::string& main) {
    std::map<std::string, const Bundle::File*> wanted;
    for (const auto& file : bundle.files)
        wanted.emplace(path_in(main, file.name), &file);
    for (const auto& pattern : bundle.patterns)
        for (auto& path : config::files_matching(path_in(main, pattern)))
            wanted.emplace(std::move(path), nullptr);
    std::vector<FileChange> out;
    for (const auto& [path, file] : wanted) {
        auto text = read_file(path);
        if (file == nullptr || !text || *text != file->text)
            out.push_back({path, file, text ? std::optional(*std::move(text)) : std::nullopt});
    }
    return out;
}

// The new texts in hidden files beside their places. No pattern of `include` matches those.
class Staging {
public:
    Staging() = default;
    Staging(const Staging&) = delete;
    Staging& operator=(const Staging&) = delete;
    ~Staging() {
        for (const auto& [hidden, place] : files_)
            ::unlink(hidden.c_str());
        for (const auto& folder : std::views::reverse(folders_))
            ::rmdir(folder.c_str());  // fails if it has got a file
    }

    // A file keeps its permissions, and a symbolic link stays. A new file gets those of `main`. A secret is only
    // for the owner, unless it replaces a restricted file.
    Result<void> add(const FileChange& change, const std::string& main, bool is_secret = false) {
        std::error_code ignored;
        auto place = fs::weakly_canonical(change.path, ignored);
        if (place.empty()) place = change.path;
        make_folder(place.parent_path(), is_secret ? 0700 : 0755);
        const auto hidden = place.parent_path() / ("." + place.filename().string() + ".lvsd");
        files_.emplace_back(hidden, change.next != nullptr ? place : fs::path());
        if (auto written = write_file_atomically(hidden, change.next != nullptr ? change.next->text : "", 0600);
            !written)
            return fail_errno(written.error().code.value(), "write " + change.path);
        if (change.next == nullptr || (is_secret && !config::is_restricted(place))) return {};
        auto model = permissions_of(place);
        if (!model && !change.next->is_private) model = permissions_of(main);
        if (model) copy_permissions(*model, hidden, change.next->text);
        return {};
    }

    Result<void> commit() const {
        for (const auto& [hidden, place] : files_) {
            if (place.empty()) continue;
            if (::rename(hidden.c_str(), place.c_str()) != 0) return fail_errno(errno, "replace " + place.string());
            sync_directory_of(place);
        }
        return {};
    }

private:
    void make_folder(const fs::path& path, mode_t mode) {
        if (!path.has_relative_path() || ::access(path.c_str(), F_OK) == 0) return;
        make_folder(path.parent_path(), mode);
        if (::mkdir(path.c_str(), mode) != 0) return;
        ::chmod(path.c_str(), mode);
        sync_directory_of(path);
        folders_.push_back(path);
    }

    std::vector<std::pair<fs::path, fs::path>> files_;
    std::vector<fs::path> folders_;  // the new ones
};

Result<std::string> save_copy(const FileChange& change, const std::string& copies) {
    ::mkdir(copies.c_str(), 0700);
    const auto copy =
        fmt::format("{}/{}.{:08x}", copies, fs::path(change.path).filename().string(), hash_of(*change.former) >> 32U);
    if (auto written = write_file_atomically(copy, *change.former, 0600); !written)
        return std::unexpected(written.error());
    return fmt::format("{} had local changes, and was {}; a copy is {}", change.path,
                       change.next != nullptr ? "replaced" : "removed", copy);
}

std::string journal_path(const std::string& state_dir) {
    return state_dir + "/unfinished-write";
}

// A full state directory must not stop a rollback, so a failure is no error.
void write_journal(Journal journal, const std::vector<FileChange>& changes, const std::string& state_dir) {
    for (const auto& change : changes)
        journal.former.emplace(change.path, change.former);
    (void)write_file_atomically(journal_path(state_dir), with_checksum(encode(journal)), 0600);
}

// Its bundle gets the edits since the crash. Absent: there is none, or the write has not changed a file.
std::optional<Journal> read_journal(const std::string& main, const std::string& state_dir) {
    const auto text = read_file(journal_path(state_dir)).value_or("");
    auto out = decode<Journal>(without_checksum(text).value_or(""));
    if (!out || out->main != main) return std::nullopt;
    auto files = out->bundle.files;
    auto done = out->former;
    for (const auto& change : changes_of(out->bundle, main)) {
        if (const auto open = done.extract(change.path); open && open.mapped() == change.former) continue;
        std::erase_if(files, [&](const auto& file) { return path_in(main, file.name) == change.path; });
        const auto name = change.path.starts_with('/') ? change.path : change.path.substr(folder_of(main).size());
        if (change.former) files.push_back({name, *change.former});
    }
    if (done.empty()) return std::nullopt;
    out->bundle.files = std::move(files);
    return out;
}

// Moves the staged files into their places, and removes the others.
Result<void> commit_changes(const Staging& staging, const std::vector<FileChange>& changes) {
    if (auto done = staging.commit(); !done) return done;
    for (const auto& change : changes) {
        if (change.next != nullptr) continue;
        if (::unlink(change.path.c_str()) != 0 && errno != ENOENT) return fail_errno(errno, "remove " + change.path);
        sync_directory_of(change.path);
    }
    return {};
}

}  // namespace

void remove_journal(const std::string& state_dir) {
    if (::unlink(journal_path(state_dir).c_str()) == 0) sync_directory_of(journal_path(state_dir));
}

Bundle bundle_of(const config::Sources& sources, const std::string& main) {
    Bundle out{{}, sources.written_patterns};
    for (const auto& file : sources.files) {
        const bool is_near =
            main.starts_with('/') && fs::path(file.path).lexically_normal().string().starts_with(folder_of(main));
        if (!file.is_named || is_near) out.files.push_back({file.name, file.text, file.is_named});
    }
    return out;
}

config::Texts texts_of(const Bundle& bundle, const std::string& main) {
    config::Texts out;
    for (const auto& file : bundle.files)
        out.emplace(path_in(main, file.name), file.text);
    return out;
}

std::vector<std::uint64_t> restricted_texts(const config::Sources& sources) {
    std::vector<std::uint64_t> out;
    for (const auto& file : sources.files)
        if (config::is_restricted(file.path)) out.push_back(hash_of(file.text));
    return out;
}

DiskChange compare_files(const Bundle& bundle, const std::string& main, std::span<const std::uint64_t> known) {
    DiskChange out;
    Staging trial;
    for (const auto& change : changes_of(bundle, main)) {
        out.differs = true;
        if (change.loses_edit(known)) out.edited.push_back(change.path);
        if (const auto added = trial.add(change, main); !added) out.error = to_string(added.error());
    }
    return out;
}

Result<std::vector<std::string>> install_files(const Bundle& bundle, const std::string& main,
                                               std::span<const std::uint64_t> known, const std::string& state_dir,
                                               std::span<const std::uint64_t> restricted) {
    const auto changes = changes_of(bundle, main);
    std::vector<std::string> notes;
    Staging staging;
    for (const auto& change : changes) {
        if (auto added = staging.add(change, main, change.is_among(restricted)); !added)
            return std::unexpected(added.error());
        if (!change.loses_edit(known)) continue;
        auto note = save_copy(change, state_dir + "/replaced");
        if (!note) return std::unexpected(note.error());
        notes.push_back(*std::move(note));
    }
    if (changes.size() > 1) write_journal({main, bundle, {restricted.begin(), restricted.end()}}, changes, state_dir);
    if (auto done = commit_changes(staging, changes); !done) return std::unexpected(done.error());
    remove_journal(state_dir);
    return notes;
}

std::optional<config::Texts> unfinished_texts(const std::string& main, const std::string& state_dir) {
    const auto journal = read_journal(main, state_dir);
    return journal ? std::optional(texts_of(journal->bundle, main)) : std::nullopt;
}

Result<void> finish_install(const std::string& main, const std::string& state_dir) {
    if (const auto journal = read_journal(main, state_dir)) {
        const auto changes = changes_of(journal->bundle, main);
        Staging staging;
        for (const auto& change : changes)
            if (auto added = staging.add(change, main, change.is_among(journal->restricted)); !added) return added;
        if (auto done = commit_changes(staging, changes); !done) return done;
    }
    remove_journal(state_dir);
    return {};
}

}  // namespace lvs::cluster
