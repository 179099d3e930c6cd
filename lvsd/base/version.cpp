// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/version.hpp"

namespace lvs {

const char* const kVersion = LVSD_VERSION;

}  // namespace lvs
