// SPDX-License-Identifier: GPL-2.0-or-later
//
// The packet socket of one sample. It sees a packet before tc and netfilter do, and needs nothing from IPVS.
#pragma once

#include "lvsd/balancing/flows/flow.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs::flows {

// Returns a socket for all interfaces that gets the headers of the requested flows: the packets of their clients, and
// the answers of UDP. Nobody can change its filter. A few other packets may pass it, too.
// It fails with the errno of a step, and with EPERM without CAP_NET_RAW.
[[nodiscard]] Result<Fd> open_packet_socket(const Request& request);

}  // namespace lvs::flows
