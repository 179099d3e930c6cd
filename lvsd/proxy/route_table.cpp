// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/route_table.hpp"

#include <algorithm>

#include "lvsd/base/hash.hpp"

namespace lvs::proxy {
namespace {

// Removes the first segment from the path, with its slash if it has one.
std::string_view take_segment(std::string_view& path) {
    const auto slash = path.find('/');
    const auto out = slash == path.npos ? path : path.substr(0, slash + 1);
    path.remove_prefix(out.size());
    return out;
}

}  // namespace

RouteTable::RouteTable(const std::vector<Match>& routes) {
    for (std::uint32_t i = 0; i < routes.size(); ++i) {
        auto node = add_child(0, routes[i].host);
        for (std::string_view rest = routes[i].path; !rest.empty();)
            node = add_child(node, take_segment(rest));
        if (!nodes_[node].route) nodes_[node].route = i;
    }
}

std::uint32_t RouteTable::add_child(std::uint32_t parent, std::string_view name) {
    const auto next = static_cast<std::uint32_t>(nodes_.size());
    const auto out = nodes_[parent].children.try_emplace(std::string(name), next).first->second;
    if (out == next) nodes_.emplace_back();
    return out;
}

const RouteTable::Node* RouteTable::child(const Node& parent, std::string_view name) const {
    if (parent.children.empty()) return nullptr;
    const auto found = parent.children.find(name);
    return found == parent.children.end() ? nullptr : &nodes_[found->second];
}

// Only the last segment of a path can lack the slash, so a route without a final slash matches only the whole path.
std::optional<std::uint32_t> RouteTable::find_path(std::string_view pattern, std::string_view path) const {
    std::optional<std::uint32_t> out;
    for (const auto* node = child(nodes_.front(), pattern); node != nullptr; node = child(*node, take_segment(path))) {
        if (node->route) out = node->route;
        if (path.empty()) break;
    }
    return out;
}

std::optional<std::uint32_t> RouteTable::find(std::string_view host, std::string_view path) const {
    if (!host.empty())
        if (const auto route = find_path(host, path)) return route;
    std::string pattern;
    for (auto dot = host.find('.'); dot != std::string_view::npos; dot = host.find('.', dot + 1)) {
        pattern.assign(1, '*').append(host.substr(dot));
        if (const auto route = find_path(pattern, path)) return route;
    }
    return find_path("", path);
}

std::uint64_t stats_key(const Match& route) {
    return hash_of(route.host + route.path);
}

std::uint64_t stats_key(const Endpoint& server) {
    const auto bytes = server.address.bytes();
    return mixed(hash_of({reinterpret_cast<const char*>(bytes.data()), bytes.size()}) + server.port);
}

const Member* Pool::find(std::uint64_t part) const {
    for (const auto& member : members_)
        if (stats_key(member.address) == part) return &member;
    return nullptr;
}

Pool::Pool(std::vector<Member> members) : members_(std::move(members)), credit_(members_.size()) {}

// Smooth weighted round robin. Each server gains its weight as credit. The server with the most credit is chosen and
// loses the sum of the weights.
const Member* Pool::choose(const std::vector<Endpoint>& avoided) {
    std::optional<std::size_t> best;
    std::int64_t total = 0;
    for (std::size_t i = 0; i < members_.size(); ++i) {
        if (members_[i].weight == 0) continue;
        if (!avoided.empty() && std::ranges::find(avoided, members_[i].address) != avoided.end()) continue;
        total += members_[i].weight;
        credit_[i] += members_[i].weight;
        if (!best || credit_[i] > credit_[*best]) best = i;
    }
    if (!best) return nullptr;
    credit_[*best] -= total;
    return &members_[*best];
}

}  // namespace lvs::proxy
