// SPDX-License-Identifier: GPL-2.0-or-later
//
// A table of plain records in shared memory that outlives its process: any process with the descriptor can map it.
// Writing a record needs no system call and no allocation, and every write survives a crash. Unused records cost no
// memory.
//
// A Record has `static constexpr std::uint64_t kFormat`, which changes with its layout, and kCapacity. One process uses
// the table at a time.
#pragma once

#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <span>
#include <type_traits>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs {

template <class Record>
class SharedTable {
public:
    // Maps the table in `file` if it has this format. Otherwise makes an empty table.
    // It fails only if it cannot make or map the memory for that.
    [[nodiscard]] static Result<SharedTable> open(Fd file = {}) {
        static_assert(std::is_trivially_copyable_v<Record>);
        if (auto table = map(std::move(file)); table && table->layout_->format == kFormat) return table;

        Fd fresh(::memfd_create("lvsd", MFD_CLOEXEC));
        if (!fresh || ::ftruncate(fresh.get(), sizeof(Layout)) != 0) return fail_errno(errno, "make shared memory");
        auto table = map(std::move(fresh));
        if (table) table->layout_->format = kFormat;
        return table;
    }

    // Returns the descriptor of the shared memory, with which open() finds these records again.
    [[nodiscard]] const Fd& file() const { return file_; }

    // Returns the records up to the highest index that at() has reached since the last clear(), in any process.
    [[nodiscard]] std::span<const Record> records() const {
        return {layout_->records.data(), std::min(layout_->size, Record::kCapacity)};
    }
    void clear() { layout_->size = 0; }

    // Returns the record, and grows the table to include it. Null: the index is beyond the capacity.
    [[nodiscard]] Record* at(std::size_t index) {
        if (index >= Record::kCapacity) return nullptr;
        for (; layout_->size <= index; ++layout_->size)
            layout_->records[layout_->size] = {};
        return &layout_->records[index];
    }

private:
    static constexpr std::uint64_t kFormat = Record::kFormat << 16U | sizeof(Record);
    struct Layout {
        std::uint64_t format;
        std::size_t size;
        std::array<Record, Record::kCapacity> records;
    };
    struct Unmap {
        void operator()(Layout* layout) const { ::munmap(layout, sizeof(Layout)); }
    };

    [[nodiscard]] static Result<SharedTable> map(Fd file) {
        struct stat about {};
        if (::fstat(file.get(), &about) != 0 || about.st_size != sizeof(Layout))
            return fail(std::errc::invalid_argument, "map shared memory");
        void* memory = ::mmap(nullptr, sizeof(Layout), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
        if (memory == MAP_FAILED) return fail_errno(errno, "map shared memory");

        SharedTable table;
        table.file_ = std::move(file);
        table.layout_.reset(static_cast<Layout*>(memory));
        return table;
    }

    Fd file_;
    std::unique_ptr<Layout, Unmap> layout_;
};

}  // namespace lvs
