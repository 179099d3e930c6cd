// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/polkit.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cstring>
#include <utility>

#include "lvsd/api/dbus/io/link.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::dbus {
namespace {

// The bus starts polkit by this file.
constexpr const char* kPolkitService = "/usr/share/dbus-1/system-services/org.freedesktop.PolicyKit1.service";

Answer not_authorized(std::string why) {
    return {"", ErrorName::not_authorized, std::move(why)};
}

Answer no_answer(std::string_view why) {
    return not_authorized(fmt::format("polkit does not answer; as root, use the private socket: {}", why));
}

// polkit takes the user from us, so a process that changes its user or reuses the number does not become another user.
// With the start time 0 it reads that time itself.
int append_subject(sd_bus_message* m, const Link& from, sd_bus_message* call) {
    const auto& client = from.client();
    if (!client)
        return sd_bus_message_append(m, "(sa{sv})", "system-bus-name", 1, "name", "s", sd_bus_message_get_sender(call));
    return sd_bus_message_append(m, "(sa{sv})", "unix-process", 3, "pid", "u",
                                 static_cast<std::uint32_t>(client->process), "start-time", "t", std::uint64_t{0},
                                 "uid", "i", static_cast<std::int32_t>(client->user));
}

int append_request(sd_bus_message* m, sd_bus_message* call, const Polkit::Request& request) {
    constexpr std::uint32_t kAllowInteraction = 1;
    const bool interactive = request.may_prompt && sd_bus_message_get_allow_interactive_authorization(call) > 0;
    return sd_bus_message_append(m, "sa{ss}us", request.action, 2, "verb", status::to_utf8(request.verb).c_str(),
                                 "target", status::to_utf8(request.target).c_str(),
                                 interactive ? kAllowInteraction : 0U, "");
}

}  // namespace

void Polkit::authorize(const Link& from, sd_bus_message* call, const Request& request, const Done& done) {
    if (const auto& client = from.client()) {  // the policy of the bus has the same rules
        if (client->owns_daemon()) {
            done({});
            return;
        }
        if (!client->is_in_group) {
            done(not_authorized(fmt::format("Only root and members of the group {} may do this", kGroup)));
            return;
        }
        if (std::string_view(request.action) == kMayChangeCluster) {
            done(not_authorized("Only root may do this, because the cluster's key equals root on all directors"));
            return;
        }
    }

    const auto bus = bus_.lock();
    if (!bus || bus->bus() == nullptr) {
        const bool is_installed = has_answered_ || ::access(kPolkitService, F_OK) == 0;
        done(is_installed ? Refusal(no_answer("lvsd is not on the system bus")) : std::nullopt);
        return;
    }
    if (waiting_.size() >= kWaitingMax) {
        done(Answer{"", ErrorName::limits_exceeded, "Too many calls wait for polkit"});
        return;
    }

    if (const int r = ask(*bus, from, call, request, done); r < 0) done(no_answer(std::strerror(-r)));
}

int Polkit::ask(Link& bus, const Link& from, sd_bus_message* call, const Request& request, const Done& done) {
    sd_bus_message* raw = nullptr;
    int r = sd_bus_message_new_method_call(bus.bus(), &raw, "org.freedesktop.PolicyKit1",
                                           "/org/freedesktop/PolicyKit1/Authority",
                                           "org.freedesktop.PolicyKit1.Authority", "CheckAuthorization");
    const std::unique_ptr<sd_bus_message, Freer<sd_bus_message_unref>> asked(raw);
    if (r >= 0) r = append_subject(raw, from, call);
    if (r >= 0) r = append_request(raw, call, request);
    if (r < 0) return r;

    const auto number = ++next_;
    auto& entry = waiting_[number];
    entry.owner = this;
    entry.number = number;
    entry.done = done;

    sd_bus_slot* slot = nullptr;
    r = sd_bus_call_async(bus.bus(), &slot, raw, on_answer, &entry, kTimeoutUs);
    entry.slot.reset(slot);
    if (r < 0) waiting_.erase(number);
    bus.schedule_pump();
    return r;
}

void Polkit::on_bus_lost() {
    for (const auto& [number, entry] : std::exchange(waiting_, {}))
        entry.done(no_answer("lvsd has lost the system bus"));
}

Polkit::Refusal Polkit::refusal_of(sd_bus_message* answer) {
    if (const auto* error = sd_bus_message_get_error(answer)) {
        const bool is_installed = has_answered_ || sd_bus_error_has_name(error, SD_BUS_ERROR_SERVICE_UNKNOWN) == 0;
        if (!is_installed) return {};
        return no_answer(error->message != nullptr ? error->message : error->name);
    }

    has_answered_ = true;
    int authorized = 0, challenge = 0;
    if (sd_bus_message_enter_container(answer, 'r', "bba{ss}") < 0 ||
        sd_bus_message_read(answer, "bb", &authorized, &challenge) < 0)
        return not_authorized("polkit sent an invalid answer");

    if (authorized != 0) return {};
    if (challenge != 0) return Answer{"", ErrorName::needs_authentication, "polkit requires authentication"};
    return not_authorized("polkit does not allow it");
}

int Polkit::on_answer(sd_bus_message* answer, void* userdata, sd_bus_error* /*error*/) {
    auto* entry = static_cast<Waiting*>(userdata);
    const auto node = entry->owner->waiting_.extract(entry->number);  // done() may call forget()
    entry->done(entry->owner->refusal_of(answer));
    return 1;
}

}  // namespace lvs::dbus
