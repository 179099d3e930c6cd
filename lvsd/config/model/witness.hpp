// SPDX-License-Identifier: GPL-2.0-or-later
//
// [cluster.witness]: the etcd that decides who may serve while the directors cannot talk. Part of model.hpp.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/schema.hpp"

namespace lvs::model {

struct Witness {
    std::vector<std::string> etcd{};  // URLs of the members of one etcd cluster; parse_etcd_url() accepts each
    FileText ca{};                    // without a path: the authorities of the system
    FileText certificate{}, key{};
    std::string user{};  // empty: no login
    FileText password_file{};
    std::string prefix = "/lvsd/";           // ends with a slash
    Duration ttl = std::chrono::seconds(4);  // whole seconds, 4 to 60
    friend bool operator==(const Witness&, const Witness&) = default;
};

// Returns the text of `password_file` without the end of its line. It is empty if no such file was read.
[[nodiscard]] std::string etcd_password(const Witness& witness);

struct EtcdUrl {
    bool has_tls = false;
    std::string host{};  // a name, or an address without brackets
    std::uint16_t port = 0;
};

// "https://HOST:PORT" or "http://HOST:PORT", with an optional slash at the end. Nothing for any other text.
[[nodiscard]] std::optional<EtcdUrl> parse_etcd_url(std::string_view text);

}  // namespace lvs::model
