// SPDX-License-Identifier: GPL-2.0-or-later
//
// The objects of Kubernetes from which lists are made, with only the members that count, and the JSON of its API.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::providers::kubernetes {

enum class Resource : std::uint8_t { services, slices, nodes };

struct Service {
    struct Port {
        std::string name;  // the only port of a Service may have none
        std::uint16_t number = 0;
        std::uint16_t node_port = 0;
        friend bool operator==(const Port&, const Port&) = default;
    };
    std::vector<Port> ports{};
    bool has_selector = false;
    bool is_local = false;  // externalTrafficPolicy is Local: a node serves only with its own pods
    friend bool operator==(const Service&, const Service&) = default;
};

// An endpoint of a slice. It need not be a real pod.
struct Pod {
    IpAddress address;
    std::string name{};
    std::string node{};
    bool is_usable = false;  // it is ready, or it terminates and still serves
    bool is_terminating = false;
    friend bool operator==(const Pod&, const Pod&) = default;
};

// An EndpointSlice.
struct Slice {
    std::string service{};                         // "NAMESPACE/NAME"
    bool is_from_selector = false;                 // Kubernetes has made it from the pods that the Service selects
    std::map<std::string, std::uint16_t> ports{};  // the port of the pods for each name of the Service's ports
    std::vector<Pod> pods{};
    friend bool operator==(const Slice&, const Slice&) = default;
};

struct Node {
    std::vector<IpAddress> addresses{};  // the internal ones, and then the external ones
    bool is_usable = false;              // it is ready, and not excluded from external load balancers
    friend bool operator==(const Node&, const Node&) = default;
};

struct Object {
    std::variant<Service, Slice, Node> content;
    bool is_malformed = false;  // then only the `service` of a slice counts
    friend bool operator==(const Object&, const Object&) = default;
};

// The key is "NAMESPACE/NAME", or the name of a node.
using Objects = std::map<std::string, Object>;

// One response to a request for a list.
struct Page {
    Objects objects{};
    std::string version{};  // the resourceVersion from which a watch can go on
    std::string next{};     // the token of the next page; empty: this is the last
};

// Returns nothing unless the text is such a page, and each of its objects has a name.
[[nodiscard]] std::optional<Page> parse_page(Resource resource, std::string_view text);

// One line of a watch.
struct Event {
    enum class Type : std::uint8_t { changed, deleted, bookmark, error };
    Type type = Type::error;
    std::string version{};
    std::string key{};
    Object object{};
    int status = 0;  // the HTTP status of an error
};

// Returns nothing unless the line is such an event.
[[nodiscard]] std::optional<Event> parse_event(Resource resource, std::string_view line);

}  // namespace lvs::providers::kubernetes
