// SPDX-License-Identifier: GPL-2.0-or-later
//
// Where a key applies. lvsd/config reports a key that stands anywhere else.
#pragma once

#include <cstdint>
#include <string_view>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

// A condition of the table that has the key.
enum class Needs : std::uint8_t {
    nothing,
    servers,     // a route must have servers
    server_tls,  // `server_tls` must be on
    socket,      // a check must be of a kind that sends packets
};

struct KeyScope {
    using Condition = bool (*)(const VirtualService&);

    Planes planes = Planes::any;
    bool is_strict = false;    // elsewhere the key is an error; false: a warning
    Condition also = nullptr;  // the key also applies to these services of other planes
    Needs needs = Needs::nothing;
    bool blocks_late_binding = false;  // for a key of a service, unless it has its default
    bool is_skippable = true;          // services of other planes ignore it in [service_defaults]
    std::string_view advice{};         // for a file that has the key elsewhere

    // Whether the key applies to this service.
    [[nodiscard]] bool includes(const VirtualService& service) const {
        return service.runs_on(planes) || (also != nullptr && also(service));
    }

    // Returns a copy that also applies to services of other planes that meet `condition`. It replaces a former one.
    [[nodiscard]] constexpr KeyScope or_if(Condition condition) const {
        auto out = *this;
        out.also = condition;
        return out;
    }

    // Returns a copy that applies only in a table that meets this condition.
    [[nodiscard]] constexpr KeyScope needing(Needs what) const {
        auto out = *this;
        out.needs = what;
        return out;
    }

    // Returns a copy for a key that blocks late binding unless it has its default.
    [[nodiscard]] constexpr KeyScope no_late_binding() const {
        auto out = *this;
        out.blocks_late_binding = true;
        return out;
    }

    // Returns a copy for a key that services of other planes must not ignore in [service_defaults]. Use it for a key
    // without which a service would admit more or encrypt less than the file says.
    [[nodiscard]] constexpr KeyScope never_skipped() const {
        auto out = *this;
        out.is_skippable = false;
        return out;
    }

    // Returns a copy with this advice for a file that has the key in the wrong place. The text is not copied.
    [[nodiscard]] constexpr KeyScope hint(std::string_view text) const {
        auto out = *this;
        out.advice = text;
        return out;
    }
};

// Returns the scope of a key that applies to these planes. On other planes the key gets a warning.
[[nodiscard]] constexpr KeyScope used_on(Planes planes) {
    return {.planes = planes};
}

// Returns the scope of a key that is an error on all other planes. Take this if ignoring the key could admit or expose
// anything.
[[nodiscard]] constexpr KeyScope only_on(Planes planes) {
    return {.planes = planes, .is_strict = true};
}

}  // namespace lvs::model
