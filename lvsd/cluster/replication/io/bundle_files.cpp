// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/io/bundle_files.hpp"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "lvsd/base/io/file_transaction.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/cluster/replication/store.hpp"

namespace lvs::cluster {
namespace {

namespace fs = std::filesystem;

std::string folder_of(const std::string& main) {
    return main.substr(0, main.rfind('/') + 1);
}

std::string path_in(const std::string& main, const std::string& name) {
    if (name.empty()) return main;
    return name.starts_with('/') ? name : folder_of(main) + name;
}

struct FileChange {
    std::string path;
    const Bundle::File* next = nullptr;  // null: the file must go
    std::optional<std::string> former;
    std::optional<Error> read_error{};  // the file exists, so its text would be lost without a copy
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

    std::vector<FileChange> changes;
    for (const auto& [path, file] : wanted) {
        auto text = path == main ? read_file(path) : read_path(path);
        if (file != nullptr && text == file->text) continue;

        auto& change = changes.emplace_back(FileChange{path, file, std::nullopt});
        if (text)
            change.former = *std::move(text);
        else if (text.error().code != std::errc::no_such_file_or_directory)
            change.read_error = text.error();
    }
    return changes;
}

// A file keeps its permissions, and a new one gets those of `main`. A secret is only for the owner, unless it replaces
// a restricted file.
Permissions permissions_for(const FileChange& change, const std::string& main, bool is_secret) {
    const Permissions private_file{.mode = 0600};
    if (is_secret && !config::is_restricted(change.path)) return private_file;
    if (const auto present = permissions_of(change.path)) return *present;
    return change.next->is_private ? private_file : permissions_of(main).value_or(private_file);
}

// `restricted`: the hashes of the texts that are secret.
Result<void> stage_change(FileTransaction& transaction, const FileChange& change, const std::string& main,
                          std::span<const std::uint64_t> restricted) {
    if (change.read_error) return fail_to("replace " + change.path, *change.read_error);
    if (change.next == nullptr) return transaction.remove(change.path);

    const bool is_secret = change.is_among(restricted);
    if (is_secret)
        if (auto made = transaction.make_folders(folder_of(change.path), {.mode = 0700}); !made) return made;

    const auto read_back = change.path == main ? ReadBack::no : ReadBack::yes;
    return transaction.write(change.path, change.next->text, permissions_for(change, main, is_secret), read_back);
}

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
    auto journal = decode<Journal>(without_checksum(text).value_or(""));
    if (!journal || journal->main != main) return std::nullopt;

    auto files = journal->bundle.files;
    auto done = journal->former;
    for (const auto& change : changes_of(journal->bundle, main)) {
        if (const auto open = done.extract(change.path); open && open.mapped() == change.former) continue;
        std::erase_if(files, [&](const auto& file) { return path_in(main, file.name) == change.path; });
        const auto name = change.path.starts_with('/') ? change.path : change.path.substr(folder_of(main).size());
        if (change.former) files.push_back({name, *change.former});
    }
    if (done.empty()) return std::nullopt;

    journal->bundle.files = std::move(files);
    return journal;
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
    DiskChange result;
    FileTransaction trial;
    for (auto& change : changes_of(bundle, main)) {
        result.differs = true;
        if (change.loses_edit(known)) result.edited.push_back(change.path);

        // The trial does not know which texts are secret, so it writes blanks.
        Bundle::File blank;
        if (change.next != nullptr) {
            blank = *change.next;
            std::ranges::fill(blank.text, ' ');
            change.next = &blank;
        }
        if (const auto added = stage_change(trial, change, main, {}); !added) result.error = to_string(added.error());
    }
    return result;
}

Result<std::vector<std::string>> install_files(const Bundle& bundle, const std::string& main,
                                               std::span<const std::uint64_t> known, const std::string& state_dir,
                                               std::span<const std::uint64_t> restricted) {
    const auto changes = changes_of(bundle, main);
    std::vector<std::string> notes;
    FileTransaction transaction;
    for (const auto& change : changes) {
        if (auto added = stage_change(transaction, change, main, restricted); !added)
            return std::unexpected(added.error());
        if (!change.loses_edit(known)) continue;

        auto note = save_copy(change, state_dir + "/replaced");
        if (!note) return std::unexpected(note.error());
        notes.push_back(*std::move(note));
    }

    if (changes.size() > 1) write_journal({main, bundle, {restricted.begin(), restricted.end()}}, changes, state_dir);
    if (auto done = transaction.commit(); !done) return std::unexpected(done.error());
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
        FileTransaction transaction;
        for (const auto& change : changes)
            if (auto added = stage_change(transaction, change, main, journal->restricted); !added) return added;
        if (auto done = transaction.commit(); !done) return done;
    }
    remove_journal(state_dir);
    return {};
}

}  // namespace lvs::cluster
