// SPDX-License-Identifier: GPL-2.0-or-later
//
// Converts between entries and the bytes of an archive.
#include <archive.h>
#include <archive_entry.h>
#include <fmt/core.h>
#include <openssl/sha.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <filesystem>
#include <memory>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/tools/backup/io/backup.hpp"

namespace lvs::backup {
namespace {

using Archive = std::unique_ptr<archive, decltype(&archive_free)>;
constexpr const char* kSums = "SHA256SUMS";

std::string or_empty(const char* text) {
    return text != nullptr ? text : "";
}

std::unexpected<Error> failure_of(const Archive& handle) {
    const auto reason = or_empty(archive_error_string(handle.get()));
    return refusal(reason.empty() ? "it is incomplete" : reason);
}

std::string sums_of(const Entries& entries) {
    std::string out;
    for (const auto& [name, entry] : entries) {
        if (entry.is_folder || name == kSums) continue;
        std::array<unsigned char, SHA256_DIGEST_LENGTH> sum{};
        SHA256(reinterpret_cast<const unsigned char*>(entry.text.data()), entry.text.size(), sum.data());
        out += fmt::format("{}  {}\n", to_hex(std::string(sum.begin(), sum.end())), name);
    }
    return out;
}

// The content of the current entry. `room` is in bytes.
Result<std::string> read_data(const Archive& reader, std::size_t room) {
    std::string out;
    std::array<char, 65536> chunk{};
    while (const auto size = archive_read_data(reader.get(), chunk.data(), chunk.size())) {
        if (size < 0) return failure_of(reader);
        if (out.size() + static_cast<std::size_t>(size) > room)
            return refusal(fmt::format("it has more than {} MiB", kMaxArchive >> 20U));
        out.append(chunk.data(), static_cast<std::size_t>(size));
    }
    return out;
}

// A pass of its own bounds the headers of tar, too, and reads to the very end.
Result<std::string> decompress(const std::string& bytes) {
    const Archive reader(archive_read_new(), archive_free);
    archive_read_support_filter_gzip(reader.get());
    archive_read_support_format_raw(reader.get());
    archive_entry* header = nullptr;
    if (archive_read_open_memory(reader.get(), bytes.data(), bytes.size()) != ARCHIVE_OK ||
        archive_read_next_header(reader.get(), &header) != ARCHIVE_OK)
        return failure_of(reader);
    return read_data(reader, kMaxArchive);
}

// Returns for each entry its name, its size, and the other members of Entry. The texts go to `texts`, one after
// another.
Result<boost::json::array> list_entries(const std::string& bytes, const Fd& texts, pid_t parent) {
    if (const auto dropped = drop_privileges({}, parent); !dropped) return std::unexpected(dropped.error());
    const auto tar = decompress(bytes);
    if (!tar) return std::unexpected(tar.error());

    const Archive reader(archive_read_new(), archive_free);
    archive_read_support_format_tar(reader.get());
    if (archive_read_open_memory(reader.get(), tar->data(), tar->size()) != ARCHIVE_OK) return failure_of(reader);

    boost::json::array list;
    for (auto room = tar->size();;) {
        archive_entry* header = nullptr;
        const int status = archive_read_next_header(reader.get(), &header);
        if (status == ARCHIVE_EOF) return list;
        if (status != ARCHIVE_OK) return failure_of(reader);

        auto name = or_empty(archive_entry_pathname(header));
        if (name.ends_with('/')) name.pop_back();
        const auto mode = archive_entry_mode(header);
        if ((!S_ISREG(mode) && !S_ISDIR(mode)) || archive_entry_hardlink(header) != nullptr || (mode & 07000U) != 0)
            return refusal(name + " is no plain file");

        const auto text = read_data(reader, room);
        if (!text) return std::unexpected(text.error());
        room -= text->size();
        if (const auto written = write_all(texts, *text); !written) return std::unexpected(written.error());
        list.push_back(boost::json::array{name, text->size(), mode & 0777U, or_empty(archive_entry_uname(header)),
                                          or_empty(archive_entry_gname(header)), S_ISDIR(mode)});
    }
}

// The result of list_entries(), or its error as a string.
Result<std::string> list_in_child(const std::string& bytes, const Fd& texts) {
    const Fd answer(::memfd_create("entries", MFD_CLOEXEC));
    const pid_t parent = ::getpid();
    const pid_t child = answer && texts ? ::fork() : -1;
    if (child < 0) return fail_errno(errno, "start a process");
    if (child == 0) {
        const auto list = list_entries(bytes, texts, parent);
        const auto text = list ? serialize(*list) : serialize(boost::json::string(to_string(list.error())));
        ::_exit(write_all(answer, text) ? 0 : 1);
    }

    int status = -1;
    if (::waitpid(child, &status, 0) != child || status != 0) return refusal("its reader has failed");
    return read_file(proc_path(answer));
}

bool is_safe_name(const std::filesystem::path& name) {
    return !name.empty() && name.is_relative() && name.lexically_normal().native() == name.native() &&
           *name.begin() != "..";
}

}  // namespace

std::string name_of_file(const std::string& path) {
    return "files" + std::filesystem::path(path).lexically_normal().string();
}

Result<std::string> pack(Entries entries) {
    entries[kSums] = {sums_of(entries)};

    std::string packed;
    const auto append = [](archive*, void* to, const void* bytes, std::size_t size) {
        static_cast<std::string*>(to)->append(static_cast<const char*>(bytes), size);
        return static_cast<la_ssize_t>(size);
    };
    const Archive writer(archive_write_new(), archive_free);
    archive_write_add_filter_gzip(writer.get());
    archive_write_set_format_gnutar(writer.get());
    archive_write_set_bytes_in_last_block(writer.get(), 1);
    if (archive_write_open(writer.get(), &packed, nullptr, append, nullptr) != ARCHIVE_OK) return failure_of(writer);

    for (const auto& [name, entry] : entries) {
        const std::unique_ptr<archive_entry, decltype(&archive_entry_free)> header(archive_entry_new(),
                                                                                   archive_entry_free);
        archive_entry_set_pathname(header.get(), name.c_str());
        archive_entry_set_mode(header.get(), entry.mode | static_cast<unsigned>(entry.is_folder ? S_IFDIR : S_IFREG));
        archive_entry_set_uname(header.get(), entry.user.c_str());
        archive_entry_set_gname(header.get(), entry.group.c_str());
        archive_entry_set_size(header.get(), std::ssize(entry.text));
        archive_entry_set_mtime(header.get(), wall_clock_ns() / std::nano::den, 0);

        if (archive_write_header(writer.get(), header.get()) != ARCHIVE_OK ||
            archive_write_data(writer.get(), entry.text.data(), entry.text.size()) != std::ssize(entry.text))
            return failure_of(writer);
    }

    if (archive_write_close(writer.get()) != ARCHIVE_OK) return failure_of(writer);
    return packed;
}

Result<Entries> unpack(const std::string& bytes) {
    const Fd texts(::memfd_create("texts", MFD_CLOEXEC));
    const auto answer = list_in_child(bytes, texts);
    if (!answer) return std::unexpected(answer.error());
    const auto list = boost::json::parse(*answer);
    if (list.is_string()) return refusal(std::string(list.as_string()));

    ::lseek(texts.get(), 0, SEEK_SET);
    Entries entries;
    for (const auto& each : list.as_array()) {
        const auto text = [&each](std::size_t index) { return std::string(each.at(index).as_string()); };
        auto content = read_up_to(texts, std::min(each.at(1).to_number<std::size_t>(), kMaxArchive));
        if (!content) return std::unexpected(content.error());

        Entry entry{*std::move(content), each.at(2).to_number<unsigned>() & 0777U, text(3), text(4),
                    each.at(5).as_bool()};
        if (!is_safe_name(text(0))) return refusal(text(0) + " is no safe name");
        if (!entries.emplace(text(0), std::move(entry)).second) return refusal(text(0) + " comes twice");
    }

    const auto sums = entries.extract(kSums);
    if (!sums || sums.mapped().text != sums_of(entries)) return refusal("its files do not match SHA256SUMS");
    return entries;
}

Result<void> save_archive(const std::string& path, const std::string& bytes) {
    return replace_file(path, bytes, {.mode = 0600, .owner = {{::geteuid(), ::getegid()}}}, ReadBack::no);
}

}  // namespace lvs::backup
