// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lists of servers, routers and checks, filtered, as a table for people or as JSON. Pure. Private to
// lvs_ctl.
//
// A JSON list has one object per row. The object begins with the names of its parents (`service`, `router`).
// Then it has the members that Describe() gives it (lvsd/api/dbus/api.md), without the objects that have a list of
// their own.
#pragma once

#include <string>
#include <vector>

#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

// An empty member filters nothing. Patterns are shell patterns: web-*, 10.0.0.?:80.
struct Filter {
    std::vector<std::string> services = {};
    std::vector<std::string> servers = {};
    std::vector<std::string> routers = {};
    std::vector<std::string> states = {};
    bool down = false;        // only objects that do not work
    bool overridden = false;  // only servers with an override set by an operator
    std::size_t limit = 0;    // the largest number of rows; 0: all
};

// Returns the names by which a person can mean a server: NAME[:PORT] and ADDRESS[:PORT], each also after SERVICE/.
[[nodiscard]] std::vector<std::string> names_of(const status::Service& service, const status::Server& server);

// Returns whether one of those names matches one of the patterns, or there is no pattern. Only a pattern with a slash
// applies to the names with SERVICE/.
[[nodiscard]] bool has_name(const status::Service& service, const status::Server& server,
                            const std::vector<std::string>& patterns);

// `history` adds the earlier changes of each check, and the output of its script.
enum class CheckDetail : std::uint8_t { last_result, history };

// Returns the checks of the servers of `service`; the text is empty if they have none.
[[nodiscard]] std::string checks_table(const status::Service& service, CheckDetail detail, const View& view);

// Returns the table of the servers that pass the filter; without any it has only the titles. A last line counts the
// rows beyond the limit.
[[nodiscard]] std::string servers_table(const status::Snapshot& snapshot, const Filter& filter, const View& view);

// Returns the table of the routers that pass the filter, with one row for each IP family. A line counts the rows beyond
// the limit. If the filter names routers, a table of their trackers follows.
[[nodiscard]] std::string routers_table(const status::Snapshot& snapshot, const Filter& filter, const View& view);

// Returns the table of all certificates, or a sentence if lvsd has none. In certificates.cpp.
[[nodiscard]] std::string certificates_table(const status::Snapshot& snapshot, const View& view);

// These return a JSON array of the servers, or of the routers' instances, that pass the filter. It has no line end, and
// silently lacks the rows beyond the limit.
[[nodiscard]] std::string servers_json(const status::Snapshot& snapshot, const Filter& filter);
[[nodiscard]] std::string routers_json(const status::Snapshot& snapshot, const Filter& filter);

}  // namespace lvs::ctl
