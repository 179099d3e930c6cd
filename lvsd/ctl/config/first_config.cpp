// SPDX-License-Identifier: GPL-2.0-or-later
//
// The questions of `lvsctl config new`, and the file that the answers make.
#include "lvsd/ctl/config/first_config.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/base/base.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::ctl {
namespace {

bool is_name(std::string_view text, std::size_t longest) {
    return !text.empty() && text.size() <= longest && std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               std::string_view("._@+-/").find(c) != std::string_view::npos;
    });
}

std::string take_address(Answers& answers, std::string_view text) {
    const auto prefix = parse_prefix(text);
    const bool is_usable = prefix && text.find('/') != std::string_view::npos && prefix->length != 0 &&
                           !prefix->address.is_unspecified() && !prefix->address.is_multicast() &&
                           !prefix->address.is_loopback();
    if (!is_usable) return "expected an address with the prefix length of its network, such as 192.0.2.10/24";
    answers.address = to_string(*prefix);
    return {};
}

std::string take_servers(Answers& answers, std::string_view text) {
    answers.servers.clear();
    std::set<IpAddress> seen;
    const auto own = parse_prefix(answers.address);
    for (const auto& word : split_words(text, " \t,")) {
        const auto address = IpAddress::parse(word);
        if (!address || address->is_unspecified() || address->is_multicast() ||
            address->family() != own->address.family())
            return fmt::format("{} cannot be a server, expected {} addresses", word, to_string(own->address.family()));
        if (seen.insert(*address).second) answers.servers.push_back(to_string(*address));
    }
    return {};
}

std::string take_last(Answers& answers, std::string_view text) {
    if (answers.servers.empty()) {
        if (!text.empty() && !is_name(text, 255)) return "expected the name of a program, such as haproxy";
        answers.process = text;
        return {};
    }
    const auto port = parse_number(text);
    if (!port || *port == 0 || *port > 65535) return "expected a port from 1 to 65535";
    answers.port = text;
    return {};
}

// Pairs of directors on one network need different VRIDs. Their addresses differ, so use the last byte.
unsigned vrid_of(const IpAddress& address) {
    const unsigned last = address.bytes().back();
    return last == 0 ? 51 : last;
}

}  // namespace

std::string question(const Answers& answers, int number) {
    switch (number) {
        case 1:
            return "Which address do clients use? The master of the two directors has it, for example 192.0.2.10/24";
        case 2:
            return "On which network interface?";
        case 3:
            return "Is this the director that should normally be master (yes or no)?";
        case 4:
            return "To which servers does it send the connections? Space-separated addresses; none: a program on the "
                   "directors serves the clients";
        default:
            return answers.servers.empty() ? "Which program must run here for this director to be master, for example "
                                             "haproxy? None: any will do"
                                           : "Which TCP port do the clients and the servers use?";
    }
}

std::string usual_answer(const Answers& answers, int number) {
    if (number == 2) return answers.interface;
    if (number == 3) return "yes";
    return number == 5 && !answers.servers.empty() ? "80" : "";
}

std::string take_answer(Answers& answers, int number, std::string_view text) {
    while (!text.empty() && std::string_view(" \t\r").find(text.back()) != std::string_view::npos)
        text.remove_suffix(1);
    text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
    const auto usual = usual_answer(answers, number);
    if (text.empty()) text = usual;
    switch (number) {
        case 1:
            return take_address(answers, text);
        case 2:
            if (!is_name(text, 15) || text.find('/') != std::string_view::npos)
                return "expected the name of an interface, such as eth0";
            answers.interface = text;
            return {};
        case 3:
            answers.is_preferred = text.starts_with('y') || text.starts_with('Y');
            return answers.is_preferred || text.starts_with('n') || text.starts_with('N') ? "" : "expected yes or no";
        case 4:
            return take_servers(answers, text);
        default:
            return take_last(answers, text);
    }
}

std::string first_config(const Answers& answers, const std::string& key_file) {
    const auto address = parse_prefix(answers.address)->address;
    auto out = fmt::format(
        "# The other director has the same file with priority = {}. lvsd.toml(5) describes all keys.\n"
        "[virtual_router.main]\n"
        "interface = \"{}\"\n"
        "vrid = {}\n"
        "priority = {}\n"
        "addresses = [\"{}\"]\n",
        answers.is_preferred ? 100 : 150, answers.interface, vrid_of(address), answers.is_preferred ? 150 : 100,
        answers.address);
    if (!answers.process.empty())
        out += fmt::format("track = [\"program\"]\n\n[tracker.program]\nprocess = \"{}\"\n", answers.process);
    out += fmt::format("\n[cluster]\n# Both directors need the same key.\nkey_file = \"{}\"\n", key_file);
    if (answers.servers.empty()) return out;
    std::string servers;
    for (const auto& server : answers.servers)
        servers += fmt::format("{}\"{}\"", servers.empty() ? "" : ", ", server);
    return out +
           fmt::format(
               "\n"
               "# The kernel's own IPVS module cannot use the key. Name a network between the directors without "
               "clients:\n"
               "#[sync]\n"
               "#interface = \"eth1\"\n"
               "\n"
               "[virtual_service.main]\n"
               "address = \"{}\"\n"
               "# With \"nat\" the servers must answer through the master; the guide forwarding.md has other ways.\n"
               "forward = \"nat\"\n"
               "servers = [{}]\n"
               "check = \"tcp\"\n",
               to_string(Endpoint{address, static_cast<std::uint16_t>(*parse_number(answers.port))}), servers);
}

}  // namespace lvs::ctl
