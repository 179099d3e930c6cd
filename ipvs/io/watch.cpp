// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/watch.hpp"

#include <utility>

namespace lvs::ipvs {
namespace {

constexpr int kEventQueue = 4 * 1024 * 1024;  // bytes; holds a few thousand changes
constexpr int kReadsPerTurn = 256;            // then other handlers of the event loop run

}  // namespace

Watch::Watch(asio::io_context& loop, Open open) : open_(std::move(open)), socket_(loop) {}

void Watch::open() {
    if (socket_.is_open()) return;
    const netlink::Options options{
        .protocol = NETLINK_GENERIC, .groups = {codec::kFamilyNews}, .receive_queue = kEventQueue};
    const auto opened = open_ ? netlink_.adopt(open_(), options) : netlink_.open(options);
    if (!opened || !socket_.borrow(netlink_.fd())) return;  // without the socket, lvsd only polls the IPVS table
    await();
}

void Watch::join(std::uint32_t& membership, std::uint32_t group) {
    if (membership != 0 || group == 0) return;
    open();
    if (socket_.is_open() && netlink_.join(group)) membership = group;
}

void Watch::leave(std::uint32_t& membership) {
    const auto group = std::exchange(membership, 0);
    // Ignore errors: if the module was unloaded, the kernel has already removed the multicast group.
    if (group != 0 && socket_.is_open()) netlink_.leave(group);
}

void Watch::close() {
    handler_ = nullptr;
    changes_ = 0;
    failures_ = 0;
    socket_.close();
    netlink_.release();
}

void Watch::await() {
    socket_.await_readable([this] {
        const auto self = shared_from_this();
        read();
    });
}

void Watch::read() {
    News news;
    const auto take_message = [this, &news](nlmsghdr& message) { take(netlink::view_of(message), news); };
    news.lost = netlink_.read(kReadsPerTurn, take_message).lost;
    if (const auto handler = handler_) handler(news);
    await();
}

void Watch::take(std::span<const std::uint8_t> bytes, News& news) const {
    while (const auto message = codec::next_message(bytes)) {
        if (const auto family = codec::parse_new_family(*message)) {
            news.families.push_back(*family);
        } else if (const auto change = codec::parse_change(*message)) {
            news.changes.push_back(*change);
        } else if (const auto failure = codec::parse_failure(*message)) {
            news.failures.push_back(*failure);
        }
    }
}

}  // namespace lvs::ipvs
