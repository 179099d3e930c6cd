// SPDX-License-Identifier: GPL-2.0-or-later
//
// Explains a Stall: what the samples show, and which of the classic mistakes of LVS would look like that. Pure.
#pragma once

#include <string>

#include "lvsd/status/status.hpp"

namespace lvs::status {

struct Mistake {
    std::string cause;    // a clause
    std::string command;  // shows the mistake, or mends it
    HostFault host_fault = HostFault::none;
};

// Returns a clause such as "at least 3 clients repeat their SYN, and none gets through".
[[nodiscard]] std::string symptom_of(const Stall& stall);

// Returns the likeliest mistake for the forwarding method of the stalled server. The service must have a stall.
[[nodiscard]] Mistake likely_mistake(const Service& service);

// Returns the note for a service whose stall is not certain.
[[nodiscard]] std::string note_of_uncertain_stall(const Service& service);

}  // namespace lvs::status
