// SPDX-License-Identifier: GPL-2.0-or-later
//
// MySQL's login method caching_sha2_password first sends a hash. A server without the account in its cache then asks for the
// password itself, and MariaDB Connector/C has no option to refuse. To break off would get the director blocked. So a
// wrapper around the library's plugin finishes such a login with an empty password.
#pragma once

struct st_mysql;
struct st_mysql_client_plugin;

namespace lvs::checkers::sql {

// Call it once, before the first thread.
void wrap_caching_sha2(st_mysql_client_plugin& plugin);

// Turns the wrapper on for this handle. It sets `was_asked` if the server wants the password. False: no memory.
[[nodiscard]] bool withhold_password(st_mysql& handle, bool& was_asked);

}  // namespace lvs::checkers::sql
