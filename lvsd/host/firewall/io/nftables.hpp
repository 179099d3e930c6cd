// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the firewall of this network namespace from the kernel.
#pragma once

#include <set>

#include "lvsd/base/io/netlink.hpp"
#include "lvsd/host/firewall/ruleset.hpp"

namespace lvs::firewall {

// Needs CAP_NET_ADMIN. It can take seconds with large sets, so do not call it on the main loop. If the rules change
// meanwhile, the result is a mixture or an error. `legacy_nat` stays empty.
[[nodiscard]] Result<Ruleset> read_nftables();

// Returns true if the family ip, ip6 or inet has a table of this name, and false also after an error. It is quick.
[[nodiscard]] bool has_table(std::string_view name);

// The families in which iptables-legacy has the table "nat".
[[nodiscard]] std::set<Family> read_legacy_nat();

// The notifications of nftables. They show when a ruleset need not be read again: a large blocklist has only got or
// lost members. Needs CAP_NET_ADMIN.
class Changes {
public:
    enum class Kind : std::uint8_t { none, members, rules };
    // The changes since the last call; `rules` also if they are not known. Call it before each read_nftables(), too.
    [[nodiscard]] Kind read(const Ruleset& ruleset);

private:
    netlink::Socket socket_;
};

}  // namespace lvs::firewall
