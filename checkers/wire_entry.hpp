// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules of codec.hpp that wire.cpp and wire_spec.cpp share; private to these two.
#pragma once

#include "checkers/wire.hpp"
#include "lvsd/base/codec.hpp"

namespace lvs::checkers::wire {

// Each validate() returns whether a decoded value is within the range of its type. An id must be below kMaxChecks.
struct CommonRules {
    static bool validate(CheckId id) { return id < CheckId{kMaxChecks}; }
    static bool validate(Health health) { return health <= Health::down; }
    static bool validate(Advice advice) { return advice <= Advice::standby; }
    static bool validate(ServerCondition condition) { return condition <= ServerCondition::blocked; }
    static bool validate(ReportedRole role) { return role <= ReportedRole::not_primary; }
    static bool validate(RoleSource source) { return source <= RoleSource::manager; }
    static bool validate(model::ProxyProtocol version) { return version <= model::ProxyProtocol::v2; }
};

// Appends a check with its id and initial state, but without the texts of its files. It must pass is_encodable().
void write_spec(WireWriter& out, const CheckSpec& spec);

// Reads the output of write_spec() into `spec`. Invalid input marks `in` as refused.
void read_spec(WireReader& in, CheckSpec& spec);

}  // namespace lvs::checkers::wire
