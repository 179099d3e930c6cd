// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the types that an Instance shares with its parts and with the VrrpThread. VRRP thread only.
#pragma once

#include <algorithm>
#include <expected>
#include <utility>
#include "vrrp/io/address.hpp"
#include "vrrp/io/link.hpp"
#include "vrrp/io/router.hpp"
#include "vrrp/io/socket.hpp"

namespace lvs::vrrp::io {

// An Event without its strings, so that the VRRP thread never allocates one.
struct RawEvent {
    Event::Kind kind = Event::Kind::state;
    std::uint32_t router = 0;  // 0: the VRRP service as a whole
    std::uint64_t seq = 0;
    Time time{};
    Family family = Family::ipv4;
    State from = State::initialize, to = State::initialize;
    Reason reason = Reason::started;
    std::uint8_t priority = 0;
    Waiting waiting = Waiting::none;
    Problem problem = Problem::none;
    int error = 0;
    Discard discard = Discard::truncated;
    std::optional<IpAddress> address = std::nullopt;
    std::uint8_t received_version = 0;
    Duration received_interval{};
    std::optional<PeerAdvert> other = std::nullopt;
    std::array<char, 16> device{};  // ends with a zero
    lvs::Time owners_time{};        // `time` by the owner's clock: emit() sets it
};

class Instance;

// The socket of one interface and family, and the instances that use it.
struct AdvertPort {
    AdvertSocket socket;
    int index = 0;
    Family family = Family::ipv4;
    std::array<Instance*, 256> by_vrid{};
    std::size_t users = 0;
};

// The VrrpThread's functions for its instances.
class Host {
public:
    virtual ~Host() = default;

    // Numbers the event, queues it, and wakes the owner. If the queue is full, the event is dropped and counted as
    // lost.
    virtual void emit(RawEvent event) = 0;

    virtual void wake_owner() = 0;  // the status has changed without an event

    // Registers the instance for its VRID on the shared socket of the interface and family. The port is valid until
    // leave(). Returns null and sets `error` to an errno if the socket cannot be opened.
    virtual AdvertPort* join(Instance& instance, const Link& link, int& error) = 0;

    // Undoes join(). The last user closes the socket and destroys `port`.
    virtual void leave(Instance& instance, AdvertPort& port) = 0;

    // Queues a job for the address thread, and never waits. The result comes later to AddressOwner::on_result().
    virtual void post(AddressJob job) = 0;

    // Returns the interface of this name, or null if there is none. Our own devices are not found.
    [[nodiscard]] virtual const Link* link(const std::string& name) const = 0;

    // Sends at most FrameSocket::kBatch frames on the interface `index`. Returns how many went out, or an errno.
    virtual std::expected<std::size_t, int> send_frames(int index, std::span<const FrameSocket::Frame> frames) = 0;

    // Takes a token for an event that other hosts or programs cause: one a second, with a burst of 16. False: there is
    // none, so drop the event.
    [[nodiscard]] virtual bool may_emit(Time now) = 0;

    virtual int send_frame(int index, std::span<const std::uint8_t> frame) = 0;  // 0 or an errno
    [[nodiscard]] virtual model::Heartbeat* heartbeat() const = 0;               // null: there is none
};

// Exponential back-off for retries, from 1 s to 30 s.
class Retry {
public:
    // Returns the time of the next retry, and doubles the wait for the one after it.
    [[nodiscard]] Time next(Time now) { return now + std::exchange(wait_, std::min(2 * wait_, kLongest)); }

    void reset() { wait_ = kFirst; }

private:
    static constexpr Duration kFirst = std::chrono::seconds(1), kLongest = std::chrono::seconds(30);
    Duration wait_ = kFirst;
};

// The facts that every part of an Instance reads. Only the Instance changes them, so no part can drive the machine.
struct InstanceCore {
    Host& host;
    const std::uint32_t id;
    const Family family;
    Router router;
    Machine machine;
    int index = 0;  // the interface, while the router runs
    Mac mac{};      // the virtual MAC, or that of the interface
};

}  // namespace lvs::vrrp::io
