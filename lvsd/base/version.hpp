// SPDX-License-Identifier: GPL-2.0-or-later
//
// The version of this release. Only version.cpp is compiled with it, so a new version needs no other compilation.
#pragma once

namespace lvs {

extern const char* const kVersion;  // such as "1.2.0" or "1.2.0-rc1"

}  // namespace lvs
