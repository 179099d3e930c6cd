// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the raw sockets. VrrpService thread only.
#pragma once

#include <span>

#include "vrrp/io/io.hpp"
#include "vrrp/io/queues.hpp"

namespace lvs::vrrp::io {

// A received packet; points into the socket's buffer until the next receive.
struct Datagram {
    IpHeader ip_header;
    std::span<const std::uint8_t> message;
};

// Adverts of one family on one interface, sent and received.
class AdvertSocket {
public:
    // Opens a non-blocking raw socket on the interface, and joins VRRP's multicast group. Fails if the kernel refuses a
    // step, for example without CAP_NET_RAW.
    [[nodiscard]] static Result<AdvertSocket> open(Family family, int index, const std::string& interface);

    [[nodiscard]] int fd() const { return fd_.get(); }

    // Lets the kernel drop the adverts of all other VRIDs. It ignores a failure, which only costs wakeups.
    void only(std::span<const std::uint8_t> vrids);

    // Sends a VRRP message without IP header. Returns 0 or an errno.
    int send(const IpAddress& source, const IpAddress& destination, std::span<const std::uint8_t> message);

    // Returns false if no packet is waiting. For a malformed IP packet, `out` has the reason to discard it.
    [[nodiscard]] bool receive(std::expected<Datagram, Discard>& out);

private:
    [[nodiscard]] Result<void> set_up(const std::string& interface);
    [[nodiscard]] int join();

    Fd fd_;
    Family family_ = Family::ipv4;
    int index_ = 0;
    std::vector<std::uint8_t> buffer_;
};

// Sends whole Ethernet frames; receives nothing.
class FrameSocket {
public:
    // Opens a non-blocking packet socket. Fails if the kernel refuses, for example without CAP_NET_RAW.
    [[nodiscard]] Result<void> open();

    static constexpr std::size_t kBatch = 64;
    struct Frame {
        std::array<std::uint8_t, kNaSize> bytes;
        std::size_t size = 0;
    };

    // Sends up to kBatch frames on the interface `index`. Returns how many went out, at least one, or an errno.
    // Asserts that there are no more than kBatch.
    std::expected<std::size_t, int> send(int index, std::span<const Frame> frames);

    int send_one(int index, std::span<const std::uint8_t> frame);  // 0 or an errno

private:
    Fd fd_;
};

}  // namespace lvs::vrrp::io
