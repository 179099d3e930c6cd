// SPDX-License-Identifier: GPL-2.0-or-later
//
// Arguments and environment in the form that execve(2) and posix_spawn(3) take.
#pragma once

#include <string>
#include <vector>

namespace lvs {

// Returns a pointer to each word, and then a null pointer. The pointers are valid as long as `words` is. They are not
// const only because the C interface requires it.
[[nodiscard]] inline std::vector<char*> exec_words(const std::vector<std::string>& words) {
    std::vector<char*> out;
    out.reserve(words.size() + 1);
    for (const auto& word : words)
        out.push_back(const_cast<char*>(word.c_str()));
    out.push_back(nullptr);
    return out;
}

}  // namespace lvs
