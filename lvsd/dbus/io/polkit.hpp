// SPDX-License-Identifier: GPL-2.0-or-later
//
// Asks polkit whether the sender of a call is authorized. Asynchronous. The policy of the bus has already allowed the
// call, and polkit can still refuse it. Without polkit, only the policy counts. If polkit runs but does not answer, the
// call is refused. Private to lvs_dbus.
//
// Owner: a Link, of role bus. Answers come from inside sd_bus_process() of its bus.
//
// polkit(8); org.freedesktop.PolicyKit1.Authority.
#pragma once

#include <systemd/sd-bus.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lvsd/base/base.hpp"

namespace lvs::dbus {

// Actions, in etc/polkit-1/org.linuxvirtualserver.lvsd.policy.
inline constexpr const char* kMayApply = "org.linuxvirtualserver.lvsd.apply";
inline constexpr const char* kMayOverride = "org.linuxvirtualserver.lvsd.override-server";
inline constexpr const char* kMayFailover = "org.linuxvirtualserver.lvsd.override-router";
inline constexpr const char* kMayChangeCluster = "org.linuxvirtualserver.lvsd.cluster";

class Polkit {
public:
    static constexpr std::size_t kWaitingMax = 64;
    static constexpr std::uint64_t kTimeoutUs = 120'000'000;  // a person may be typing a password

    struct Request {
        const char* action = kMayApply;
        std::string verb, target;  // for polkit rules: action.lookup("verb")
    };
    struct Refusal {
        std::string error, text;  // full name of the D-Bus error; both empty: go ahead
    };
    using Done = std::function<void(sd_bus_message* call, const Refusal&)>;

    ~Polkit() { forget(); }

    // Keeps `call` and later passes it to `done`, never from inside ask(). False: too many calls wait, or sending
    // failed.
    [[nodiscard]] bool ask(sd_bus_message* call, const Request& request, Done done);
    // Drops all waiting calls without an answer. Call it before the bus is closed, because the calls hold references to
    // the bus.
    void forget() { waiting_.clear(); }
    [[nodiscard]] std::size_t waiting() const { return waiting_.size(); }

private:
    struct Waiting {
        Polkit* owner = nullptr;
        std::uint64_t number = 0;
        std::unique_ptr<sd_bus_message, Freer<sd_bus_message_unref>> call;
        Done done;
        std::unique_ptr<sd_bus_slot, Freer<sd_bus_slot_unref>> slot;  // releasing it cancels the callback
    };
    static int on_answer(sd_bus_message* answer, void* userdata, sd_bus_error* error);

    std::map<std::uint64_t, Waiting> waiting_;
    std::uint64_t next_ = 0;
};

}  // namespace lvs::dbus
