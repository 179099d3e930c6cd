// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/announcer.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr Duration kQueueDrains = std::chrono::milliseconds(5);

}  // namespace

void Announcer::start() {
    next_ = 0;
    is_repeat_ = false;
}

void Announcer::repeat() {
    if (has_more()) return;
    next_ = 0;
    is_repeat_ = true;
}

// Counts the consecutive addresses from `first` on that are on the same interface.
std::size_t Announcer::same_place(std::size_t first, std::size_t max) const {
    std::size_t count = 1;
    while (count < max && placement_.other_of(first + count) == placement_.other_of(first))
        ++count;
    return count;
}

FrameSocket::Frame Announcer::announcement(const IpAddress& address, const Mac& mac) const {
    FrameSocket::Frame frame;
    if (core_.family == Family::ipv4) {
        const auto bytes = encode_garp(mac, address);
        frame.size = bytes.size();
        std::copy(bytes.begin(), bytes.end(), frame.bytes.begin());
    } else {
        frame.bytes = encode_na(mac, core_.machine.source(), address);
        frame.size = frame.bytes.size();
    }
    return frame;
}

bool Announcer::announce(Pacer& pacer, Time now, std::uint32_t budget) {
    if (now < paused_until_) return has_more();

    std::array<FrameSocket::Frame, FrameSocket::kBatch> frames;
    while (has_more() && budget > 0) {
        const auto left = same_place(next_, placement_.addresses().size() - next_);
        const auto* other = placement_.other_of(next_);
        const auto& mac = other == nullptr ? core_.mac : other->mac;
        const int index = other == nullptr ? core_.index : other->index;

        const auto wanted = static_cast<std::uint32_t>(std::min({left, frames.size(), std::size_t{budget}}));
        const auto allowed = pacer.take(now, wanted);
        if (allowed == 0) break;

        for (std::uint32_t i = 0; i < allowed; ++i)
            frames[i] = announcement(placement_.addresses()[next_ + i].address, mac);
        const auto sent = core_.host.send_frames(index, {frames.data(), allowed});
        if (!sent && (sent.error() == ENOBUFS || sent.error() == EAGAIN)) paused_until_ = now + kQueueDrains;
        pacer.give_back(allowed - static_cast<std::uint32_t>(sent.value_or(0)));
        if (now < paused_until_) break;

        next_ += sent.value_or(left);  // skip an interface that is down; announce when it is up again
        budget -= std::min(budget, static_cast<std::uint32_t>(sent.value_or(1)));
    }
    return has_more();
}

}  // namespace lvs::vrrp::io
