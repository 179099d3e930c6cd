// SPDX-License-Identifier: GPL-2.0-or-later
//
// The answers of Redis and Patroni to checks of a role. The first byte chooses the check.
#include "probe_fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const lvs::Params params{{"role", std::string(data[0] % 3 == 1 ? "replica" : "primary")},
                             {"password_file", lvs::FileText{"/p", std::make_shared<const std::string>("pencil")}}};
    lvs::checkers::fuzz_probe(data[0] % 3 == 0 ? "http" : "redis", params, {data + 1, size - 1});
    return 0;
}
