// SPDX-License-Identifier: GPL-2.0-or-later
//
// A damaged state directory must not stop lvsd. Whatever is read from it must be written and read again without damage.
#include <cstdint>

#include "lvsd/director/handoff/handoff.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::director;
    const Machine machine{"boot", 1'700'000'000'000'000'000};
    const std::string text(reinterpret_cast<const char*>(data), size);
    (void)recover({.file = {}, .spare = text, .warden = {}}, machine);
    const auto written = print_handoff(parse_handoff(text, machine).handoff, machine);
    const auto again = parse_handoff(written, machine);
    LVS_ASSERT(again.damage.empty());
    LVS_ASSERT(print_handoff(again.handoff, machine) == written);
    return 0;
}
