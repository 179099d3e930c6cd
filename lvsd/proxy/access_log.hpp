// SPDX-License-Identifier: GPL-2.0-or-later
//
// One line for each request, or for each connection that is passed through. Pure.
#pragma once

#include <string>
#include <string_view>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::proxy {

using model::AccessLog;

// The facts that the log has about one request, or about one connection that is passed through.
struct Access {
    std::string method{}, host{}, target{};  // empty if the log is off or the request was unreadable
    int status = 0;                          // 0: the client got no answer, or TLS was passed through
    std::uint64_t bytes = 0;                 // sent to the client, without the response head
    Time since{};
    std::optional<Endpoint> server{};  // the last one that was tried
    std::string_view reason{};         // static text: why lvsd-proxy answered with an error, or ended the stream
    std::uint64_t route = 0;           // stats_key() of the route; 0: no route matched
    std::string to{};                  // the address that the client has connected to; only for TCP and for "*:443"
    std::string id{};                  // ${request_id}, if a header of the route has it
};

// Returns the line for an access that has ended at `now`. The line ends with a newline.
// Every format other than `json` gives the text format, even `off`.
[[nodiscard]] std::string access_line(AccessLog format, std::string_view service, std::string_view client,
                                      const Access& access, Time now);

// Puts the time of day into the lines of a file, as in RFC 3339: "2026-03-01T02:59:07.250Z".
class Timestamps {
public:
    // Inserts the time into `line`, which must be a result of access_line() for the same format.
    void add_to(std::string& line, AccessLog format, Duration since_1970);

private:
    std::int64_t milliseconds_ = -1;  // the time in the two texts
    std::string for_text_, for_json_;
};

}  // namespace lvs::proxy
