// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the state of lvsd 0.1.0. Remove this file one release after it.
#include <fmt/core.h>
#include <charconv>

#include "lvsd/director/handoff.hpp"
#include "lvsd/runner/resolver.hpp"

namespace lvs::director {
namespace {

std::vector<std::string> fields_of(std::string_view line, char separator) {
    std::vector<std::string> out(1);
    for (const char c : line)
        c == separator ? (void)out.emplace_back() : out.back().push_back(c);
    return out;
}

// Negative: it is no number.
std::int64_t old_number(const std::string& text) {
    std::int64_t out = -1;
    return std::from_chars(text.data(), text.data() + text.size(), out).ptr == text.data() + text.size() ? out : -1;
}

// Tabs divide the fields:  leave  |  ROUTER hold  |  SERVICE SERVER KIND WEIGHT EXPIRES DEADLINE REASON
bool read_old_override(std::string_view line, const Machine& machine, Handoff& out) {
    if (line == "leave") return out.has_left = true;
    const auto fields = fields_of(line, '\t');
    if (fields.size() == 2 && fields[1] == "hold") return out.held.insert(fields[0]).second;
    return fields.size() == 7 && add_override(out,
                                              {fields[0], fields[1], "", fields[2], fields[6], old_number(fields[3]),
                                               old_number(fields[4]), old_number(fields[5])},
                                              machine);
}

}  // namespace

Recovered parse_old_files(const Copies& copies, const Machine& machine) {
    Recovered out;
    for (const auto line : lines_of(copies.old_overrides ? *copies.old_overrides : std::string_view()))
        if (!line.empty() && line != "lvsd overrides 1" && !read_old_override(line, machine, out.handoff))
            out.damage = "the file `overrides` of the former version is damaged";
    const auto owned = lines_of(copies.old_owned ? *copies.old_owned : std::string_view());
    if (owned.empty() || owned.front() != "lvsd owned 1 " + machine.boot_id) return out;
    for (const auto line : std::span(owned).subspan(1))
        if (const auto key = ipvs::parse_service_key(line))
            out.handoff.owned.insert(*key);
        else if (!line.empty())
            out.damage = "the file `owned` of the former version is damaged";
    return out;
}

// "# host NAME ADDRESS" and "# sync master ID INTERFACE".
void parse_old_comments(std::string_view text, Handoff& out) {
    for (const auto line : lines_of(text)) {
        const auto words = fields_of(line, ' ');
        if (words.size() == 4 && words[0] == "#" && words[1] == "host")
            if (const auto address = IpAddress::parse(words[3]); address && runner::is_server_address(*address))
                out.hosts[{words[2], address->family()}] = {{*address}};
        if (words.size() == 5 && words[0] == "#" && words[1] == "sync" && old_number(words[3]) >= 0)
            out.sync_daemons[words[2] == "master" ? ipvs::SyncRole::master : ipvs::SyncRole::backup] = {
                .interface = words[4], .id = static_cast<std::uint32_t>(old_number(words[3]))};
    }
}

}  // namespace lvs::director
