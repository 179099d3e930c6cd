// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/io/store_files.hpp"

#include <fmt/core.h>
#include <sys/stat.h>

#include <filesystem>
#include <set>

#include "lvsd/runtime/runtime.hpp"

namespace lvs::cluster {
namespace {

std::string blob_name(std::uint64_t hash) {
    return fmt::format("{:016x}", hash);
}

}  // namespace

Result<Store> read_store(const std::string& state_dir) {
    const auto directory = state_dir + "/cluster/";
    const auto index = read_file(directory + "index");
    if (!index && (index.error().code == std::errc::no_such_file_or_directory ||
                   index.error().code == std::errc::not_a_directory))
        return Store{};
    if (!index) return std::unexpected(index.error());
    const auto read_blob = [&directory](std::uint64_t hash) {
        auto text = read_file(directory + blob_name(hash)).value_or("");
        if (hash_of(text) != hash) std::remove((directory + blob_name(hash)).c_str());  // so that it is written again
        return text;
    };
    auto store = parse_store(*index, read_blob, monotonic_now(), wall_offset_ns());
    if (!store) return fail(std::errc::bad_message, "read " + directory + "index");
    return *std::move(store);
}

Result<void> write_store(const std::string& state_dir, const Store& store) {
    const auto directory = state_dir + "/cluster/";
    const auto [index, blobs] = print_store(store, wall_offset_ns());
    ::mkdir(state_dir.c_str(), 0755);  // if these fail, the first write says why
    ::mkdir(directory.c_str(), 0700);
    std::set<std::string> unused;
    std::error_code error;
    for (std::filesystem::directory_iterator each(directory, error), end; !error && each != end; each.increment(error))
        unused.insert(each->path().filename());
    for (const auto& [hash, blob] : blobs)
        if (unused.erase(blob_name(hash)) == 0)
            if (auto written = write_file_atomically(directory + blob_name(hash), blob->text, 0600); !written)
                return written;
    if (auto written = write_file_atomically(directory + "index", index, 0600); !written) return written;
    unused.erase("index");
    for (const auto& name : unused)
        std::remove((directory + name).c_str());
    return {};
}

}  // namespace lvs::cluster
