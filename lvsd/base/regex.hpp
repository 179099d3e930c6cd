// SPDX-License-Identifier: GPL-2.0-or-later
//
// A Perl-compatible regular expression. It uses the interpreter of PCRE2, because the sandbox forbids executable
// memory. The pattern's size and nesting are limited, and so are the steps, depth and memory of a search. It matches
// bytes, not characters, because its input need not be UTF-8.
#pragma once

#include <array>
#include <memory>
#include <string_view>

#include "lvsd/base/base.hpp"

namespace lvs {

class Regex {
public:
    enum class Found { yes, no, too_costly };
    using Groups = std::array<std::string_view, 10>;  // the whole match, then the groups; they point into the text

    struct Options {
        bool ignores_case = false;
        // PCRE2 counts its steps anew at each position of the text. This option also limits their sum, in proportion
        // to the text. Use it if a client chooses the text.
        bool is_metered = false;
    };

    static constexpr std::size_t kMaxPattern = 1024;

    // Both fail with invalid_argument if the pattern has more than kMaxPattern bytes, or is invalid. The error then
    // says at which character (from 1) it is wrong.
    [[nodiscard]] static Result<Regex> compile(std::string_view pattern, Options options);
    [[nodiscard]] static Result<Regex> compile(std::string_view pattern) { return compile(pattern, {}); }

    // Searches the whole text. The result is `too_costly` if the search exceeds a limit. After a match it fills
    // `groups`, unless that is null; a group that has not matched is empty.
    [[nodiscard]] Found search(std::string_view text, Groups* groups = nullptr) const;

    // Returns the number of capturing groups in the pattern. The whole match does not count.
    [[nodiscard]] std::size_t group_count() const;

private:
    struct Free {
        void operator()(void* code) const;
    };
    explicit Regex(void* code) : code_(code) {}
    std::unique_ptr<void, Free> code_;  // a pcre2_code
};

}  // namespace lvs
