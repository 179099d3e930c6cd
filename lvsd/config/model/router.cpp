// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/router.hpp"

#include <algorithm>
#include <charconv>

namespace lvs::model {

bool has_election(const VirtualRouter& router, Family family) {
    const auto is_of_family = [family](const Prefix& prefix) { return prefix.address.family() == family; };
    if (!router.addresses.empty()) return std::ranges::any_of(router.addresses, is_of_family);
    if (router.source4 || router.source6) return family == (router.source4 ? Family::ipv4 : Family::ipv6);
    return family == (router.peers.empty() ? Family::ipv4 : router.peers.front().address.family());
}

std::optional<Password> password_of(std::string_view text) {
    Password password{};
    if (text.size() <= password.size()) {
        std::ranges::copy(text, password.begin());
        return password;
    }

    if (text.size() != 2 + 2 * password.size() || !text.starts_with("0x")) return std::nullopt;
    for (std::size_t i = 0; i < password.size(); ++i) {
        const char* const end = text.data() + 4 + 2 * i;
        if (std::from_chars(end - 2, end, password[i], 16).ptr != end) return std::nullopt;
    }
    return password;
}

}  // namespace lvs::model
