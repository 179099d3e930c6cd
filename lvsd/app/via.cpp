// SPDX-License-Identifier: GPL-2.0-or-later
//
// The packets of a check through its service start here, so IPVS takes them in LOCAL_OUT: on the director that
// holds the service's address and on a backup alike, for which routing only has to know some way to that address.
// Without the entry in the kernel they would go to whoever holds the address, and the verdict would be about
// somebody else; so there is no socket without it.
//
// Where this host holds the address, answers of DR and TUN come from an address of its own, and IPv4 drops
// such packets unless `accept_local` is set for the interface they come in by. That is set here, before the
// first such check and on a backup as well: a role changes between two checks, and the second must not fail
// of it.
#include "lvsd/app/via.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>

#include "checkers/socket_maker.hpp"
#include "lvsd/app/event_of.hpp"
#include "lvsd/app/route.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::app {
namespace {

constexpr Duration kReadyFor = std::chrono::seconds(5);  // somebody may change the settings, or the routes
constexpr std::size_t kMostReady = 65'536;

bool has_entry(const ipvs::Table& table, const checkers::CheckSpec& spec) {
    const auto entry = table.find(ipvs::FwmarkKey{spec.target.address.family(), spec.fwmark->value()});
    if (entry == table.end() || entry->second.dests.size() != 1) return false;
    return entry->second.dests.begin()->first.address.address == *spec.via_server;
}

}  // namespace

int ViaSockets::refuse(Time now, const checkers::CheckSpec& spec, const ipvs::Table& table, bool is_nat) {
    if (!spec.via_server) return 0;
    if (!has_entry(table, spec)) return EAGAIN;
    const std::pair<IpAddress, IpAddress> which{spec.target.address, *spec.via_server};
    if (const auto known = ready_.find(which); known != ready_.end() && now < known->second) return 0;
    if (!checkers::source_towards(spec.target.address)) return ENETUNREACH;
    const auto lasts = is_nat || !spec.target.address.is_v4() ? std::optional(kReadyFor) : let_answers_in(spec);
    if (!lasts) return checkers::kAnswersAreRefused;
    if (ready_.size() >= kMostReady) ready_.clear();
    ready_[which] = now + *lasts;
    return 0;
}

// For how long it is certain that answers are let in; absent: they are not. They come from the service's
// address, by an interface that leads to the server.
std::optional<Duration> ViaSockets::let_answers_in(const checkers::CheckSpec& spec) {
    const auto there = route_to(*spec.via_server);
    const auto back = route_to(spec.target.address);
    if (!there || there->is_local || !back) return kReadyFor;
    Duration lasts = kReadyFor;
    for (const auto& interface : there->interfaces) {
        const bool is_expected = std::ranges::count(back->interfaces, interface) != 0;
        if (!is_expected && is_strict(interface)) return std::nullopt;
        const auto accepting = accept_local(interface);
        if (accepting == Accepting::now)
            tell_(daemon_event(
                ev::check_accept_local, Level::notice,
                fmt::format("net.ipv4.conf.{}.accept_local is set, for answers to checks through services", interface),
                {{"interface", interface}}));
        if (accepting != Accepting::no) continue;
        if (back->is_local) return std::nullopt;
        lasts = {};  // until this host becomes master
    }
    return lasts;
}

}  // namespace lvs::app
