// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/runner/wire.hpp"

#include <algorithm>

#include "lvsd/base/codec.hpp"

namespace lvs::runner::wire {

struct Rules {
    using Count = std::uint8_t;
    static bool validate(const std::vector<std::string>& words) {
        return words.size() <= 64 && std::ranges::all_of(words, [](const auto& word) { return word.size() <= 32768; });
    }
    static bool validate(const Watch& watch) { return watch.path.size() <= kMaxPath; }
    static bool validate(CommandEnd::How how) { return how <= CommandEnd::How::lost; }
    static bool validate(const CommandEnd& end) { return end.errors.size() <= CommandEnd::kMaxTail; }
    static bool validate(const WatchedFile& file) { return file.text.size() <= WatchedFile::kMaxFile; }
};

}  // namespace lvs::runner::wire

template struct lvs::WorkerProtocol<lvs::runner::wire::ToRunner, lvs::runner::wire::FromRunner,
                                    lvs::runner::wire::Rules>;
