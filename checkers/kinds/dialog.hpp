// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks that talk to a server as its own clients do: they greet it, wait for its answer and say goodbye. So the
// server has no reason to log a warning or to block the director. dialog_kinds.cpp describes each protocol in a table:
//
//   Reader   turns the bytes of the server into lines, one for each message. For a binary protocol it describes the
//            message in words, as in "error 1045 Access denied".
//   Rule     says at which step a line is expected, what it means, and what the check sends then.
//
// The run ends when the server has closed the connection after the goodbye. lvsd closes these connections with a FIN.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "checkers/checkers.hpp"

namespace lvs::checkers {

// Takes the first whole message out of `pending` and returns it as a line. Returns nothing if there is none yet. If
// the bytes are not a message of the protocol, the line is "bytes " followed by these bytes.
using Reader = std::optional<std::string> (*)(std::string& pending);

// dialog_messages.cpp
[[nodiscard]] std::optional<std::string> read_line(std::string& pending);
[[nodiscard]] std::optional<std::string> read_ssh(std::string& pending);       // a line, or "packet"
[[nodiscard]] std::optional<std::string> read_mysql(std::string& pending);     // "greeting", "ok", "error 1045 TEXT"
[[nodiscard]] std::optional<std::string> read_postgres(std::string& pending);  // "ready", "error 57P03 TEXT"
[[nodiscard]] std::optional<std::string> read_ldap(std::string& pending);      // "result 0 TEXT"
[[nodiscard]] std::optional<std::string> read_mqtt(std::string& pending);      // "connack 0"
// The first messages of clients that name a user.
[[nodiscard]] std::string mysql_login(std::string_view user);
[[nodiscard]] std::string postgres_startup(std::string_view user, std::string_view database);

enum class Then : std::uint8_t {
    wait,        // for the next line of this step
    go_on,       // to the next step
    is_healthy,  // the goodbye is sent, if there is one, and the check succeeds
};

struct Rule {
    std::uint8_t step = 0;    // from 0
    std::string_view begins;  // how the line begins; the first rule that fits counts
    Then then = Then::wait;
    std::string_view send = {};  // kLogin: DialogPlan::login
    std::string_view says = {};  // the reason for the verdict; empty: Dialog::healthy
};
inline constexpr std::string_view kLogin = "(login)";

// A line that no rule fits fails the check.
struct Dialog {
    Reader read = read_line;
    std::string_view opening = {};  // sent first, or kLogin
    std::span<const Rule> rules;
    std::string_view healthy;  // the reason of a good verdict
};

// `login` takes the place of kLogin. `dialog` must outlive the plan.
[[nodiscard]] PlanPtr make_dialog_plan(const Dialog& dialog, std::string login);

}  // namespace lvs::checkers
