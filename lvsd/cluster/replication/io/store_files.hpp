// SPDX-License-Identifier: GPL-2.0-or-later
//
// The files of store.hpp in the directory `cluster` of the state directory. Only lvsd's user may enter it, because it
// has private keys. The index exists twice, because no blob is usable without it. The functions block.
#pragma once

#include <array>
#include <set>

#include "lvsd/base/io/fd.hpp"
#include "lvsd/cluster/replication/store.hpp"

namespace lvs::cluster {

inline constexpr std::array kIndexes{"index", "index.copy"};

// Returns the name of a blob's file, without a directory: the checksum as 16 hexadecimal digits.
[[nodiscard]] std::string blob_name(std::uint64_t checksum);

// The file on which lvsd holds a shared flock(2), and `lvsctl restore` an exclusive one. Any reader of a file or a
// directory can lock it, so only the owner may read this one.
class StateLockFile {
public:
    // With `temporary`, the destructor removes a file that the constructor has made.
    enum class IfMissing : std::uint8_t { fail, create, temporary };

    // Opens the file, but does not lock it. After a failure fd() is empty.
    StateLockFile(const std::string& state_dir, IfMissing if_missing);

    ~StateLockFile();
    // It is empty if the constructor has failed, and has left the reason in errno.
    [[nodiscard]] const Fd& fd() const { return fd_; }

private:
    std::string path_;
    Fd fd_;
    bool is_temporary_ = false;
};

// Returns the path of the file that exists while `lvsctl restore` has replaced only some of the files. lvsd does not
// start then.
[[nodiscard]] std::string restore_mark(const std::string& state_dir);

// Returns true if the file restore_mark() exists and can be read.
[[nodiscard]] bool has_unfinished_restore(const std::string& state_dir);

// Returns the name that a finished restore gives to its mark. The file names the user, and the next lvsd makes an event
// of it.
[[nodiscard]] std::string restore_record(const std::string& state_dir);

struct StoreRead {
    Store store{};                    // all that is intact; empty if there is none
    std::set<std::string> damaged{};  // the paths of the files that are missing or unusable
    bool has_index = false;           // a usable one
};

// Reads the store, and changes no file. `spare` may be null; it takes the place of a damaged file with the same
// checksum.
// It never fails: without a usable index the store is empty, and all files of the directory count as damaged.
[[nodiscard]] StoreRead read_store(const std::string& state_dir, const Blob& spare = nullptr);

// Moves damaged files into a new directory beside `cluster`, where write_store() does not remove them. Returns a
// sentence for the operator; empty: there are none.
// If it cannot make the directory, the files stay, and the sentence names no new place.
[[nodiscard]] std::string set_aside(const std::string& state_dir, const std::set<std::string>& damaged);

// Writes the store. The new blobs come first and the index last, so a crash leaves the old store or the new one. A
// store of another format is never overwritten: it is moved aside first, or the write fails.
[[nodiscard]] Result<void> write_store(const std::string& state_dir, const Store& store);

}  // namespace lvs::cluster
