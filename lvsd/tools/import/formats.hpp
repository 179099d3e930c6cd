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

// Each translates one file into `draft`, and returns its statements. None fails: a problem becomes a remark, and a text
// of another format clears Draft::is_recognised.
[[nodiscard]] std::vector<Statement> import_keepalived(const SourceFile& file, const Options& options, Draft& draft);
[[nodiscard]] std::vector<Statement> import_ldirectord(const SourceFile& file, Draft& draft);
[[nodiscard]] std::vector<Statement> import_ipvsadm(const SourceFile& file, Draft& draft);
[[nodiscard]] std::vector<Statement> import_haproxy(const SourceFile& source, const Options& options, Draft& draft);

// Parses "192.0.2.1:80". The port may be a service name. A missing port becomes 0. Returns nothing for a host name or
// an unknown service.
[[nodiscard]] std::optional<Endpoint> endpoint_in(std::string_view text);

// Splits a list such as "mh-port,mh-fallback" at commas and blanks. No word is empty unless it was quoted.
[[nodiscard]] Words split_flags(std::string text);

// Turns `fallback` off, with a note, if the service has the scheduler sh or mh without its fallback flag, as in IPVS.
void settle_fallback(model::VirtualService& service, Draft& draft);

// These return true if the loss of the statement may remove a protection, for Draft::may_protect. In haproxy.cfg every
// statement may protect, unless it is known to be harmless. keepalived ignores unknown words, and has few protections.
[[nodiscard]] bool may_protect_in_haproxy(const Statement& statement);
[[nodiscard]] bool may_protect_in_keepalived(const Statement& statement);

}  // namespace lvs::import_from
