// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands of _kernel_load.cpp that play clients and servers together.

#pragma once

#include <algorithm>
#include <cmath>
#include <random>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "_kernel_frames.hpp"

namespace frames {

// A packet of a connection.
struct Step {
    bool is_reply = false;
    std::uint8_t flags = 0;
    Stream stream;
};

// Each word is a packet: > from the client or < from the server, and then syn, ack, data, fin or udp.
inline std::vector<Step> parse_steps(std::span<char*> words) {
    std::vector<Step> steps;
    std::array<std::uint32_t, 2> next{1000, 5000};
    for (std::string_view word : words) {
        const bool is_reply = word.starts_with('<');
        const int control = word.ends_with("syn") ? syn : word.ends_with("fin") ? fin : 0;
        const int flags = word.ends_with("udp") ? datagram : control | (steps.empty() ? 0 : ack);
        const std::uint16_t data = word.ends_with("data") ? 32 : 0;
        steps.push_back({is_reply, static_cast<std::uint8_t>(flags), {next[is_reply], next[!is_reply], data}});
        next[is_reply] += control != 0 ? 1U : data;
    }
    return steps;
}

struct Ends {
    std::string client, server, seen;  // `seen`: the client, as the server sees it
    std::uint16_t port, seen_port;
};

// Reads the server's side of `ends` from the IPv4 packet that has just left.
inline void learn_ends(int capture, Ends& ends) {
    std::array<std::uint8_t, 38> frame{};
    if (recv(capture, frame.data(), frame.size(), MSG_DONTWAIT) < 0) die("capture a packet");
    char text[INET_ADDRSTRLEN];
    ends.seen = inet_ntop(AF_INET, &frame[26], text, sizeof text);
    ends.server = inet_ntop(AF_INET, &frame[30], text, sizeof text);
    ends.seen_port = static_cast<std::uint16_t>(frame[34] << 8 | frame[35]);
}

// whole DEVICE MAC SOURCE TARGET SERVER COUNT PACKET...: whole connections, each from an address of its own. 250 run side by
// side, with a pause whenever the client's turn begins. The ten servers from SERVER on must get them in turn. With "-" for
// SERVER the replies bypass the director. With "@DEVICE" they answer what leaves there. The result is the number
// of packets.
inline std::uint64_t whole(const char* device, const char* mac, const char* source, const char* target,
                           const char* server, unsigned count, const std::vector<Step>& steps) {
    constexpr unsigned at_once = 250;
    constexpr unsigned servers = 10;
    constexpr unsigned round_trip = 20'000;  // microseconds
    const bool is_card = !std::string_view(device).starts_with("tap");
    const int descriptor = is_card ? packet_socket(device) : tap(device);
    std::minstd_rand random;
    std::uint64_t sent = 0;
    for (unsigned first = 0; first < count; first += at_once) {
        std::vector<Ends> open;
        for (unsigned number = first; number < std::min(count, first + at_once); ++number) {
            const auto port = static_cast<std::uint16_t>(1024 + random() % 60'000);
            const std::string client = behind(source, number);
            open.push_back({client, behind(server, number % servers), client, port, port});
        }
        int capture = *server == '@' ? packet_socket(server + 1, ETH_P_ALL) : -1;
        bool was_reply = true;
        for (const auto& [is_reply, flags, stream] : steps) {
            if (std::exchange(was_reply, is_reply) && !is_reply) usleep(round_trip);
            if (is_reply && *server == '-') continue;
            for (Ends& ends : open) {
                const char* client = ends.client.c_str();
                send_segment(descriptor, is_reply ? segment(mac, ends.server.c_str(), ends.seen.c_str(), 80, flags,
                                                            ends.seen_port, stream)
                                                  : segment(mac, client, target, ends.port, flags, 80, stream));
                if (is_card) await_interrupts();
                if (capture >= 0) learn_ends(capture, ends);
            }
            if (capture >= 0) close(std::exchange(capture, -1));
            sent += open.size();
        }
    }
    return sent;
}

// crowd DESCRIPTOR MAC SOURCE TARGET SERVER FLOWS PAIRS all|even|zipf: TCP segments with their answers, each flow from an address
// of its own. "all" takes the flows in turn. "even" draws them at 10,000 packets a second. "zipf" sends 100,000 a second,
// and draws the n-th flow with a probability of about 1/n. Only the sending is measured.
inline std::uint64_t crowd(int descriptor, const char* mac, const char* source, const char* target, const char* server,
                           unsigned flows, unsigned pairs, std::string_view kind) {
    constexpr std::uint64_t period = 20'000'000;  // nanoseconds
    const unsigned at_once = kind == "even" ? 100 : 1000;
    std::minstd_rand random(pairs);
    std::uint64_t spent = 0;
    for (unsigned first = 0; first < pairs; first += at_once) {
        const std::uint64_t end = now() + period;
        std::vector<Segment> batch;
        for (unsigned number = first; number < std::min(pairs, first + at_once); ++number) {
            const double drawn = std::uniform_real_distribution()(random);
            const auto flow =
                kind == "all" ? number : static_cast<unsigned>(kind == "even" ? drawn * flows : std::pow(flows, drawn));
            const std::string client = behind(source, flow);
            batch.push_back(segment(mac, client.c_str(), target, 4000, ack));
            batch.push_back(segment(mac, server, client.c_str(), 80, ack, 4000));
        }
        const std::uint64_t begin = now();
        for (const Segment& each : batch)
            send_segment(descriptor, each);
        const std::uint64_t done = now();
        spent += done - begin;
        if (done < end) usleep(static_cast<unsigned>((end - done) / 1000));
    }
    return spent;
}

}  // namespace frames
