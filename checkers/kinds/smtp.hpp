// SPDX-License-Identifier: GPL-2.0-or-later
//
// SMTP replies (RFC 5321 4.2) out of a byte stream.
#pragma once

#include <string>
#include <string_view>

#include "checkers/kinds/line.hpp"
#include "checkers/reason.hpp"

namespace lvs::checkers {

class SmtpReplies {
public:
    enum class Result { incomplete, complete, broken };

    // Takes bytes, and parses up to the end of one reply. It keeps the bytes behind the reply; add("") parses them.
    // Returns `broken` for a line without a code, a line that is too long, or an incomplete reply after 16 KiB in all.
    Result add(std::string_view bytes);

    // Returns the last line of the latest complete reply. It is empty before the first one.
    [[nodiscard]] const std::string& last() const { return last_; }

    // Returns why add() has returned `broken`. Empty: it has not.
    [[nodiscard]] const std::string& error() const { return error_; }

    // Returns true if the latest line has announced a further line of its reply.
    [[nodiscard]] bool is_begun() const { return is_begun_; }

    // Returns true if any reply so far has named STARTTLS.
    [[nodiscard]] bool offers_tls() const { return offers_tls_; }

    // Returns true if bytes have come that add() has not parsed yet.
    [[nodiscard]] bool has_more() const { return !lines_.rest().empty(); }

private:
    Result refuse(std::string why);
    LineReader lines_;
    std::string last_;
    std::string error_;
    std::size_t received_ = 0;
    bool is_begun_ = false;
    bool offers_tls_ = false;
};

}  // namespace lvs::checkers
