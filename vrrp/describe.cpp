// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/describe.hpp"

#include <fmt/core.h>

#include <cerrno>
#include <cstring>

namespace lvs::vrrp {
namespace {

// Advice on how to fix the cause of discarded adverts. The caller prints it after the name of the reason.
std::string describe_refusal(const Event& event, const model::VirtualRouter& router) {
    const auto here = fmt::format("[virtual_router.{}]", router.name);
    switch (event.discard) {
        case Discard::version:
            if (event.received_version == 0) return "";
            return fmt::format(
                "the sender speaks VRRP version {}, but {} has `version = {}`, so both directors can be master; use "
                "the same version: `version` in lvsd, `vrrp_version` in keepalived",
                event.received_version, here, router.version);
        case Discard::interval:
            if (event.received_interval == Duration{}) return "";
            return fmt::format(
                "the sender has an advert interval of {}, but {} has {}; with VRRP version 2 both need the same "
                "`advert_interval`",
                lvs::to_string(event.received_interval), here, lvs::to_string(router.advert_interval));
        case Discard::authentication:
            return fmt::format("the sender has another `password` than {}", here);
        case Discard::source:
            return fmt::format("the sender is not one of the `peers` of {}", here);
        case Discard::carp:
            return fmt::format("{} speaks CARP with the same id; choose another vrid",
                               event.address ? to_string(*event.address) : "the sender");
        case Discard::ttl:
            return fmt::format(
                "the adverts came through a router, or by IPv6 from keepalived; if that is right, set `min_ttl` of the "
                "peer in {}",
                here);
        default:
            return "";
    }
}

std::string describe_problem(const Event& event, const model::VirtualRouter* router) {
    auto text = fmt::format("{}", to_string(event.problem));
    if (event.address) text += " " + to_string(*event.address);

    if (event.problem == Problem::discarded) {
        text += fmt::format(": {}", to_string(event.discard));
        const auto more = router == nullptr ? "" : describe_refusal(event, *router);
        if (!more.empty()) text += ": " + more;
    }
    if (event.problem == Problem::stray_removed)
        text += ": this director had a virtual address from another program or the network settings; removed it";
    if (event.problem == Problem::stray_left)
        text += ": this director has a virtual address from another program or the network settings; remove it";
    if (event.problem == Problem::device)
        text += event.device.empty() ? ": all interfaces of the addresses and routes work again"
                                     : fmt::format(
                                           " {}: it is missing, down or without carrier; another director "
                                           "takes over if it can",
                                           event.device);
    if (event.problem == Problem::heartbeat) text += ": the kernel module cannot send the adverts if lvsd stalls";

    if (event.error != 0) text += fmt::format(": {}", std::strerror(event.error));
    if (event.error == ENODEV && event.address && router != nullptr)
        for (const auto* list : {&router->addresses, &router->excluded})
            for (const auto& each : *list)
                if (each.address == *event.address && !each.device.empty())
                    text += fmt::format(": there is no interface {}", each.device);
    return text;
}

}  // namespace

std::string describe_waiting(Waiting waiting, const model::VirtualRouter* router) {
    const auto interface = router == nullptr ? "the interface" : "interface " + router->interface;
    switch (waiting) {
        case Waiting::none:
            return "ready to take part in the election";
        case Waiting::interface:
            return fmt::format("FAULT: {} does not exist", interface);
        case Waiting::link:
            return fmt::format("FAULT: {} is down", interface);
        case Waiting::address:
            return fmt::format("FAULT: {} has no address of this family{}", interface,
                               router != nullptr && (router->source4 || router->source6)
                                   ? ", or not the configured source address"
                                   : "");
        case Waiting::virtual_address:
            return "FAULT: lvsd cannot add the virtual addresses";
        case Waiting::fault:
            return "FAULT: a tracker reports a fault";
    }
    return "?";
}

std::string explain(Reason reason, const std::optional<PeerAdvert>& other) {
    using enum Reason;

    // RFC 9568 6.4.2: a backup that preempts discards the master's adverts, until its master-down timer fires.
    if (reason == master_down && other && other->is_discarded) reason = lower_priority;

    const auto who = other ? to_string(other->address) : "the other director";
    const auto priority = other ? fmt::format(" ({})", other->priority) : "";
    switch (reason) {
        case started:
            return "started as backup";
        case stopped:
            return "it was stopped";
        case owner:
            return "took over: this director owns the addresses";
        case master_down:
            if (!other) return "took over: no other master was reachable";
            return fmt::format("took over: {} was silent for {}", who, in_words(other->silence));
        case priority_zero:
            return fmt::format("took over: {} gave up the addresses", who);
        case lower_priority:
            return fmt::format("took over: {} has a lower priority{}", who, priority);
        case higher_priority:
            return fmt::format("gave way: {} has a higher priority{}", who, priority);
        case higher_address:
            return fmt::format("gave way: {} has the same priority and a higher address", who);
        case interface:
            return "its interface cannot be used";
        case fault:
            return "a tracker reports a fault";
        case stalled:
            return "gave way: lvsd did not run for too long";
        case group:
            return "moved with its sync group";
        case held:
            return "gave way: an operator held it";
        case failover:
            return "gave way: an operator handed it over";
        case no_lease:
            return "gave way: neither the witness nor the other directors let it go on";
        case resumed:
            return "kept its role when lvsd restarted";
        case yielded:
            return "gave way: the directors agreed on another master";
        case handed_over:
            return "took over: the master yielded to this director";
    }
    return {};
}

std::string describe(const Failure& failure) {
    return describe_problem(
        {.router = {}, .problem = failure.problem, .error = failure.error, .address = failure.address}, nullptr);
}

std::string describe(const Event& event, const model::VirtualRouter* router) {
    switch (event.kind) {
        case Event::Kind::state:
            return std::string(to_string(event.reason));
        case Event::Kind::contest:
            return "may have had a second master";
        case Event::Kind::waiting:
            return describe_waiting(event.waiting, router);
        case Event::Kind::problem:
            return describe_problem(event, router);
    }
    return "?";
}

}  // namespace lvs::vrrp
