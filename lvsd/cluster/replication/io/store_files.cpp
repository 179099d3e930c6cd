// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/io/store_files.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>
#include <set>

#include "lvsd/base/io/runtime.hpp"

namespace lvs::cluster {
namespace {

std::set<std::string> names_in(const std::string& directory) {
    std::set<std::string> out;
    std::error_code error;
    for (std::filesystem::directory_iterator each(directory, error), end; !error && each != end; each.increment(error))
        out.insert(each->path().filename());
    return out;
}

bool has_foreign_store(const std::string& state_dir) {
    bool is_foreign = false;
    for (const auto* name : kIndexes) {
        const auto index = read_file(state_dir + "/cluster/" + name).value_or("");
        if (index.starts_with(kIndexFormat)) return false;
        is_foreign |= has_other_format(index);
    }
    return is_foreign;
}

// Moves the whole directory in one step, and returns its new path.
Result<std::string> move_foreign_store(const std::string& state_dir) {
    const auto from = state_dir + "/cluster";
    auto to = state_dir + "/other-format-XXXXXX";
    const bool has_place = ::mkdtemp(to.data()) != nullptr;
    if (has_place && std::rename(from.c_str(), to.c_str()) == 0) return to;
    const int error = errno;
    if (has_place) std::remove(to.c_str());
    return fail_errno(error, fmt::format("move {} away, which has the format of another version of lvsd", from));
}

}  // namespace

std::string blob_name(std::uint64_t checksum) {
    return fmt::format("{:016x}", checksum);
}

StateLockFile::StateLockFile(const std::string& state_dir, IfMissing if_missing) : path_(state_dir + "/lock") {
    constexpr int kFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    if (if_missing != IfMissing::fail) {
        fd_ = Fd(::open(path_.c_str(), kFlags | O_CREAT | O_EXCL, 0600));
        is_temporary_ = fd_ && if_missing == IfMissing::temporary;
        if (fd_ || errno != EEXIST) return;
    }
    fd_ = Fd(::open(path_.c_str(), kFlags));
}

StateLockFile::~StateLockFile() {
    if (is_temporary_) ::unlink(path_.c_str());
}

std::string restore_mark(const std::string& state_dir) {
    return state_dir + "/unfinished-restore";
}

std::string restore_record(const std::string& state_dir) {
    return state_dir + "/restored-by";
}

bool has_unfinished_restore(const std::string& state_dir) {
    return read_file(restore_mark(state_dir)).has_value();
}

StoreRead read_store(const std::string& state_dir, const Blob& spare) {
    const auto directory = state_dir + "/cluster/";
    StoreRead result;
    const auto read_blob = [&](std::uint64_t checksum) {
        auto text = read_file(directory + blob_name(checksum)).value_or("");
        if (hash_of(text) != checksum) result.damaged.insert(directory + blob_name(checksum));
        return spare && spare->checksum == checksum ? spare->text : text;
    };

    for (const auto* name : kIndexes) {
        if (auto store =
                parse_store(read_file(directory + name).value_or(""), read_blob, monotonic_now(), wall_offset_ns())) {
            result.store = *std::move(store);
            result.has_index = true;
            return result;
        }
        result.damaged.insert(directory + name);
    }

    // No index is usable, and so no blob is.
    result.damaged.clear();
    for (const auto& name : names_in(directory))
        result.damaged.insert(directory + name);
    return result;
}

std::string set_aside(const std::string& state_dir, const std::set<std::string>& damaged) {
    if (damaged.empty()) return {};

    if (has_foreign_store(state_dir)) {
        const auto moved = move_foreign_store(state_dir);
        if (!moved) return "cannot " + to_string(moved.error());
        return fmt::format(
            "{}/cluster has the format of another version of lvsd, so its history, members and certificates are not "
            "used (moved to {})",
            state_dir, *moved);
    }

    const auto what = fmt::format("{}{} cannot be used", *damaged.rbegin(),
                                  damaged.size() > 1 ? fmt::format(" and {} more files", damaged.size() - 1) : "");
    auto directory = state_dir + "/damaged-XXXXXX";
    if (::mkdtemp(directory.data()) == nullptr) return what;
    for (const auto& path : damaged)
        std::rename(path.c_str(), (directory + path.substr(path.rfind('/'))).c_str());
    return fmt::format("{} (moved to {})", what, directory);
}

Result<void> write_store(const std::string& state_dir, const Store& store) {
    if (has_foreign_store(state_dir)) {
        const auto moved = move_foreign_store(state_dir);
        if (!moved) return std::unexpected(moved.error());
    }

    const auto directory = state_dir + "/cluster/";
    const auto [index, blobs] = print_store(store, wall_offset_ns());
    ::mkdir(state_dir.c_str(), 0755);  // if these fail, the first write says why
    ::mkdir(directory.c_str(), 0700);

    auto unused = names_in(directory);
    for (const auto& [checksum, blob] : blobs)
        if (unused.erase(blob_name(checksum)) == 0)
            if (auto written = write_file_atomically(directory + blob_name(checksum), blob->text, 0600); !written)
                return written;
    for (const auto* name : kIndexes) {
        if (auto written = write_file_atomically(directory + name, index, 0600); !written) return written;
        unused.erase(name);
    }

    for (const auto& name : unused)
        std::remove((directory + name).c_str());
    return {};
}

}  // namespace lvs::cluster
