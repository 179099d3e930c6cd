// SPDX-License-Identifier: GPL-2.0-or-later
//
// The requests and responses of the checks sip, rtsp, stun, radius and quic, for their tables in media_kinds.cpp.
// Each write_ function is a Dialog::write, and each describe_ function a Dialog::describe.
#pragma once

#include "checkers/kinds/dialog.hpp"

namespace lvs::checkers {

// The Reader for SIP and RTSP. It takes a start line with its header fields.
[[nodiscard]] std::optional<std::string> read_header_section(std::string& pending);

// An OPTIONS request (RFC 3261 11) from the keys `uri` and `from`. Its response gives the status line.
[[nodiscard]] std::string write_sip(const DialogRun& run);
[[nodiscard]] std::optional<std::string> describe_sip(std::string_view message, const DialogRun& run);

// Gives the first line of the message.
[[nodiscard]] std::optional<std::string> describe_rtsp(std::string_view message, const DialogRun& run);

// The Reader for STUN over TCP.
[[nodiscard]] std::optional<std::string> read_stun(std::string& pending);

// A Binding request (RFC 8489 6.1). Its response gives "success", or "error" with the code and the reason phrase.
[[nodiscard]] std::string write_stun(const DialogRun& run);
[[nodiscard]] std::optional<std::string> describe_stun(std::string_view message, const DialogRun& run);

// Returns the shared secret in `secret_file`, without the end of the line. It is empty if there is none.
[[nodiscard]] std::string radius_secret(const Params& params);

// A Status-Server request (RFC 5997). Its response gives the name of its code, or "a response with another secret".
[[nodiscard]] std::string write_radius(const DialogRun& run);
[[nodiscard]] std::optional<std::string> describe_radius(std::string_view message, const DialogRun& run);

// A packet with a version that no server has (RFC 9000 6.3). Its response gives "Version Negotiation".
[[nodiscard]] std::string write_quic(const DialogRun& run);
[[nodiscard]] std::optional<std::string> describe_quic(std::string_view message, const DialogRun& run);

}  // namespace lvs::checkers
