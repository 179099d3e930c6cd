// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: one function for each format. Each fills a Draft.
#pragma once

#include <optional>
#include <string_view>

#include "lvsd/import/draft.hpp"

namespace lvs::import_from {

void import_keepalived(const SourceFile& file, const Options& options, Draft& draft);
void import_ldirectord(const SourceFile& file, Draft& draft);
void import_ipvsadm(const SourceFile& file, Draft& draft);

// Parses "192.0.2.1:80". The port may be a service name. A missing port becomes 0.
[[nodiscard]] std::optional<Endpoint> endpoint_in(std::string_view text);

}  // namespace lvs::import_from
