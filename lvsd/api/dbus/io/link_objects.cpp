// SPDX-License-Identifier: GPL-2.0-or-later
//
// The object tree of a Link: sd-bus asks these callbacks which objects exist and where their values are.
#include <cstdlib>
#include <cstring>

#include "lvsd/api/dbus/io/dbus.hpp"
#include "lvsd/api/dbus/io/interface_xml.hpp"
#include "lvsd/api/dbus/io/link.hpp"
#include "lvsd/api/dbus/io/link_commands.hpp"
#include "lvsd/api/dbus/io/properties.hpp"
#include "lvsd/status/json_slices.hpp"

namespace lvs::dbus {
namespace {

// One turn writes a bounded part of an answer. JSON goes on in the next turn. sd-bus cannot interrupt its list of
// objects, so a longer one is refused.
constexpr std::size_t kBytesPerTurn = 4U << 20U;
// An upper bound for an object in a GetManagedObjects reply, without its path and properties: four names of interfaces.
constexpr std::size_t kObjectBytes = 224;
constexpr std::size_t kLongestPattern = 255;

int find_object(sd_bus* /*bus*/, const char* path, const char* interface, void* userdata, void** found,
                sd_bus_error* /*error*/) {
    const auto* view = static_cast<Link*>(userdata)->objects().find(path);
    if (view == nullptr || std::strcmp(interface, interface_name(view->kind)) != 0) return 0;
    *found = const_cast<View*>(view);  // sd-bus hands it to our getters, which only read
    return 1;
}

bool is_call_of(sd_bus_message* call, const char* interface, const char* member = nullptr) {
    return sd_bus_message_is_method_call(call, interface, member) > 0;
}

int list_objects(sd_bus* bus, const char* prefix, void* userdata, char*** nodes, sd_bus_error* /*error*/) {
    auto* call = sd_bus_get_current_message(bus);
    const bool is_recursive = call == nullptr || !is_call_of(call, nullptr, "Introspect");
    const auto paths = static_cast<Link*>(userdata)->objects().below(prefix, is_recursive);

    auto** list = static_cast<char**>(std::calloc(paths.size() + 1, sizeof(char*)));  // sd-bus frees it
    if (list == nullptr) return -ENOMEM;
    std::size_t filled = 0;
    for (const auto& path : paths)
        list[filled++] = ::strdup(path.c_str());
    *nodes = list;
    return 0;
}

int too_large(sd_bus_message* m) {
    return sd_bus_reply_method_errorf(m, kLimitsExceeded,
                                      "The answer is too large for the bus: use the private socket");
}

// Sends the text of `answer`, which must be valid UTF-8. It skips the check of sd-bus, which takes 5 ms for a megabyte.
int send_json(const Link& link, sd_bus_message* call, const Answer& answer) {
    if (sd_bus_message_get_expect_reply(call) <= 0) return 0;
    if (link.role() == Link::Role::bus && answer.text.size() > kBusReplyMax) return too_large(call);

    sd_bus_message* raw = nullptr;
    int r = sd_bus_message_new_method_return(call, &raw);
    const std::unique_ptr<sd_bus_message, Freer<sd_bus_message_unref>> reply(raw);
    char* space = nullptr;
    if (r >= 0) r = sd_bus_message_append_string_space(raw, answer.text.size(), &space);
    if (r < 0) return r;

    answer.text.copy(space, answer.text.size());
    return sd_bus_send(nullptr, raw, nullptr);
}

void write_slice(CallScheduler& calls, const std::shared_ptr<status::JsonSlices>& json, const Reply& reply) {
    json->write(kBytesPerTurn);
    if (json->is_complete()) {
        reply({json->take_text()});
    } else {
        calls.add_rest([&calls, json, reply] { write_slice(calls, json, reply); });
    }
}

template <class Root>
int reply_in_slices(sd_bus_message* call, std::shared_ptr<const Root> root) {
    auto& link = link_of(call);
    write_slice(*link.published().calls, std::make_shared<status::JsonSlices>(root), link.defer(call, send_json));
    return 1;
}

int describe(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    return reply_in_slices(m, link_of(m).objects().shared_snapshot());
}

// Returns the arguments of Overview(), or nothing if they are not valid. They can be read again afterwards.
std::optional<status::Selection> read_selection(sd_bus_message* call) {
    const char *pattern = nullptr, *word = nullptr;
    std::uint32_t first = 0, count = 0;
    int with_servers = 0;
    const int r = sd_bus_message_read(call, "ssuub", &pattern, &word, &first, &count, &with_servers);
    sd_bus_message_rewind(call, 1);
    if (r <= 0) return std::nullopt;

    const auto order = status::from_word<status::SortOrder>(word);
    if (!order || std::strlen(pattern) > kLongestPattern) return std::nullopt;
    return status::Selection{pattern, *order, first, count, with_servers != 0};
}

int overview(sd_bus_message* m, void* userdata, sd_bus_error* /*error*/) {
    const auto selection = read_selection(m);
    if (!selection)
        return sd_bus_reply_method_errorf(
            m, SD_BUS_ERROR_INVALID_ARGS,
            "Expected a pattern of at most %zu bytes, and the order health, connections, bytes or name",
            kLongestPattern);

    const auto& snapshot = *static_cast<View*>(userdata)->snapshot;
    return reply_in_slices(m, std::make_shared<const status::Overview>(status::overview_of(snapshot, *selection)));
}

int trend(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char* service = nullptr;
    if (const int r = sd_bus_message_read(m, "s", &service); r < 0) return r;
    const auto* view = link_of(m).published().view;
    return send_json(link_of(m), m, {status::to_json(view != nullptr ? view->trend(service) : status::Trend())});
}

int subscribe(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    if (!link_of(m).subscribe())
        return sd_bus_reply_method_errorf(m, kLimitsExceeded, "Too many subscribers on the private socket");
    return sd_bus_reply_method_return(m, nullptr);
}

sd_bus_vtable signal(const char* name, const char* signature, const char* names) {
    sd_bus_vtable row{};
    row.type = _SD_BUS_VTABLE_SIGNAL;
    row.x.signal.member = name;
    row.x.signal.signature = signature;
    row.x.signal.names = names;
    return row;
}

const sd_bus_vtable* vtable_of(Kind kind, bool server_traffic = true) {
    static const auto methods = [] {
        auto rows = manager_commands();
        rows.push_back(method_row("Describe", "", "s", "json\0", describe));
        rows.push_back(
            method_row("Overview", "ssuub", "s", "pattern\0order\0first\0count\0with_servers\0json\0", overview));
        rows.push_back(method_row("Trend", "s", "s", "service\0json\0", trend));
        rows.push_back(method_row("Subscribe", "", "", "", subscribe));
        rows.push_back(method_row("ReadEvents", "tu", "ttta(ttssssssssa{ss})",
                                  "after\0max\0started\0oldest\0newest\0events\0", read_events));
        rows.push_back(signal("Event", kEventSignature, kEventNames));
        return rows;
    }();

    static const auto manager = make_vtable(Kind::manager, methods);
    static const auto router = make_vtable(Kind::router, router_commands());
    static const auto service = make_vtable(Kind::service, {});
    static const auto server = make_vtable(Kind::server, server_commands());
    static const auto brief_server = make_vtable(Kind::server, server_commands(), false);
    static const auto check = make_vtable(Kind::check, {});

    switch (kind) {
        case Kind::manager:
            return manager.data();
        case Kind::router:
            return router.data();
        case Kind::service:
            return service.data();
        case Kind::server:
            return server_traffic ? server.data() : brief_server.data();
        case Kind::check:
            return check.data();
    }
    return nullptr;
}

bool fit_into_one_answer(const std::vector<View>& objects) {
    std::size_t size = kObjectBytes * objects.size();
    for (const auto& object : objects) {
        size += path_of(object).size() + size_of_properties(object);
        if (size > kBytesPerTurn) return false;
    }
    return true;
}

// Returns the services that the call reads, or nothing if it does not read the status at all.
std::optional<status::Selection> services_read_by(sd_bus_message* call) {
    if (is_call_of(call, "org.freedesktop.DBus.Peer")) return std::nullopt;
    if (is_call_of(call, nullptr, "Overview")) return read_selection(call);
    if (is_call_of(call, nullptr, "Describe") || is_call_of(call, nullptr, "GetManagedObjects"))
        return status::kAllServices;
    if (is_call_of(call, interface_name(Kind::manager))) return std::nullopt;

    const auto service = service_in(sd_bus_message_get_path(call));
    if (!service || service->size() > kLongestPattern) return status::Selection{};
    return status::Selection{.pattern = *service, .count = UINT32_MAX};
}

// Updates the counters for a call whose turn has come, or refuses it. Returns 0 if the objects shall answer it.
// A refusal sets `error`. Sending it would return 0 if the caller wants no reply, and sd-bus would build the answer.
int prepare_answer(Link& link, sd_bus_message* call, sd_bus_error* error) {
    if (link.role() == Link::Role::bus && link.unsent() > Link::kQueueMax)
        return sd_bus_error_set(error, kLimitsExceeded, "Too many answers are waiting to be read");

    const auto& refresh = link.published().before_answer;
    const auto wanted = services_read_by(call);
    if (wanted && refresh) refresh(*wanted, is_call_of(call, nullptr, "Overview") && wanted->count != 0);

    if (is_call_of(call, nullptr, "GetManagedObjects") && !fit_into_one_answer(views_of(link.objects().snapshot())))
        return sd_bus_error_set(error, kLimitsExceeded,
                                "Too many objects for one answer: call Describe() or Overview()");
    return 0;
}

// Sees every message before the objects do, and lets a call pass only in its turn. Returns 0 if the message passes.
int before_objects(sd_bus_message* m, void* userdata, sd_bus_error* error) {
    auto& link = *static_cast<Link*>(userdata);
    const bool is_call = sd_bus_message_is_method_call(m, nullptr, nullptr) > 0;
    if (link.is_serving(m)) return is_call ? prepare_answer(link, m, error) : 0;

    // The bus also brings signals that lvsd needs. A client has no reason to send any, so they wait like its calls.
    if (!is_call && link.role() == Link::Role::bus) return 0;

    link.queue(m);
    return 1;
}

}  // namespace

std::string introspection(std::string_view interface) {
    for (const auto kind : kKinds)
        if (interface == interface_name(kind)) return interface_xml(interface_name(kind), vtable_of(kind));
    return {};
}

Link& link_of(sd_bus_message* m) {
    auto* bus = sd_bus_message_get_bus(m);
    return *static_cast<Link*>(sd_bus_slot_get_userdata(sd_bus_get_current_slot(bus)));
}

int publish_objects(Link& link) {
    auto* bus = link.bus();
    int r = sd_bus_add_filter(bus, nullptr, before_objects, &link);
    const bool server_traffic = link.objects().snapshot().server_traffic;
    for (const auto kind : kKinds)
        if (r >= 0)
            r = sd_bus_add_fallback_vtable(bus, nullptr, kRoot, interface_name(kind), vtable_of(kind, server_traffic),
                                           find_object, &link);
    if (r >= 0) r = sd_bus_add_node_enumerator(bus, nullptr, kRoot, list_objects, &link);
    if (r >= 0) r = sd_bus_add_object_manager(bus, nullptr, kRoot);
    return r;
}

}  // namespace lvs::dbus
