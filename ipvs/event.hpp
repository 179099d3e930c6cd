// SPDX-License-Identifier: GPL-2.0-or-later
//
// The reports of the reconciler and of the sysctls (io/).
#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "ipvs/reconcile.hpp"

namespace lvs::ipvs {

struct TableRead {  // the kernel's table, or some services of it
    Duration took{};
    bool whole = false;
};
struct GenerationRead {};  // the module was asked for its generation, instead of reading the table
using ReconcileEvent = std::variant<Applied, Drifted, Failed, Recovered, Adopted, TableRead, GenerationRead>;

inline constexpr std::string_view kSloppy = "sloppy_tcp", kConntrack = "conntrack";

struct DesiredSysctls {
    bool expire_nodest_conn = true;
    bool expire_quiescent_template = true;
    bool sloppy_tcp = false;  // false: left as it was found
    bool conntrack = false;   // false: left as it is, because open connections may still need it
    friend bool operator==(const DesiredSysctls&, const DesiredSysctls&) = default;
};

using SysctlValues = std::map<std::string, std::string, std::less<>>;  // by name: "expire_nodest_conn"

// Reports that a setting was changed or, with an error, that it could not be changed.
struct SysctlChange {
    std::string_view name;  // "expire_nodest_conn"
    std::string was;        // the value before; empty: lvsd could not read it
    std::string is;         // the configured value
    std::error_code error;
};
[[nodiscard]] std::string describe(const SysctlChange& kept);

}  // namespace lvs::ipvs
