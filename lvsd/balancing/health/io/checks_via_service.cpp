// SPDX-License-Identifier: GPL-2.0-or-later
//
// The packets of a check with `via` originate on this host, so IPVS handles them in LOCAL_OUT. This also works on a
// backup, which only needs some route to the service's address. Without the IPVS entry the packets would go to the
// holder of that address and test the wrong server. So the check gets no socket until the entry exists.
//
// If this host holds the address, DR and TUN replies have a local source address. IPv4 drops such packets unless
// `accept_local` is set on the incoming interface. This file sets it before the first such check. It does so on a
// backup too, because a backup can become master between two checks.
#include "lvsd/balancing/health/io/checks_via_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>

#include "checkers/io/privileged_socket.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

constexpr Duration kReadyFor = std::chrono::seconds(5);  // sysctls and routes can change
constexpr std::size_t kMaxReady = 65'536;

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

    if (ready_.size() >= kMaxReady) ready_.clear();
    ready_[which] = now + *lasts;
    return 0;
}

// Returns how long the kernel is known to accept the replies, or nothing if it drops them. The replies come from the
// service's address, through an interface that leads to the server.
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
            emit_(events::daemon_event(
                ev::check_accept_local, Level::notice,
                fmt::format("net.ipv4.conf.{}.accept_local is set, for responses to checks through services",
                            interface),
                {{"interface", interface}}));
        if (accepting != Accepting::no) continue;
        if (back->is_local) return std::nullopt;
        lasts = {};  // works only while this host is not master
    }
    return lasts;
}

}  // namespace lvs::director
