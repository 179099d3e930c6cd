// SPDX-License-Identifier: GPL-2.0-or-later
//
// The content of a list as a source gives it, and the rules that hold for the lists of every source.
#pragma once

#include <optional>
#include <string>

#include "lvsd/config/model/server_address.hpp"
#include "lvsd/config/model/server_list.hpp"

namespace lvs::providers {

inline constexpr std::size_t kMaxUnresolvedHosts = 32;

// The members have the same meaning as in model::ListAnswer.
struct Listing {
    std::optional<model::ListedServers> servers{};
    std::string problem{};
    std::vector<std::string> unresolved_hosts{};  // at most kMaxUnresolvedHosts
    friend bool operator==(const Listing&, const Listing&) = default;
};

// Returns the listing of a source that gave no answer, or a bad one. lvsd retains the servers that it has.
[[nodiscard]] Listing no_answer(std::string problem);

// Returns the listing of a source that says that there is no server, for a reason that the operator should know.
[[nodiscard]] Listing no_servers(std::string problem);

// Returns no_servers() for a name that exists, but has no address of this family.
[[nodiscard]] Listing no_address(Family family);

// Returns the tidy form of these servers. It is no_address() if tidy() removes them all, and no_answer() if they are
// more than model::kMaxListedServers.
[[nodiscard]] Listing listing_of(model::ListedServers servers, Family family);

using model::is_server_address;

// Sorts the servers, and removes those that have no server's address of this family. If an address and a port come
// twice, the entry stays that serves first. A `host` is normalised, or cleared if it is no host name.
void tidy(model::ListedServers& servers, Family family);

// Returns whether the servers can be the content of this list: they are tidy, not too many, and have a port unless the
// list is a host name.
[[nodiscard]] bool is_tidy(const model::ListedServers& servers, const model::ListId& id);

// Returns the beginning of a source's text in quotes, for a problem.
[[nodiscard]] std::string quote(std::string_view text);

}  // namespace lvs::providers
