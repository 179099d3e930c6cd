// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace lvs {

// Returns the first `max_bytes` of `text`, with '?' for each byte that is not printable ASCII.
[[nodiscard]] inline std::string printable(std::string_view text, std::size_t max_bytes) {
    const auto is_unprintable = [](char c) { return c < ' ' || c > '~'; };
    std::string shown(text.substr(0, max_bytes));
    std::ranges::replace_if(shown, is_unprintable, '?');
    return shown;
}

}  // namespace lvs
