// SPDX-License-Identifier: GPL-2.0-or-later
//
// The section `userlist`.
#include <fmt/core.h>

#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

// The word after `key`, in "user NAME KEY VALUE KEY VALUE".
std::string user_option(const Statement& line, std::string_view key) {
    for (std::size_t at = 2; at < line.size(); at += 2)
        if (line.peek(at) == key) return line.peek(at + 1);
    return {};
}

}  // namespace

void read_users(std::span<const Statement> section, File& file) {
    const auto& list = section.front().peek();
    std::map<std::string, std::set<std::string>> groups;  // by user
    for (const auto& line : section) {
        for (const auto& user : split_flags(user_option(line, "users")))
            groups[user].insert(line.peek());
        for (const auto& group : split_flags(user_option(line, "groups")))
            groups[line.peek()].insert(group);
    }

    for (const auto& line : section) {
        if (line.keyword() != "user") continue;
        const auto plain = user_option(line, "insecure-password");
        const bool is_plain = !plain.empty() && file.options.hash_password;
        const auto entry =
            line.peek() + ':' + (is_plain ? file.options.hash_password(plain) : user_option(line, "password"));

        // HAProxy lets no user with $apr1$ in.
        if (!model::parse_users(entry).hashes.contains(line.peek()) || entry.contains(":$apr1$")) {
            file.scope.warn(line.place, fmt::format("this hash is not supported, so the user cannot log in; add the "
                                                    "output of `htpasswd -nB {}` to `basic_auth_users`",
                                                    line.peek()));
            continue;
        }

        file.users[list].push_back(entry);
        for (const auto& group : groups[line.peek()])
            file.users[list + ' ' + group].push_back(entry);
    }
}

}  // namespace lvs::import_from::haproxy
