// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/target_groups.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/providers/json.hpp"

namespace lvs::providers {
namespace {

using Group = TargetGroups::Group;

std::string_view label_of(const Group& group, const std::string& name) {
    const auto found = group.labels.find(name);
    return found != group.labels.end() ? found->second : std::string_view();
}

// Returns nothing if the group lacks the label. An invalid number becomes the problem of the group.
std::optional<std::uint16_t> number_in_label(Group& group, const std::string& name) {
    auto text = label_of(group, name);
    if (text.empty()) text = label_of(group, "__meta_" + name);
    if (text.empty()) return std::nullopt;

    const auto number = parse_number(text);
    if (number && *number <= UINT16_MAX) return static_cast<std::uint16_t>(*number);
    group.problem = fmt::format("`{}` is {}, but must be a number from 0 to 65535", name, quote(text));
    return std::nullopt;
}

// Returns nothing if the entry is no target group. A misspelt member would silently empty a list, so it is refused.
std::optional<Group> parse_group(const Json& entry) try {
    const auto& members = entry.as_object();
    if (!members.contains("targets") || members.size() != 1 + members.count("labels")) return std::nullopt;

    Group group;
    if (const auto& labels = member(entry, "labels"); !labels.is_null())
        for (const auto& label : labels.as_object())
            group.labels.emplace(label.key(), label.value().as_string());

    const auto weight = number_in_label(group, "lvsd_weight");
    const auto priority = number_in_label(group, "lvsd_priority").value_or(0);
    for (const auto& target : array_at(entry, "targets")) {
        const auto address = parse_endpoint(target.as_string());
        if (address && address->port != 0 && is_server_address(address->address))
            group.servers.push_back({.address = *address, .priority = priority, .weight = weight});
        else
            group.problem = fmt::format("the target {} is not the ADDRESS:PORT of a server", quote(target.as_string()));
    }
    return group;
} catch (const std::exception&) {
    return std::nullopt;
}

}  // namespace

TargetGroups TargetGroups::parse(std::string_view text) {
    boost::system::error_code error;
    const auto document = boost::json::parse(text, error);
    if (text.empty()) return unreadable("the document is empty; write [] for no targets");
    if (error) return unreadable("the document is not valid JSON: " + error.message());
    if (!document.is_array()) return unreadable("the document is not an array of target groups");

    TargetGroups parsed;
    for (const auto& entry : document.get_array()) {
        const auto number = parsed.groups_.size() + 1;
        auto group = parse_group(entry);
        if (!group)
            return unreadable(fmt::format("group {} must have only `targets` and `labels`, of strings", number));

        if (!group->problem.empty()) group->problem = fmt::format("group {}: {}", number, group->problem);
        parsed.groups_.push_back(*std::move(group));
    }
    return parsed;
}

TargetGroups TargetGroups::unreadable(std::string problem) {
    TargetGroups document;
    document.problem_ = std::move(problem);
    return document;
}

Listing TargetGroups::select(const Selector& selector, Family family) const {
    if (is_spoilt()) return no_answer(problem_);

    model::ListedServers servers;
    bool has_group = false;
    for (const auto& group : groups_) {
        const auto matches = [&group](const auto& label) { return label_of(group, label.first) == label.second; };
        if (!std::ranges::all_of(selector, matches)) continue;
        if (!group.problem.empty()) return no_answer(group.problem);

        has_group = true;
        servers.insert(servers.end(), group.servers.begin(), group.servers.end());
    }

    if (!has_group && !selector.empty()) return no_servers("no target group has its labels");
    return listing_of(std::move(servers), family);
}

}  // namespace lvs::providers
