// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/regex.hpp"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <fmt/core.h>
#include <pcre2.h>

#include <array>

namespace lvs {

namespace {

// Ordinary patterns stay below these limits in 64 KiB of text. Patterns that backtrack exponentially exceed them.
constexpr std::uint32_t kMaxSteps = 200'000;
constexpr std::uint32_t kMaxDepth = 2'000;
constexpr std::uint32_t kMaxHeapKib = 1024;
constexpr std::uint32_t kMaxNesting = 50;
constexpr std::size_t kStepsPerByte = 32;

struct Meter {
    std::size_t left;
    std::size_t position = 0;
};

// PCRE2 calls this before each item of a metered pattern. The bytes that the last item has passed count, too.
int on_step(pcre2_callout_block* block, void* data) {
    auto& meter = *static_cast<Meter*>(data);
    const auto cost = 1 + block->current_position - std::min(meter.position, block->current_position);
    if (cost > meter.left) return PCRE2_ERROR_CALLOUT;
    meter = {meter.left - cost, block->current_position};
    return 0;
}

PCRE2_SPTR units(std::string_view text) {
    return reinterpret_cast<PCRE2_SPTR>(text.empty() ? "" : text.data());
}

const pcre2_code* as_code(const void* code) {
    return static_cast<const pcre2_code*>(code);
}

pcre2_match_context* limits() {
    thread_local const std::unique_ptr<pcre2_match_context, Freer<pcre2_match_context_free>> made = [] {
        auto* out = pcre2_match_context_create(nullptr);
        LVS_ASSERT(out);
        pcre2_set_match_limit(out, kMaxSteps);
        pcre2_set_depth_limit(out, kMaxDepth);
        pcre2_set_heap_limit(out, kMaxHeapKib);
        return std::unique_ptr<pcre2_match_context, Freer<pcre2_match_context_free>>(out);
    }();
    return made.get();
}

}  // namespace

void Regex::Free::operator()(void* code) const {
    pcre2_code_free(static_cast<pcre2_code*>(code));
}

Result<Regex> Regex::compile(std::string_view pattern, Options options) {
    if (pattern.size() > kMaxPattern)
        return fail(std::errc::invalid_argument, fmt::format("has at most {} bytes", kMaxPattern));

    const std::unique_ptr<pcre2_compile_context, Freer<pcre2_compile_context_free>> context(
        pcre2_compile_context_create(nullptr));
    LVS_ASSERT(context);
    pcre2_set_parens_nest_limit(context.get(), kMaxNesting);

    int error = 0;
    std::size_t where = 0;
    const std::uint32_t flags = PCRE2_NEVER_UTF | PCRE2_NEVER_UCP | (options.ignores_case ? PCRE2_CASELESS : 0) |
                                (options.is_metered ? PCRE2_AUTO_CALLOUT : 0);
    auto* code = pcre2_compile(units(pattern), pattern.size(), flags, &error, &where, context.get());
    if (code) return Regex(code);

    std::array<PCRE2_UCHAR, 128> text{};
    pcre2_get_error_message(error, text.data(), text.size());
    return fail(std::errc::invalid_argument, fmt::format("is not a valid regular expression: {} at character {}",
                                                         reinterpret_cast<const char*>(text.data()), where + 1));
}

Regex::Found Regex::search(std::string_view text, Groups* groups) const {
    const std::unique_ptr<pcre2_match_data, Freer<pcre2_match_data_free>> data(
        pcre2_match_data_create(groups == nullptr ? 1 : static_cast<std::uint32_t>(groups->size()), nullptr));
    LVS_ASSERT(data);

    Meter meter{kMaxSteps / 4 + kStepsPerByte * text.size()};
    pcre2_set_callout(limits(), on_step, &meter);
    const int found = pcre2_match(as_code(code_.get()), units(text), text.size(), 0, 0, data.get(), limits());
    if (found < 0) return found == PCRE2_ERROR_NOMATCH ? Found::no : Found::too_costly;

    const auto* ends = pcre2_get_ovector_pointer(data.get());
    for (std::size_t i = 0; groups != nullptr && i < groups->size(); ++i) {
        const bool is_set = (found == 0 || i < static_cast<std::size_t>(found)) && ends[2 * i] < ends[2 * i + 1];
        (*groups)[i] = is_set ? text.substr(ends[2 * i], ends[2 * i + 1] - ends[2 * i]) : "";
    }
    return Found::yes;
}

std::size_t Regex::group_count() const {
    std::uint32_t out = 0;
    pcre2_pattern_info(as_code(code_.get()), PCRE2_INFO_CAPTURECOUNT, &out);
    return out;
}

}  // namespace lvs
