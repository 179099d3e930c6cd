// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/names/resolver.hpp"

#include <fmt/core.h>
#include <strings.h>

#include <algorithm>
#include <array>

#include "lvsd/base/host.hpp"

namespace lvs::resolver {

namespace {

// Removes the first word from `line` and returns it. Empty: there is none.
std::string_view take_word(std::string_view& line) {
    constexpr std::string_view kBlanks = " \t\r";
    line.remove_prefix(std::min(line.find_first_not_of(kBlanks), line.size()));
    const auto word = line.substr(0, line.find_first_of(kBlanks));
    line.remove_prefix(word.size());
    return word;
}

}  // namespace

bool is_server_address(const IpAddress& address) {
    constexpr std::array<std::uint8_t, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};  // RFC 4291 2.5.5.2
    if (address.is_v6() && std::ranges::equal(address.bytes().first(kMapped.size()), kMapped)) return false;
    return !address.is_unspecified() && !address.is_multicast();
}

std::set<IpAddress> addresses_in_hosts(std::string_view hosts, std::string_view name) {
    std::set<IpAddress> out;
    for (auto line : lines_of(hosts)) {
        line = line.substr(0, line.find('#'));
        const auto first = take_word(line);
        for (auto word = take_word(line); !word.empty(); word = take_word(line)) {
            if (word.size() != name.size() || strncasecmp(word.data(), name.data(), name.size()) != 0) continue;
            if (const auto address = IpAddress::parse(first)) out.insert(*address);
        }
    }
    return out;
}

void tidy(std::vector<model::HostRecord>& records, Family family) {
    std::erase_if(records, [family](const auto& each) {
        return each.address.family() != family || !is_server_address(each.address);
    });
    std::ranges::sort(records);
    const auto repeated = std::ranges::unique(records, {}, [](const auto& each) {
        return Endpoint{each.address, each.port};
    });
    records.erase(repeated.begin(), repeated.end());
}

std::string print_answer(const Answer& answer) {
    std::string out;
    for (const auto& [address, port, priority, weight, target] : answer.records)
        out += port == 0 ? to_string(address) + '\n'
                         : fmt::format("{} {} {} {} {}\n", to_string(address), port, priority, weight, target);
    return out + fmt::format("ttl {} {}\n", answer.ttl, static_cast<int>(answer.transport));
}

// An answer counts only if it prints as the same text again.
std::optional<Answer> parse_answer(std::string_view output, const model::HostKey& key) {
    Answer answer;
    for (auto line : lines_of(output)) {
        const auto first = take_word(line);
        const auto number = [&line] { return parse_number(take_word(line)).value_or(0); };
        if (first == "ttl") {
            answer.ttl = static_cast<std::uint32_t>(number());
            answer.transport = static_cast<Answer::Transport>(number() % 3);
        } else if (const auto address = IpAddress::parse(first)) {
            auto& record = answer.records.emplace_back(*address);
            for (auto* field : {&record.port, &record.priority, &record.weight})
                *field = static_cast<std::uint16_t>(number());
            record.target = normalise_host(take_word(line)).value_or("");
            if (key.is_srv != (record.port != 0 && !record.target.empty())) return std::nullopt;
        }
    }

    tidy(answer.records, key.family);
    return !answer.records.empty() && print_answer(answer) == output ? std::optional(std::move(answer)) : std::nullopt;
}

}  // namespace lvs::resolver
