// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/wanted_role.hpp"

#include <string>

namespace lvs::model {

WantedRole role_in(const Params& params) {
    const auto* role = param<std::string>(params, "role");
    if (role == nullptr || *role == "none") return WantedRole::any;
    return *role == "primary" ? WantedRole::primary : WantedRole::replica;
}

WantedRole role_of_patroni_path(std::string_view path) {
    path = path.substr(0, path.find('?'));
    if (path == "/primary" || path == "/master" || path == "/leader" || path == "/read-write")
        return WantedRole::primary;
    return path == "/replica" ? WantedRole::replica : WantedRole::any;
}

WantedRole wanted_role(std::string_view kind, const Params& params) {
    if (params.contains("role")) return role_in(params);
    const auto* path = param<std::string>(params, "path");
    if (kind.starts_with("http") && path != nullptr) return role_of_patroni_path(*path);
    const auto* text = param<std::string>(params, "expect");
    const bool is_redis = kind == "tcp" && text != nullptr && *text == "role:master";
    return is_redis ? WantedRole::primary : WantedRole::any;
}

bool asks_for_primary(const Check& check) {
    const auto* galera = param<bool>(check.params, "galera");
    return wanted_role(check.kind, check.params) == WantedRole::primary && (galera == nullptr || !*galera);
}

}  // namespace lvs::model
