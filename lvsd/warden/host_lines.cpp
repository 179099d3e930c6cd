// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/warden/host_lines.hpp"

#include <fmt/core.h>

#include "lvsd/runner/resolver.hpp"

namespace lvs::warden {
namespace {

constexpr std::string_view kHostLine = "# host ";

}  // namespace

std::string print_addresses(const model::HostAddresses& known) {
    std::string out;
    for (const auto& [key, address] : known)
        out += fmt::format("{}{} {}\n", kHostLine, key.first, to_string(address));
    return out;
}

model::HostAddresses parse_addresses(std::string_view text) {
    model::HostAddresses out;
    for (auto line : lines_of(text)) {
        if (!line.starts_with(kHostLine)) continue;
        line.remove_prefix(kHostLine.size());
        const auto space = line.find(' ');
        if (space == std::string_view::npos) continue;
        if (const auto address = IpAddress::parse(line.substr(space + 1));
            address && runner::is_server_address(*address))
            out.emplace(model::HostKey{std::string(line.substr(0, space)), address->family()}, *address);
    }
    return out;
}

}  // namespace lvs::warden
