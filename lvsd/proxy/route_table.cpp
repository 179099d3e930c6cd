// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/route_table.hpp"

#include <algorithm>
#include <tuple>

#include "lvsd/base/hash.hpp"

namespace lvs::proxy {
namespace {

bool is_beginning(std::string_view path) {
    return path.ends_with('/');
}

}  // namespace

RouteTable::RouteTable(const std::vector<Match>& routes) {
    for (std::uint32_t i = 0; i < routes.size(); ++i)
        hosts_[routes[i].host].push_back({routes[i].path, i});
    const auto rank = [](const Entry& entry) { return std::tuple(is_beginning(entry.path), -std::ssize(entry.path)); };
    for (auto& [host, entries] : hosts_)
        std::ranges::stable_sort(entries, [&](const Entry& a, const Entry& b) {
            if (a.path.empty() != b.path.empty()) return b.path.empty();
            return rank(a) < rank(b);
        });
}

std::optional<std::uint32_t> RouteTable::find_path(std::string_view pattern, std::string_view path) const {
    const auto found = hosts_.find(pattern);
    if (found == hosts_.end()) return std::nullopt;
    for (const auto& entry : found->second)
        if (entry.path.empty() || (is_beginning(entry.path) ? path.starts_with(entry.path) : path == entry.path))
            return entry.route;
    return std::nullopt;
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

Pool::Pool(std::vector<Member> members) : members_(std::move(members)) {
    std::erase_if(members_, [](const Member& member) { return member.weight == 0; });
    credit_.assign(members_.size(), 0);
}

// Smooth weighted round robin. Each server gains its weight as credit. The server with the most credit is chosen and
// loses the sum of the weights.
const Member* Pool::choose(const std::vector<Endpoint>& avoided) {
    std::optional<std::size_t> best;
    std::int64_t total = 0;
    for (std::size_t i = 0; i < members_.size(); ++i) {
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
