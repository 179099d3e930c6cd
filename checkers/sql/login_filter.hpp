// SPDX-License-Identifier: GPL-2.0-or-later
//
// libpq does whatever a server asks for in the login. Version 15 cannot refuse to send the password itself, and no version
// limits the iterations of SCRAM, or can be stopped while it computes them. So this filter sees the bytes before libpq.
// Source: "Message Formats" in PostgreSQL's manual.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "checkers/sql/sql.hpp"

namespace lvs::checkers::sql {

class LoginFilter {
public:
    static constexpr std::uint64_t kMaxIterations = 100'000;  // PostgreSQL's default is 4096

    explicit LoginFilter(bool hides_password) : hides_password_(hides_password) {}
    // Takes the next bytes from the server. After a failure, libpq must not get them.
    // It looks for requests at every offset, so it need not agree with libpq on where a message begins.
    [[nodiscard]] std::optional<Failure> feed(std::string_view bytes);

private:
    bool hides_password_;
    std::string rest_;  // the bytes that may begin a request
};

}  // namespace lvs::checkers::sql
