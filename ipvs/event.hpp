// SPDX-License-Identifier: GPL-2.0-or-later
//
// The reports of the reconciler and of the sysctls (io/).
#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "ipvs/reconcile.hpp"

namespace lvs::ipvs {

// Reports that the kernel's table was read: all of it if `whole`, otherwise some services.
struct TableRead {
    Duration took{};
    bool whole = false;
};

// Reports that the module was asked for its generation, in place of a read of the table.
struct GenerationRead {};

using ReconcileEvent = std::variant<Applied, Drifted, Failed, Recovered, Adopted, TableRead, GenerationRead>;

inline constexpr std::string_view kSloppy = "sloppy_tcp", kConntrack = "conntrack";

// The wanted values of the sysctls with these names in net.ipv4.vs.
struct DesiredSysctls {
    bool expire_nodest_conn = true;
    bool expire_quiescent_template = false;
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

// Returns a sentence for the log. After an error it names the cure.
[[nodiscard]] std::string describe(const SysctlChange& kept);

}  // namespace lvs::ipvs
