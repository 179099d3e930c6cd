// SPDX-License-Identifier: GPL-2.0-or-later
//
// The role that a check demands of a server. The checks, the engine and the validation all ask here.
#pragma once

#include <cstdint>
#include <string_view>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

enum class WantedRole : std::uint8_t { any, primary, replica };

// Returns the role that the key `role` names: `any` for "none" or without the key, `primary` for "primary", and
// otherwise `replica`.
[[nodiscard]] WantedRole role_in(const Params& params);

// Returns the role that a path of Patroni's REST API asks for, such as "/primary". The path may have a query.
// Any path that asks neither for the primary nor for "/replica" gives WantedRole::any.
[[nodiscard]] WantedRole role_of_patroni_path(std::string_view path);

// Returns the role that a check demands: by the key `role`, or else by a path of Patroni or an expected text of Redis.
// Without any of these it is WantedRole::any.
[[nodiscard]] WantedRole wanted_role(std::string_view kind, const Params& params);

// Whether the check demands the role primary, so that only one server should pass. False with `galera`, which has many
// writers.
[[nodiscard]] bool asks_for_primary(const Check& check);

}  // namespace lvs::model
