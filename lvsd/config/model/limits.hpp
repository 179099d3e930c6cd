// SPDX-License-Identifier: GPL-2.0-or-later
//
// Limits of the configuration that other parts rely on.
#pragma once

#include <cstddef>

namespace lvs::model {

inline constexpr std::size_t kMaxChoices = 1024;  // services with `select = "one"`; the cluster link carries each

}  // namespace lvs::model
