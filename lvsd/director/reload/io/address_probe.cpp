// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/io/address_probe.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <thread>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/neighbors.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "vrrp/io/arp_probe.hpp"
#include "vrrp/io/socket.hpp"

namespace lvs::director {
namespace {

constexpr Duration kProbeGap = std::chrono::milliseconds(250);  // switches with ARP inspection limit the rate of a port
constexpr std::size_t kMaxProbes = 20;
constexpr int kMaxPacketsRead = 1024;  // from one socket at a time, so that a flood cannot prolong the probe
constexpr std::size_t kMaxNeighborsRead = 4096;
constexpr Duration kAdvertPoll = std::chrono::milliseconds(20);
constexpr Duration kShortestAdvertWait = std::chrono::milliseconds(2500), kLongestAdvertWait = std::chrono::seconds(5);

struct NewAddress {
    const model::VirtualRouter* router = nullptr;
    IpAddress address;
    std::string interface;
    bool is_in_adverts = true;
    std::string holder{};       // for example "the gateway on eth0"; empty: none is known
    bool has_answered = false;  // the holder is known only by its answer
};

std::vector<NewAddress> new_addresses_of(const std::vector<model::VirtualRouter>& routers,
                                         const std::set<IpAddress>& skipped) {
    std::vector<NewAddress> addresses;
    for (const auto& router : routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                if (!skipped.contains(each.address))
                    addresses.push_back({&router, each.address, each.device.empty() ? router.interface : each.device,
                                         list == &router.addresses});
    return addresses;
}

// ---- the knowledge of the kernel --------------------------------------------------------------------------

// With direct routing, a director that is a server too has the virtual address on `lo` on purpose.
void find_own(std::vector<NewAddress>& addresses) {
    constexpr int kOwnersPriority = 255;
    std::multimap<IpAddress, std::string> own;
    for (const auto& [prefix, interface] : preflight::read_addresses())
        if (interface != "lo") own.emplace(prefix.address, interface);

    for (auto& each : addresses) {
        if (each.router->priority.value() == kOwnersPriority) continue;
        for (auto [found, end] = own.equal_range(each.address); found != end; ++found)
            if (!each.address.is_link_local() || found->second == each.interface)
                each.holder = "this director, on " + found->second;
    }
}

// Also moves the kernel's neighbors to the front, because there may be no time to ask for all addresses.
void find_gateways(std::vector<NewAddress>& addresses) {
    std::set<std::string> interfaces;
    for (const auto& each : addresses)
        interfaces.insert(each.interface);

    for (const auto& gateway : read_default_gateways())
        for (auto& each : addresses)
            if (each.interface == gateway.interface && each.address == gateway.address)
                each.holder = "the gateway on " + each.interface;

    std::set<IpAddress> neighbors;
    for (const auto& interface : interfaces)
        for (const auto& neighbor : read_neighbors(interface_index(interface), kMaxNeighborsRead))
            neighbors.insert(neighbor);
    std::ranges::stable_partition(addresses, [&](const NewAddress& each) { return neighbors.contains(each.address); });
}

// ---- ARP and neighbor discovery ---------------------------------------------------------------------------

// These two send one packet, wait for kProbeGap, and return the holder. Empty: nobody has answered.
std::string ask_by_arp(const NewAddress& asked, unsigned index) {
    vrrp::ArpProbeSocket socket;
    if (!socket.open()) return {};
    socket.ask(asked.interface, asked.address);
    std::this_thread::sleep_for(kProbeGap);

    for (int i = 0; i < kMaxPacketsRead; ++i) {
        const auto received = socket.next();
        if (!received) break;

        const auto& sender = received->sender;
        if (sender.address != asked.address || received->interface != static_cast<int>(index)) continue;
        if (sender.mac == vrrp::virtual_mac(Family::ipv4, asked.router->vrid) || vrrp::is_own_mac(sender.mac)) continue;
        return fmt::format("the host {:02x} on {}", fmt::join(sender.mac, ":"), asked.interface);
    }
    return {};
}

std::string ask_by_solicitation(const NewAddress& asked, unsigned index) {
    const NeighborDiscovery socket(index);
    socket.solicit(asked.address);
    std::this_thread::sleep_for(kProbeGap);

    const bool has_answered = std::ranges::count(socket.receive(), asked.address) != 0;
    return has_answered ? "another host on " + asked.interface : "";
}

// Leaves only the addresses that have a holder. Returns the number of those for which there was no time.
std::size_t find_holders(std::vector<NewAddress>& addresses) {
    if (addresses.empty()) return 0;
    for (auto& each : addresses)
        each.holder.clear();
    find_own(addresses);
    find_gateways(addresses);

    // The second round makes up for a lost packet.
    std::size_t probes = 0, unasked = 0;
    for (const bool is_first_round : {true, false}) {
        for (auto& each : addresses) {
            // The network of a cloud answers for a floating address, wherever it points.
            if (!each.holder.empty() || !each.router->claim.empty()) continue;
            if (probes == kMaxProbes) {
                if (is_first_round) ++unasked;
                continue;
            }

            const auto index = interface_index(each.interface);
            if (index == 0) continue;
            each.holder = each.address.is_v4() ? ask_by_arp(each, index) : ask_by_solicitation(each, index);
            each.has_answered = !each.holder.empty();
            ++probes;
        }
    }

    std::erase_if(addresses, [](const NewAddress& each) { return each.holder.empty(); });
    return unasked;
}

// ---- the master -------------------------------------------------------------------------------------------

// The parts of an advert that say which virtual router it belongs to.
struct HeardAdvert {
    IpAddress source;
    vrrp::Version version;
    Vrid vrid;
    std::set<IpAddress> addresses{};
};

std::vector<HeardAdvert> receive_adverts(vrrp::io::AdvertSocket& socket) {
    std::vector<HeardAdvert> adverts;
    std::expected<vrrp::io::Datagram, vrrp::Discard> datagram;
    for (int i = 0; i < kMaxPacketsRead && socket.receive(datagram); ++i) {
        if (!datagram) continue;
        datagram->ip_header.may_be_empty = true;
        const auto advert = vrrp::parse(datagram->ip_header, datagram->message);
        if (!advert) continue;

        HeardAdvert heard{datagram->ip_header.source, advert->version, advert->vrid};
        const std::size_t size = advert->family == Family::ipv4 ? 4 : 16;
        for (auto rest = advert->addresses; rest.size() >= size; rest = rest.subspan(size))
            heard.addresses.insert(IpAddress::from_bytes(rest.first(size)));
        adverts.push_back(std::move(heard));
    }
    return adverts;
}

// Routers of different versions discard each other's adverts, so both would be master. IPv6 has only version 3.
bool is_of_router(const HeardAdvert& advert, const model::VirtualRouter& router) {
    const bool speaks_version_2 = router.version == 2 && advert.source.is_v4();
    return advert.vrid == router.vrid && (advert.version == vrrp::Version::v2) == speaks_version_2;
}

// Adverts do not list excluded addresses. Any master may have those, so it is left to the master to probe them.
void drop_advertised(vrrp::io::AdvertSocket& socket, const std::string& interface, std::vector<NewAddress>& held,
                     AddressProbe& result) {
    for (const auto& advert : receive_adverts(socket)) {
        const auto& listed = advert.addresses;
        const auto is_of_master = [&](const NewAddress& each) {
            if (each.router->interface != interface || !is_of_router(advert, *each.router)) return false;
            return listed.contains(each.address) ||
                   (!each.is_in_adverts && each.has_answered && each.address != advert.source);
        };
        for (const auto& each : held)
            if (is_of_master(each) && listed.contains(each.address)) result.advertised.insert(each.address);
        std::erase_if(held, is_of_master);
    }
}

// Waits for adverts, and removes the addresses that the master of their virtual router has.
void drop_those_of_masters(std::vector<NewAddress>& held, AddressProbe& result) {
    auto wait = kShortestAdvertWait;
    std::set<std::string> interfaces;
    for (const auto& each : held) {
        wait = std::clamp<Duration>(2 * each.router->advert_interval, wait, kLongestAdvertWait);
        interfaces.insert(each.router->interface);
    }

    std::vector<std::pair<std::string, vrrp::io::AdvertSocket>> sockets;
    for (const auto& interface : interfaces) {
        for (const auto family : {Family::ipv4, Family::ipv6}) {
            auto socket = vrrp::io::AdvertSocket::open(family, static_cast<int>(interface_index(interface)), interface);
            if (socket) sockets.emplace_back(interface, *std::move(socket));
        }
    }

    const auto end = monotonic_now() + wait;
    while (!held.empty() && monotonic_now() < end) {
        std::this_thread::sleep_for(kAdvertPoll);
        for (auto& [interface, socket] : sockets)
            drop_advertised(socket, interface, held, result);
    }
}

}  // namespace

AddressProbe probe_addresses(const std::vector<model::VirtualRouter>& routers, const std::set<IpAddress>& skipped) {
    constexpr std::size_t kMaxReported = 4;
    AddressProbe result;
    auto addresses = new_addresses_of(routers, skipped);
    result.unasked = find_holders(addresses);
    drop_those_of_masters(addresses, result);

    // A director that has just lost an address by a reload holds it until its clients have left. By now it has let go.
    if (addresses.size() > kMaxReported) addresses.resize(kMaxReported);
    find_holders(addresses);

    for (const auto& each : addresses)
        result.foreign.emplace(each.address, each.holder);
    return result;
}

std::optional<IpAddress> find_vrid_conflict(const model::VirtualRouter& router) {
    const auto& address = router.addresses.front().address;
    const auto index = static_cast<int>(interface_index(router.interface));
    auto socket = vrrp::io::AdvertSocket::open(address.family(), index, router.interface);
    if (!socket) return std::nullopt;

    const auto end = monotonic_now() + router.advert_interval * 3 / 2;
    while (monotonic_now() < end) {
        std::this_thread::sleep_for(kAdvertPoll);
        for (const auto& advert : receive_adverts(*socket)) {
            if (advert.vrid != router.vrid) continue;
            if (is_of_router(advert, router) && advert.addresses.contains(address)) return std::nullopt;
            return advert.source;
        }
    }
    return std::nullopt;
}

}  // namespace lvs::director
