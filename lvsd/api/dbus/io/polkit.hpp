// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides whether a caller may do something: the one check for the system bus and the private socket. The caller must
// be root or in the group lvsd, or else the policy of the bus must admit it. Then polkit can still refuse, if it is
// installed. If it is installed and cannot be asked, only root on the private socket may go on. Private to lvs_dbus.
//
// Owner: Published. Answers of polkit come from inside sd_bus_process() of the system bus.
//
// polkit(8); org.freedesktop.PolicyKit1.Authority.
#pragma once

#include <systemd/sd-bus.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lvsd/api/dbus/command.hpp"
#include "lvsd/base/base.hpp"

namespace lvs::dbus {

// Actions, in etc/polkit-1/org.linuxvirtualserver.lvsd.policy.
inline constexpr const char* kMayApply = "org.linuxvirtualserver.lvsd.apply";
inline constexpr const char* kMayOverride = "org.linuxvirtualserver.lvsd.override-server";
inline constexpr const char* kMayFailover = "org.linuxvirtualserver.lvsd.override-router";
inline constexpr const char* kMayChangeCluster = "org.linuxvirtualserver.lvsd.cluster";

class Link;

class Polkit {
public:
    static constexpr std::size_t kWaitingMax = 64;
    static constexpr std::uint64_t kTimeoutUs = 120'000'000;  // a person may be typing a password

    struct Request {
        const char* action = kMayApply;
        std::string verb, target;  // for polkit rules: action.lookup("verb")
        bool may_prompt = true;    // for a password, if the caller allows that
    };
    using Refusal = std::optional<Answer>;  // absent: go ahead
    using Done = std::function<void(const Refusal&)>;

    // Judges the sender of `call`, which has arrived on `from`. Calls `done` once, at once or later.
    // `done` gets nothing if the call may go ahead, and otherwise the error for the caller: NotAuthorized,
    // InteractiveAuthorizationRequired, or LimitsExceeded if kWaitingMax calls wait already.
    void authorize(const Link& from, sd_bus_message* call, const Request& request, const Done& done);

    // Sets the link to the system bus, on which authorize() asks polkit.
    void use_bus(std::weak_ptr<Link> bus) { bus_ = std::move(bus); }

    void on_bus_lost();                  // refuses all waiting calls
    void forget() { waiting_.clear(); }  // drops them without an answer

private:
    struct Waiting {
        Polkit* owner = nullptr;
        std::uint64_t number = 0;
        Done done;
        std::unique_ptr<sd_bus_slot, Freer<sd_bus_slot_unref>> slot;  // releasing it cancels the callback
    };
    static int on_answer(sd_bus_message* answer, void* userdata, sd_bus_error* error);
    [[nodiscard]] Refusal refusal_of(sd_bus_message* answer);
    [[nodiscard]] int ask(Link& bus, const Link& from, sd_bus_message* call, const Request& request, const Done& done);

    std::weak_ptr<Link> bus_;
    bool has_answered_ = false;  // so it is installed
    std::map<std::uint64_t, Waiting> waiting_;
    std::uint64_t next_ = 0;
};

}  // namespace lvs::dbus
