// SPDX-License-Identifier: GPL-2.0-or-later
//
// The types that the parts of the director share. A part owns its state, and never calls the director. It appends to Effects,
// and it has those of these functions that it needs:
//
//   deadline()     when it needs the next step
//   describe()     adds its share of the status
//   generation()   rises when describe() has changed
#pragma once

#include "lvsd/director/desired.hpp"

namespace lvs::director {

using Effects = std::vector<Effect>;

inline constexpr Duration kStoreTimeout = std::chrono::seconds(3);  // then lvsd goes on without the state directory
inline constexpr Duration kStoreRetry = std::chrono::seconds(2);    // after a failed write

struct Start {
    std::string config_path;
    ConfigLoaded config;  // it has a configuration
    Recovered former{};
    bool has_warden = false;        // the former lvsd's warden waits for this one
    bool resumes = false;           // and it has roles to resume
    std::vector<RoleRead> roles{};  // the masters among them
    cluster::DirectorId id = 1;
    std::string name{};      // unless the configuration has one
    std::string seed{};      // 32 random bytes
    std::string tls_seed{};  // 32 others, which Tls takes away
    cluster::Store store{};
    std::string store_damage{};  // why `store` is incomplete; empty: it is whole
    std::uint64_t machine = 0;   // as in cluster::Owner
    cluster::InterfaceAddresses addresses{};
};

}  // namespace lvs::director
