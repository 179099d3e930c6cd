// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/kubernetes/objects.hpp"

#include <algorithm>

#include "lvsd/providers/json.hpp"

namespace lvs::providers::kubernetes {
namespace {

const Json& labels_of(const Json& object) {
    return member(object.at("metadata"), "labels");
}

std::string key_of(const Json& object) {
    const auto& metadata = object.at("metadata");
    const auto space = text_at(metadata, "namespace");
    const std::string name(metadata.at("name").as_string());
    return space.empty() ? name : space + '/' + name;
}

void read(const Json& object, Service& service) {
    const auto& spec = object.at("spec");
    for (const auto& port : array_at(spec, "ports"))
        service.ports.push_back({text_at(port, "name"), number_at(port, "port"), number_at(port, "nodePort")});

    const auto& selector = member(spec, "selector");
    service.has_selector = !selector.is_null() && !selector.as_object().empty();
    service.is_local = text_at(spec, "externalTrafficPolicy") == "Local";
}

// The API gives a meaning only to the first address of an endpoint.
Pod parse_pod(const Json& endpoint) {
    const auto& conditions = member(endpoint, "conditions");
    const bool is_ready = flag_at(conditions, "ready", true);
    const bool is_serving = flag_at(conditions, "serving", is_ready);
    const bool is_terminating = flag_at(conditions, "terminating", false);

    return {.address = IpAddress::parse(array_at(endpoint, "addresses").at(0).as_string()).value(),
            .name = text_at(member(endpoint, "targetRef"), "name"),
            .node = text_at(endpoint, "nodeName"),
            .is_usable = is_ready || (is_terminating && is_serving),
            .is_terminating = is_terminating};
}

// The second label marks the mirror of an Endpoints object that Kubernetes has made. It exists from version 1.33 on.
bool is_from_selector(const Json& labels) {
    return text_at(labels, "endpointslice.kubernetes.io/managed-by") == "endpointslice-controller.k8s.io" ||
           text_at(labels, "endpoints.kubernetes.io/managed-by") == "endpoint-controller";
}

void read(const Json& object, Slice& slice) {
    const auto& labels = labels_of(object);
    slice.service = text_at(object.at("metadata"), "namespace") + '/' + text_at(labels, "kubernetes.io/service-name");
    slice.is_from_selector = is_from_selector(labels);
    if (text_at(object, "addressType") == "FQDN") return;

    for (const auto& port : array_at(object, "ports"))
        if (const auto number = number_at(port, "port"); number != 0) slice.ports[text_at(port, "name")] = number;
    for (const auto& endpoint : array_at(object, "endpoints"))
        slice.pods.push_back(parse_pod(endpoint));
}

void read(const Json& object, Node& node) {
    const auto& status = member(object, "status");
    for (const auto* type : {"InternalIP", "ExternalIP"}) {
        for (const auto& entry : array_at(status, "addresses")) {
            const auto address = IpAddress::parse(text_at(entry, "address"));
            if (address && text_at(entry, "type") == type) node.addresses.push_back(*address);
        }
    }

    const auto says_ready = [](const Json& condition) {
        return text_at(condition, "type") == "Ready" && text_at(condition, "status") == "True";
    };
    const auto& exclusion = member(labels_of(object), "node.kubernetes.io/exclude-from-external-load-balancers");
    node.is_usable = exclusion.is_null() && std::ranges::any_of(array_at(status, "conditions"), says_ready);
}

Object parse_object(Resource resource, const Json& json) {
    Object object{.content = Service{}};
    if (resource == Resource::slices) object.content = Slice{};
    if (resource == Resource::nodes) object.content = Node{};

    try {
        std::visit([&json](auto& content) { read(json, content); }, object.content);
    } catch (const std::exception&) {
        object.is_malformed = true;
    }
    return object;
}

}  // namespace

std::optional<Page> parse_page(Resource resource, std::string_view text) try {
    const auto list = parse_json(text);
    const auto& metadata = list.at("metadata");
    Page page{.version = text_at(metadata, "resourceVersion"), .next = text_at(metadata, "continue")};
    if (page.version.empty() || !list.as_object().contains("items")) return std::nullopt;

    for (const auto& item : array_at(list, "items"))
        page.objects.insert_or_assign(key_of(item), parse_object(resource, item));
    return page;
} catch (const std::exception&) {
    return std::nullopt;
}

std::optional<Event> parse_event(Resource resource, std::string_view line) try {
    const auto json = parse_json(line);
    const auto type = text_at(json, "type");
    const auto& object = json.at("object");
    if (type == "ERROR") return Event{.type = Event::Type::error, .status = number_at(object, "code")};

    const auto version = text_at(object.at("metadata"), "resourceVersion");
    if (version.empty()) return std::nullopt;
    if (type == "BOOKMARK") return Event{.type = Event::Type::bookmark, .version = version};
    if (type == "DELETED") return Event{.type = Event::Type::deleted, .version = version, .key = key_of(object)};
    if (type != "ADDED" && type != "MODIFIED") return std::nullopt;

    return Event{.type = Event::Type::changed,
                 .version = version,
                 .key = key_of(object),
                 .object = parse_object(resource, object)};
} catch (const std::exception&) {
    return std::nullopt;
}

}  // namespace lvs::providers::kubernetes
