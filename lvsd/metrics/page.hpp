// SPDX-License-Identifier: GPL-2.0-or-later
//
// The page of etc/cockpit without Cockpit: its files, and the JSON that it reads. No request changes anything. Pure.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "lvsd/state/state.hpp"
#include "lvsd/state/trends.hpp"

namespace lvs::metrics {

struct PageFile {
    std::string_view path, text;
};
[[nodiscard]] std::span<const PageFile> page_files();  // CMakeLists.txt builds them in

struct Resource {
    std::string_view content_type;
    std::string body;
};

inline constexpr std::uint32_t kPageServices = 50;  // in one answer

// Makes a fresh snapshot, which takes time and updates the trends. Null: lvsd has none yet.
using ReadStatus = std::function<std::shared_ptr<const state::Snapshot>()>;

// The resource at a request target (RFC 9110, 7.1). Absent: there is none, or its query is wrong.
//   /overview.json?filter=F&order=O&first=N    as Overview() of lvsd/dbus/api.md, without servers
//   /service.json?name=S                       the same for one service, with its servers
//   /trend.json?name=S                         as Trend()
[[nodiscard]] std::optional<Resource> page_resource(std::string_view target, const ReadStatus& status,
                                                    const state::Trends& trends);

}  // namespace lvs::metrics
