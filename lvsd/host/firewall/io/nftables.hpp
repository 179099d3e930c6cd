// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the firewall of this network namespace from the kernel.
#pragma once

#include <set>

#include "lvsd/base/io/netlink.hpp"
#include "lvsd/host/firewall/ruleset.hpp"

namespace lvs::firewall {

// Reads the tables of the families ip, ip6 and inet, or returns the error of netlink. Needs CAP_NET_ADMIN. It can take
// seconds with large sets, so do not call it on the main loop. If the rules change meanwhile, the result is a mixture
// or an error. `legacy_nat` stays empty.
[[nodiscard]] Result<Ruleset> read_nftables();

// Returns true if the family ip, ip6 or inet has a table of this name, and false also after an error. It is quick.
[[nodiscard]] bool has_table(std::string_view name);

// Returns the families in which iptables-legacy has the table "nat". A family that it cannot read is left out.
[[nodiscard]] std::set<Family> read_legacy_nat();

// The notifications of nftables. They show when a ruleset need not be read again: a large blocklist has only got or
// lost members. Needs CAP_NET_ADMIN.
class Changes {
public:
    enum class Kind : std::uint8_t { none, members, rules };

    // Returns the changes since the last call, without waiting. `members` means that `ruleset` is still valid. The
    // result is `rules` also if the changes are not known: at the first call, and after an error. Call it before each
    // read_nftables(), too.
    [[nodiscard]] Kind read(const Ruleset& ruleset);

private:
    netlink::Socket socket_;
};

}  // namespace lvs::firewall
