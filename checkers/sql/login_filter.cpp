// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/sql/login_filter.hpp"

#include <fmt/core.h>

#include "checkers/kinds/dialog.hpp"
#include "checkers/reason.hpp"

namespace lvs::checkers::sql {
namespace {

bool is_affordable(std::string_view challenge) {
    constexpr std::string_view kField = ",i=";  // the last one
    const auto at = challenge.find(kField);
    if (at == challenge.npos) return true;
    const auto iterations = parse_number(challenge.substr(at + kField.size()));
    return iterations && *iterations <= LoginFilter::kMaxIterations;
}

}  // namespace

// A request is 'R', its length and its code, in four bytes each. libpq takes none of 64 KiB.
std::optional<Failure> LoginFilter::feed(std::string_view bytes) {
    using namespace std::string_view_literals;
    constexpr auto kRequest = "R\0\0"sv, kCleartext = "\0\0\0\3"sv, kChallenge = "\0\0\0\13"sv, kFinal = "\0\0\0\14"sv;
    constexpr std::size_t kHeader = 9, kLongest = 1024;
    rest_ += bytes;
    std::size_t done = 0;
    std::optional<std::size_t> incomplete;
    for (; done + kHeader <= rest_.size(); ++done) {
        const auto text = std::string_view(rest_).substr(done);
        if (!text.starts_with(kRequest)) continue;
        const auto code = text.substr(5, 4);
        if (code == kCleartext && hides_password_) return Failure{Failure::Kind::declined, kPasswordIsWithheld};
        if (code != kChallenge && code != kFinal) continue;
        const auto size = 1 + (byte_at(text, 3) << 8U | byte_at(text, 4));
        if (size > kLongest) return Failure{Failure::Kind::lost, "the SCRAM message is too long"};
        if (text.size() < size)
            incomplete = incomplete.value_or(done);
        else if (!is_affordable(text.substr(0, size)))
            return Failure{Failure::Kind::declined,
                           fmt::format("expected at most {} SCRAM iterations", kMaxIterations)};
    }
    rest_.erase(0, incomplete.value_or(done));
    return std::nullopt;
}

}  // namespace lvs::checkers::sql
