// SPDX-License-Identifier: GPL-2.0-or-later
//
// The names of enum values in logs, on D-Bus and in metrics.
#include "vrrp/event.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

std::string_view to_string(State state) {
    switch (state) {
        case State::initialize:
            return "initialize";
        case State::backup:
            return "backup";
        case State::master:
            return "master";
    }
    return "?";
}

std::string_view to_string(Reason reason) {
    switch (reason) {
        case Reason::started:
            return "started";
        case Reason::stopped:
            return "stopped";
        case Reason::owner:
            return "owner";
        case Reason::master_down:
            return "master-down";
        case Reason::priority_zero:
            return "priority-zero";
        case Reason::higher_priority:
            return "higher-priority";
        case Reason::higher_address:
            return "higher-address";
        case Reason::interface:
            return "interface";
        case Reason::fault:
            return "fault";
        case Reason::stalled:
            return "stalled";
        case Reason::group:
            return "group";
        case Reason::lower_priority:
            return "lower-priority";
        case Reason::held:
            return "held";
        case Reason::failover:
            return "failover";
        case Reason::no_lease:
            return "no-lease";
        case Reason::resumed:
            return "resumed";
        case Reason::yielded:
            return "yielded";
        case Reason::handed_over:
            return "handed-over";
    }
    return "?";
}

std::string_view to_string(Discard discard) {
    switch (discard) {
        case Discard::truncated:
            return "truncated";
        case Discard::ttl:
            return "ttl";
        case Discard::version:
            return "version";
        case Discard::type:
            return "type";
        case Discard::vrid:
            return "vrid";
        case Discard::no_addresses:
            return "no-addresses";
        case Discard::interval:
            return "interval";
        case Discard::checksum:
            return "checksum";
        case Discard::authentication:
            return "authentication";
        case Discard::source:
            return "source";
        case Discard::owner:
            return "owner";
        case Discard::not_running:
            return "not-running";
        case Discard::carp:
            return "carp";
    }
    return "?";
}

std::string_view to_string(Waiting waiting) {
    switch (waiting) {
        case Waiting::none:
            return "none";
        case Waiting::interface:
            return "interface";
        case Waiting::link:
            return "link";
        case Waiting::address:
            return "address";
        case Waiting::virtual_address:
            return "virtual-address";
        case Waiting::fault:
            return "fault";
    }
    return "?";
}

std::string_view to_string(Problem problem) {
    switch (problem) {
        case Problem::none:
            return "none";
        case Problem::realtime:
            return "realtime";
        case Problem::memory_lock:
            return "memory-lock";
        case Problem::socket:
            return "socket";
        case Problem::send:
            return "send";
        case Problem::address_add:
        case Problem::duplicate:
            return "address-add";
        case Problem::address_remove:
            return "address-remove";
        case Problem::virtual_mac:
            return "virtual-mac";
        case Problem::misconfigured:
            return "misconfigured";
        case Problem::not_owner:
            return "not-owner";
        case Problem::route_add:
            return "route-add";
        case Problem::route_remove:
            return "route-remove";
        case Problem::restored:
            return "restored";
        case Problem::netlink:
            return "netlink";
        case Problem::discarded:
            return "discarded";
        case Problem::stray_removed:
            return "stray-removed";
        case Problem::stray_left:
            return "stray-left";
        case Problem::heartbeat:
            return "heartbeat";
        case Problem::device:
            return "device";
    }
    return "?";
}

}  // namespace lvs::vrrp
