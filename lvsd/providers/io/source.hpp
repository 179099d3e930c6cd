// SPDX-License-Identifier: GPL-2.0-or-later
//
// The sources of lists in lvsd-provider: DNS, and one for each provider. None of them blocks, so a slow one delays no
// other. Thread: that of the loop.
#pragma once

#include <functional>
#include <memory>

#include "lvsd/providers/io/http_connection.hpp"
#include "lvsd/providers/listing.hpp"

namespace lvs::providers {

// Takes the present content of a list, whether or not it has changed. It never calls the source.
using Publish = std::function<void(const model::ListId&, Listing)>;

class Source {
public:
    virtual ~Source() = default;

    // Publishes the list as soon as its content or a problem is known, perhaps from inside this call, and again after
    // each change. A list that is watched already is published once more. The name must be valid (names.hpp).
    virtual void watch(const model::ListId& id) = 0;

    // Stops reading the list. It does nothing if the list is not watched.
    virtual void forget(const model::ListId& id) = 0;
};

// The resolver or the loop must outlive the source. Each source stops reading when it is destroyed.
[[nodiscard]] std::unique_ptr<Source> make_dns_source(Resolver& resolver, Publish publish);
[[nodiscard]] std::unique_ptr<Source> make_file_source(asio::io_context& loop, const std::string& path,
                                                       Publish publish);
[[nodiscard]] std::unique_ptr<Source> make_http_source(Resolver& resolver, Origin origin, Duration interval,
                                                       Publish publish);
[[nodiscard]] std::unique_ptr<Source> make_consul_source(Resolver& resolver, Origin origin, Publish publish);
[[nodiscard]] std::unique_ptr<Source> make_kubernetes_source(Resolver& resolver, Origin origin, Publish publish);

}  // namespace lvs::providers
