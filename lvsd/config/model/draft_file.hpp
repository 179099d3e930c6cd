// SPDX-License-Identifier: GPL-2.0-or-later
//
// A draft is a configuration that lvsctl has read, because lvsd sees neither /tmp nor home directories.
#pragma once

#include <string>
#include <vector>

namespace lvs::model {

inline constexpr const char* kStandardInput = "-";  // as the path of a draft

struct DraftFile {
    std::string path{}, text{};
    bool is_restricted = false;  // not everybody could read it, so lvsd writes it for root only
};
using DraftFiles = std::vector<DraftFile>;  // the main file, then those that it includes with relative patterns

}  // namespace lvs::model
