// SPDX-License-Identifier: GPL-2.0-or-later
//
// The effect on clients when a reload changes a key. The key's row has it, and `lvsctl plan` makes its notice from it.
#pragma once

#include <cstdint>

namespace lvs::model {

enum class Impact : std::uint8_t {
    none,             // clients cannot notice it
    computed,         // the plan finds the effect by comparing addresses and servers before and after the reload
    visible,          // clients may notice it, and the plan names the key
    moves_addresses,  // virtual addresses may move
    two_masters,      // both directors can be master until both have the change
    breaks_failover,  // a failover can break connections until both directors have the change
};

}  // namespace lvs::model
