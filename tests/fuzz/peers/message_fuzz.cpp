// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any datagram, from a sender that is trusted: without a key, so that the HMAC does not stop it. The message must survive
// write(), and a channel must survive it in a session that it knows.
#include <algorithm>
#include <cstdint>
#include <span>

#include "lvsd/cluster/heartbeat/message.hpp"

namespace {

using namespace lvs;
using namespace lvs::heartbeat;

constexpr std::uint64_t kOurs = 1, kTheirs = 2;

void deliver(Channel& channel, Time now, std::span<const std::uint8_t> bytes, Effects& out) {
    channel.receive(now, {IpAddress::from_v4(0x0a000002), "eth0", 255}, bytes, out);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const auto message = read({data, size}, "");
    if (!message) return 0;
    if (message->kind >= Kind::hello && message->kind <= Kind::sources) {
        const auto again = read(write(*message, ""), "");
        LVS_ASSERT(again && again->from == message->from && again->nonce == message->nonce);
        if (message->kind == Kind::report) LVS_ASSERT(again->report == message->report);
    }

    Channel channel(kOurs);
    channel.configure({.key = "", .links = {{"eth0", Family::ipv4}}, .peers = {}, .ids = {51}});
    const Time now(std::chrono::hours(1));
    Effects effects;
    Report report;
    report.id = 1;
    report.roles = {{51, RouterRole::master}};
    channel.set_report(now, report, {}, effects);
    channel.set_routers(now, {{51, "web", "eth0", IpAddress::from_v4(0x0a000001)}}, effects);
    Message known;
    known.from = kTheirs;
    known.counter = 1;
    known.ids = {51};
    known.report.id = 2;
    deliver(channel, now, write(known, ""), effects);
    known.nonce = read(effects.send.back().bytes, "")->nonce;
    known.kind = Kind::report;
    known.to = kOurs;
    known.counter = 2;
    deliver(channel, now, write(known, ""), effects);
    LVS_ASSERT(channel.members().size() == 1);
    auto hostile = *message;
    hostile.from = kTheirs;
    hostile.to = kOurs;
    hostile.counter = 3;
    if (hostile.kind >= Kind::hello && hostile.kind <= Kind::sources)
        deliver(channel, now, write(hostile, ""), effects);
    channel.tick(now + kInterval, effects);
    return 0;
}
