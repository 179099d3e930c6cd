// SPDX-License-Identifier: GPL-2.0-or-later
//
// A netlink message that frees itself.
#pragma once

#include <netlink/msg.h>

#include <memory>

#include "lvsd/base/base.hpp"

namespace lvs::vrrp::io {

using Message = std::unique_ptr<nl_msg, Freer<nlmsg_free>>;

}  // namespace lvs::vrrp::io
