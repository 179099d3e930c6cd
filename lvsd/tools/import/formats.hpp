// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: one function for each format. Each fills a Draft, and returns the statements of its input
// for report_untaken().
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "lvsd/tools/import/statement.hpp"

namespace lvs::import_from {

[[nodiscard]] std::vector<Statement> import_keepalived(const SourceFile& file, const Options& options, Draft& draft);
[[nodiscard]] std::vector<Statement> import_ldirectord(const SourceFile& file, Draft& draft);
[[nodiscard]] std::vector<Statement> import_ipvsadm(const SourceFile& file, Draft& draft);
[[nodiscard]] std::vector<Statement> import_haproxy(const SourceFile& source, const Options& options, Draft& draft);

// Parses "192.0.2.1:80". The port may be a service name. A missing port becomes 0.
[[nodiscard]] std::optional<Endpoint> endpoint_in(std::string_view text);
[[nodiscard]] Words split_flags(std::string text);  // "mh-port,mh-fallback"

// Sets `fallback` of a service with the scheduler sh or mh from its flags, as IPVS has it.
void settle_fallback(model::VirtualService& service, Draft& draft);

// For Draft::may_protect. In haproxy.cfg every statement may protect, unless it is known to be harmless. keepalived
// ignores unknown words, and has few protections.
[[nodiscard]] bool may_protect_in_haproxy(const Statement& statement);
[[nodiscard]] bool may_protect_in_keepalived(const Statement& statement);

}  // namespace lvs::import_from
