// SPDX-License-Identifier: GPL-2.0-or-later
//
// The logins to databases, with a password and a role. The first byte chooses the kind.
#include <array>

#include "probe_fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    constexpr std::array<std::string_view, 3> kKinds{"mysql", "postgres", "redis"};
    const lvs::Params params{{"role", std::string("primary")},
                             {"galera", true},
                             {"password_file", lvs::FileText{"/p", std::make_shared<const std::string>("pencil")}}};
    if (size != 0) lvs::checkers::fuzz_probe(kKinds.at(data[0] % kKinds.size()), params, {data + 1, size - 1});
    return 0;
}
