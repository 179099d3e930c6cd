// SPDX-License-Identifier: GPL-2.0-or-later
//
// The clients and the cable of `tests/lab bench sync`. It gets three open tap devices: that of the clients, and both ends
// of the cable between two directors. It runs only when nothing else can and never sleeps, so whatever a frame causes is
// done when the write returns. It prints two numbers of instructions: all of them, and those of the receiving director.
//
//   dr|nat CLIENTS SENDER RECEIVER FIRST COUNT   so many short TCP connections
//   carry  CLIENTS SENDER RECEIVER 0 COUNT       only the cable, until it has carried COUNT bytes to the receiver
//   fill   CLIENTS SENDER RECEIVER FIRST COUNT   gives the sender so many established connections, by version 1
//   crowd  CLIENTS SENDER RECEIVER FIRST COUNT   the same, but one client has a hundredth of them

#include <sched.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace {

constexpr std::uint32_t kClients = 0x0B000000, kVirtual = 0xAC100000, kServers = 0x0A020001, kServerCount = 10;
constexpr std::uint8_t kFin = 1, kSyn = 2, kAck = 16;

std::int64_t instructions() {
    return std::chrono::steady_clock::now().time_since_epoch().count();
}

class Frame {
public:
    Frame(std::uint8_t protocol, std::uint32_t from, std::uint32_t to, std::uint32_t size) {
        const bool is_multicast = to >> 28 == 14;
        put(is_multicast ? 0x01005E000000 | (to & 0xFFFF) : 0x020000000001, 6).put(0x020000000009, 6).put(0x0800, 2);
        std::uint32_t sum =
            0x4500 + 20 + size + 0x4000 + protocol + (from >> 16) + (from & 0xFFFF) + (to >> 16) + (to & 0xFFFF);
        sum = (sum & 0xFFFF) + (sum >> 16);
        put(0x4500, 2)
            .put(20 + size, 2)
            .put(0, 4)
            .put(0x4000U + protocol, 2)
            .put(~(sum + (sum >> 16)), 2)
            .put(from, 4)
            .put(to, 4);
    }
    Frame& put(std::uint64_t value, unsigned size) {
        while (size-- != 0)
            bytes_[size_++] = static_cast<std::uint8_t>(value >> (8 * size));
        return *this;
    }
    void send(int tap) const {
        if (write(tap, bytes_.data(), size_) < 0) std::abort();
    }

private:
    std::array<std::uint8_t, 1536> bytes_;
    std::size_t size_ = 0;
};

struct Cable {
    int sender, receiver;
    std::int64_t received = 0;  // instructions
    std::int64_t bytes = 0;

    // Acknowledgements cost the sender when they arrive.
    void carry() {
        std::array<std::uint8_t, 2048> frame;
        for (long size = 0; (size = read(sender, frame.data(), frame.size())) > 0; bytes += size) {
            const auto begun = instructions();
            if (write(receiver, frame.data(), static_cast<std::size_t>(size)) < 0) std::abort();
            received += instructions() - begun;
        }
        for (long size = 0; (size = read(receiver, frame.data(), frame.size())) > 0;)
            if (write(sender, frame.data(), static_cast<std::size_t>(size)) < 0) std::abort();
    }
};

// A request and its answer. The scheduler is rr, which begins with the last server.
void converse(int tap, std::uint32_t number, bool is_nat) {
    const auto client = kClients + number, server = kServers + kServerCount - 1 - number % kServerCount;
    const auto segment = [tap](std::uint32_t from, std::uint32_t to, std::uint32_t ports, unsigned flags) {
        Frame(6, from, to, 20).put(ports, 4).put(0, 8).put(0x5000 + flags, 2).put(8192, 2).put(0, 4).send(tap);
    };
    for (const unsigned flags : {unsigned{kSyn}, 0U + kAck, 0U + kAck, 0U + kFin + kAck}) {
        segment(client, kVirtual, 1000 << 16 | 80, flags);
        if (is_nat) segment(server, client, 80 << 16 | 1000, flags | kAck);
    }
    segment(client, kVirtual, 1000 << 16 | 80, kAck);
}

void fill(int tap, std::uint32_t first, std::uint32_t count, bool has_heavy_client) {
    constexpr std::uint32_t kEach = 40, kSize = 8 + 36 * kEach;
    for (auto number = first; number < first + count;) {
        Frame frame(17, 0x0A090009, 0xE0000051, 8 + kSize);
        frame.put(8848, 2)
            .put(8848, 2)
            .put(8 + kSize, 2)
            .put(0, 2)
            .put(1, 2)
            .put(kSize, 2)
            .put(kEach, 1)
            .put(0x010000, 3);
        for (const auto end = number + kEach; number < end; ++number) {
            const bool is_heavy = has_heavy_client && number % 100 == 0;
            const auto port = is_heavy ? 1000 + number / 100 : 1000;
            frame.put(6, 2).put(36, 2).put(3, 4).put(1, 2).put(port, 2).put(80, 2).put(80, 2).put(900, 8);
            frame.put(is_heavy ? kClients : kClients + number, 4)
                .put(kVirtual, 4)
                .put(kServers + number % kServerCount, 4);
        }
        frame.send(tap);
    }
}

}  // namespace

int main(int count, char** words) {
    const sched_param none{};
    if (count != 7 || sched_setscheduler(0, SCHED_IDLE, &none) != 0) return 2;
    const std::string_view what = words[1];
    const auto first = static_cast<std::uint32_t>(std::atol(words[5])),
               many = static_cast<std::uint32_t>(std::atol(words[6]));
    Cable cable{.sender = std::atoi(words[3]), .receiver = std::atoi(words[4])};
    const auto begun = instructions();
    if (what == "fill" || what == "crowd") {
        fill(cable.sender, first, many, what == "crowd");
    } else if (what == "carry") {
        do
            cable.carry();
        while (cable.bytes < many);
    } else {
        for (auto number = first; number < first + many; ++number) {
            converse(std::atoi(words[2]), number, what == "nat");
            if (number % 10 == 9) cable.carry();
        }
    }
    std::printf("%ld %ld\n", instructions() - begun, cable.received);
}
