// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/io/driver.hpp"

#include <net/if.h>
#include <sys/random.h>

#include <algorithm>
#include <map>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/interface.hpp"
#include "lvsd/cluster/heartbeat/io/socket.hpp"

namespace lvs::heartbeat {
namespace {

constexpr std::size_t kAtOnce = 64;     // datagrams to read before returning to the loop
constexpr std::size_t kBacklog = 1024;  // datagrams to read before a tick, so a stall makes no peer seem gone

std::uint64_t new_session() {
    std::uint64_t out = 0;
    while (out == 0)
        LVS_ASSERT(getrandom(&out, sizeof out, 0) == sizeof out);
    return out;
}

std::string name_of(unsigned interface) {
    char name[IF_NAMESIZE];
    return if_indextoname(interface, name) != nullptr ? name : "";
}

}  // namespace

struct Driver::Port {
    Port(asio::io_context& loop, Family of, Socket&& from) : family(of), socket(std::move(from)), watched(loop) {
        LVS_ASSERT(watched.borrow(socket.fd()));
    }

    Family family;
    Socket socket;
    FdWatch watched;
};

Driver::Driver(asio::io_context& loop, Notify notify, std::function<void()> on_peers,
               std::function<void(const Ballot&)> on_ballot)
    : loop_(loop),
      notify_(std::move(notify)),
      on_peers_(std::move(on_peers)),
      on_ballot_(std::move(on_ballot)),
      channel_(new_session()),
      timer_(loop) {}
Driver::~Driver() = default;

void Driver::configure(Settings settings, std::uint16_t port) {
    if (port != number_) ports_.clear();
    number_ = port;
    settings_ = settings;
    channel_.configure(std::move(settings));
    is_running_ = true;
    arm();
}

void Driver::set_report(Report report, std::vector<IpAddress> advert_senders) {
    if (!is_running_) return;
    Effects effects;
    channel_.set_report(monotonic_now(), std::move(report), std::move(advert_senders), effects);
    carry_out(effects);
    arm();
}

void Driver::set_choices(std::vector<Choice> choices) {
    Effects effects;
    channel_.set_choices(monotonic_now(), std::move(choices), effects);
    if (is_running_) carry_out(effects);
    arm();
}

void Driver::set_election_states(std::vector<ElectionState> states) {
    Effects effects;
    channel_.set_election_states(std::move(states), effects);
    if (is_running_) carry_out(effects);
}

void Driver::send_ballot(const Ballot& ballot) {
    if (!is_running_) return;
    Effects effects;
    channel_.send_ballot(ballot, effects);
    carry_out(effects);
}

void Driver::set_routers(std::vector<OwnRouter> routers) {
    if (!is_running_) return;
    Effects effects;
    channel_.set_routers(monotonic_now(), std::move(routers), effects);
    carry_out(effects);
    arm();
}

void Driver::stop(bool is_final) {
    if (!is_running_) return;
    is_running_ = false;
    Effects effects;
    channel_.leave(monotonic_now(), effects, is_final);
    carry_out(effects);
    timer_.cancel();
    ports_.clear();
    if (on_peers_) on_peers_();
}

// Opens the socket on first use, because a machine may have no IPv6.
Driver::Port* Driver::port_for(Family family) {
    const auto found = std::ranges::find(ports_, family, [](const auto& port) { return port->family; });
    if (found != ports_.end()) return found->get();

    auto socket = Socket::open(family, number_);
    if (!socket) {
        failure_ = to_string(socket.error());
        return nullptr;
    }

    failure_.clear();
    watch(ports_.emplace_back(std::make_shared<Port>(loop_, family, std::move(*socket))));
    return ports_.back().get();
}

void Driver::watch(const std::shared_ptr<Port>& port) {
    port->watched.await_readable([this, weak = std::weak_ptr(port)] {
        const auto ready = weak.lock();  // a callback in read() may remove the port
        read(*ready, kAtOnce);
        arm();
        watch(ready);
    });
}

void Driver::read(Port& port, std::size_t max) {
    bool has_news = false;
    for (std::size_t i = 0; i < max; ++i) {
        const auto datagram = port.socket.receive();
        if (!datagram) break;

        Effects effects;
        channel_.receive(monotonic_now(),
                         {datagram->source, name_of(datagram->interface), datagram->hops, datagram->is_multicast},
                         datagram->bytes, effects);
        carry_out(effects);
        has_news = has_news || effects.has_election_states || !effects.notices.empty();
    }

    if (has_news && on_peers_) on_peers_();
}

void Driver::carry_out(const Effects& effects) {
    for (const auto& datagram : effects.send) {
        const auto index = interface_index(datagram.interface);
        if (index == 0 && !datagram.interface.empty()) continue;  // that interface is gone
        if (auto* port = port_for(datagram.to.family())) port->socket.send(datagram.to, index, datagram.bytes);
    }
    for (const auto& notice : effects.notices)
        notify_(notice);
    for (const auto& ballot : effects.ballots)
        if (on_ballot_) on_ballot_(ballot);
}

void Driver::arm() {
    if (is_running_) timer_.start(channel_.next() - monotonic_now(), [this] { on_timer(); });
}

void Driver::on_timer() {
    std::map<Family, std::set<unsigned>> interfaces;  // join on every tick: an interface may have been recreated
    for (const auto& link : settings_.links)
        if (port_for(link.family) != nullptr)
            if (const auto index = interface_index(link.interface); index != 0) interfaces[link.family].insert(index);
    for (const auto& network : settings_.networks) {
        const auto family = network.address.address.family();
        const auto index = interface_index(network.interface);
        if (index != 0 && interfaces[family].size() < kMaxNetworks && port_for(family) != nullptr)
            interfaces[family].insert(index);
    }
    for (const auto& port : ports_)
        port->socket.join(interfaces[port->family]);

    for (std::size_t i = 0; i < ports_.size(); ++i)
        read(*ports_[i], kBacklog);

    Effects effects;
    channel_.tick(monotonic_now(), effects);
    carry_out(effects);
    if (on_peers_) on_peers_();
    arm();
}

}  // namespace lvs::heartbeat
