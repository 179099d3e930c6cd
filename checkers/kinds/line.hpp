// SPDX-License-Identifier: GPL-2.0-or-later
//
// Splits a byte stream into lines of limited length.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace lvs::checkers {

class LineReader {
public:
    static constexpr std::size_t kMaxLine = 1024;

    void add(std::string_view bytes) { pending_ += bytes; }

    // Removes the next whole line, and returns it without LF or CR LF. Returns nothing if it is incomplete or too long.
    [[nodiscard]] std::optional<std::string> next() {
        const auto end = pending_.find('\n');
        if (end == std::string::npos || end > kMaxLine) return std::nullopt;
        auto line = pending_.substr(0, end);
        pending_.erase(0, end + 1);
        if (line.ends_with('\r')) line.pop_back();
        return line;
    }

    // True if the next line exceeds kMaxLine. next() then returns no more lines.
    [[nodiscard]] bool is_too_long() const { return pending_.size() > kMaxLine && pending_.find('\n') > kMaxLine; }

    // Returns the bytes that next() has not taken yet.
    [[nodiscard]] const std::string& rest() const { return pending_; }

    void clear() { pending_.clear(); }

private:
    std::string pending_;
};

}  // namespace lvs::checkers
