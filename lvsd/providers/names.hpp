// SPDX-License-Identifier: GPL-2.0-or-later
//
// The names of lists, and the URL of a provider, as the configuration writes them. The context of each error says what
// was expected, such as `expected SERVICE or TAG.SERVICE, such as "web"`.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "lvsd/config/model/server_list.hpp"

namespace lvs::providers {

// Fails unless a provider of this kind understands the name.
[[nodiscard]] Result<void> validate_name(model::ProviderKind kind, std::string_view name);

// The labels that a target group must have, with their values. Empty: every group is selected.
using Selector = std::map<std::string, std::string>;

// Parses the name of a list of `file` or `http`: "web" for the label job="web", "a=b,c=d", or "*".
[[nodiscard]] Result<Selector> parse_selector(std::string_view name);

struct ConsulName {
    std::string service;
    std::string tag{};  // empty: all instances
};

// Parses "SERVICE" or "TAG.SERVICE", as in Consul's DNS. Neither part of the result needs an escape in a URL.
[[nodiscard]] Result<ConsulName> parse_consul_name(std::string_view name);

struct KubernetesName {
    std::string service;       // "NAMESPACE/SERVICE"
    std::string port{};        // the name or the number of a port of the Service; empty: its only port
    bool wants_nodes = false;  // the servers are the nodes, and not the pods
};

// Parses "NAMESPACE/SERVICE[:PORT][@nodes]".
[[nodiscard]] Result<KubernetesName> parse_kubernetes_name(std::string_view name);

struct Url {
    bool has_tls = false;
    std::string host{};  // a name, or an address without brackets
    std::uint16_t port = 0;
    std::string authority{};  // the host and the port as they were written
    std::string path{};       // it is empty, or begins with a slash
    std::string query{};      // without the "?"
};

// Parses "http[s]://HOST[:PORT][/PATH][?QUERY]". It refuses a user, a fragment and a blank. The error quotes nothing.
[[nodiscard]] Result<Url> parse_url(std::string_view text);

}  // namespace lvs::providers
