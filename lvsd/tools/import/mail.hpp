// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: mail alerts. Each format adds a Mail to the Draft, and settle_mail() makes one command of
// them.
#pragma once

#include "lvsd/tools/import/statement.hpp"

namespace lvs::import_from {

// Takes the word if mail-notify accepts it as an address or a host. Otherwise it leaves the statement out and
// returns "".
[[nodiscard]] std::string mail_word(const Statement& statement, std::size_t at, const Scope& scope);

// Sets `command` and `events` of [notify]. Call it after all files. It does nothing if no Mail sends anything. The
// first Mail gives the server and the addresses for all.
void settle_mail(Draft& draft);

}  // namespace lvs::import_from
