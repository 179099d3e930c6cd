// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/io/changing_file.hpp"

#include <sys/stat.h>

#include "lvsd/base/io/runtime.hpp"

namespace lvs::providers {

std::optional<Result<std::string>> ChangingFile::read_if_changed() {
    struct stat status {};
    static_cast<void>(::stat(path_.c_str(), &status));
    const auto changed_at = std::chrono::seconds(status.st_ctim.tv_sec) + Duration(status.st_ctim.tv_nsec);
    const Stamp stamp{status.st_dev, status.st_ino, status.st_size, changed_at.count()};
    if (stamp == stamp_) return std::nullopt;

    // The clock of a file system has coarse steps, so a second write can leave the stamp of a new file as it is.
    constexpr Duration kClockStep = std::chrono::milliseconds(20);
    const bool is_new = std::chrono::abs(Duration(read_clock_ns(CLOCK_REALTIME)) - changed_at) < kClockStep;

    // Most errors can end without a change of the file, such as those of a network file system.
    auto text = read_file(path_, max_bytes_);
    const auto error = text ? std::error_code() : text.error().code;
    const bool may_end = error && error != std::errc::file_too_large;
    stamp_ = is_new || may_end ? std::nullopt : std::optional(stamp);

    if (error && error == last_error_) return std::nullopt;
    last_error_ = error;
    return text;
}

}  // namespace lvs::providers
