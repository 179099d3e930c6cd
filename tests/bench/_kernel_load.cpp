// SPDX-License-Identifier: GPL-2.0-or-later
//
// The load of `tests/lab bench kernel` that pktgen and a script cannot make: TCP segments, and thousands of netlink
// requests without a thousand system calls. Runs in the guest, prints one number: instructions (nanoseconds of a
// machine that counts them), for the part that is measured. Built for every run: g++ -std=c++23 -O2 -static.

#include <arpa/inet.h>
#include <linux/genetlink.h>
#include <linux/netlink.h>
#include <poll.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "_kernel_frames.hpp"
#include "_kernel_whole.hpp"

namespace {

using namespace frames;

// Netlink, only as much as is sent here

class Request {
public:
    Request(std::uint16_t family, std::uint8_t command, std::uint16_t flags) {
        nlmsghdr header{};
        header.nlmsg_type = family;
        header.nlmsg_flags = static_cast<std::uint16_t>(NLM_F_REQUEST | flags);
        genlmsghdr generic{.cmd = command, .version = 1, .reserved = 0};
        append(&header, sizeof header);
        append(&generic, sizeof generic);
    }

    void put(std::uint16_t type, const void* data, std::size_t size) {
        nlattr attribute{.nla_len = static_cast<std::uint16_t>(size + sizeof(nlattr)), .nla_type = type};
        append(&attribute, sizeof attribute);
        append(data, size);
        bytes_.resize((bytes_.size() + 3) & ~std::size_t{3});
    }

    template <typename T>
    void put(std::uint16_t type, T value) {
        put(type, &value, sizeof value);
    }

    std::size_t open(std::uint16_t type) {
        std::size_t at = bytes_.size();
        nlattr attribute{.nla_len = 0, .nla_type = type};
        append(&attribute, sizeof attribute);
        return at;
    }

    void close(std::size_t at) {
        auto length = static_cast<std::uint16_t>(bytes_.size() - at);
        std::memcpy(bytes_.data() + at, &length, sizeof length);
    }

    const std::vector<char>& finish() {
        auto length = static_cast<std::uint32_t>(bytes_.size());
        std::memcpy(bytes_.data(), &length, sizeof length);
        return bytes_;
    }

private:
    void append(const void* data, std::size_t size) {
        const char* begin = static_cast<const char*>(data);
        bytes_.insert(bytes_.end(), begin, begin + size);
    }

    std::vector<char> bytes_;
};

class Family {
public:
    Family() {
        descriptor_ = socket(AF_NETLINK, SOCK_RAW, NETLINK_GENERIC);
        int size = 8 << 20;
        setsockopt(descriptor_, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size);
        setsockopt(descriptor_, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof size);
        Request ask(GENL_ID_CTRL, CTRL_CMD_GETFAMILY, 0);
        ask.put(CTRL_ATTR_FAMILY_NAME, "IPVS", 5);
        transmit(ask.finish());
        std::array<char, 16384> buffer{};
        long got = recv(descriptor_, buffer.data(), buffer.size(), 0);
        for (long at = NLMSG_HDRLEN + GENL_HDRLEN; at + 4 <= got;) {
            nlattr attribute{};
            std::memcpy(&attribute, buffer.data() + at, sizeof attribute);
            if (attribute.nla_type == CTRL_ATTR_FAMILY_ID) {
                std::memcpy(&id_, buffer.data() + at + 4, sizeof id_);
            }
            at += (attribute.nla_len + 3) & ~3;
        }
        if (id_ == 0) {
            die("no family IPVS");
        }
    }

    std::uint16_t id() const { return id_; }

    // Queues a request; the last of a batch must ask for an acknowledgement.
    void queue(Request& request) {
        const std::vector<char>& bytes = request.finish();
        batch_.insert(batch_.end(), bytes.begin(), bytes.end());
        if (batch_.size() > 60'000) {
            flush();
        }
    }

    void flush() {
        if (!batch_.empty()) {
            transmit(batch_);
            batch_.clear();
        }
        while (true) {
            std::array<char, 65536> buffer{};
            long got = recv(descriptor_, buffer.data(), buffer.size(), MSG_DONTWAIT);
            if (got < 0) {
                return;
            }
            check(buffer.data(), got);
        }
    }

    // A dump: returns the number of messages.
    unsigned long dump(Request& request) {
        transmit(request.finish());
        unsigned long messages = 0;
        std::vector<char> buffer(1 << 18);
        while (true) {
            long got = recv(descriptor_, buffer.data(), buffer.size(), 0);
            for (long at = 0; at + NLMSG_HDRLEN <= got;) {
                nlmsghdr header{};
                std::memcpy(&header, buffer.data() + at, sizeof header);
                if (header.nlmsg_type == NLMSG_DONE) {
                    return messages;
                }
                ++messages;
                at += static_cast<long>((header.nlmsg_len + 3) & ~3U);
            }
        }
    }

private:
    void transmit(const std::vector<char>& bytes) {
        if (send(descriptor_, bytes.data(), bytes.size(), 0) < 0) {
            die("send to netlink");
        }
    }

    static void check(const char* data, long size) {
        for (long at = 0; at + NLMSG_HDRLEN <= size;) {
            nlmsghdr header{};
            std::memcpy(&header, data + at, sizeof header);
            int code = 0;
            std::memcpy(&code, data + at + NLMSG_HDRLEN, sizeof code);
            if (header.nlmsg_type == NLMSG_ERROR && code != 0) {
                errno = -code;
                die("netlink request");
            }
            at += static_cast<long>((header.nlmsg_len + 3) & ~3U);
        }
    }

    int descriptor_ = -1;
    std::uint16_t id_ = 0;
    std::vector<char> batch_;
};

// Services are 172.16.0.0 + n, UDP port 80; servers 10.2.0.0 + n, in `network` of the caller's choice.

constexpr std::uint32_t service_base = 0xAC100000;

void put_address(Request& request, std::uint16_t type, std::uint32_t address) {
    std::array<std::uint8_t, 16> bytes{};
    std::uint32_t wire = htonl(address);
    std::memcpy(bytes.data(), &wire, sizeof wire);
    request.put(type, bytes.data(), bytes.size());
}

void put_service(Request& request, std::uint32_t address, const char* scheduler) {
    std::size_t nest = request.open(1);
    request.put<std::uint16_t>(1, AF_INET);
    request.put<std::uint16_t>(2, IPPROTO_UDP);
    put_address(request, 3, address);
    request.put<std::uint16_t>(4, htons(80));
    if (scheduler != nullptr) {
        request.put(6, scheduler, std::strlen(scheduler) + 1);
        request.put(7, std::array<std::uint32_t, 2>{0, 0xFFFFFFFF}.data(), 8);
        request.put<std::uint32_t>(8, 0);
        request.put<std::uint32_t>(9, 0xFFFFFFFF);
    }
    request.close(nest);
}

void put_dest(Request& request, std::uint32_t address, std::uint32_t method) {
    std::size_t nest = request.open(2);
    put_address(request, 1, address);
    request.put<std::uint16_t>(2, htons(80));
    request.put<std::uint32_t>(3, method);
    for (std::uint16_t type = 4; type <= 6; ++type) {
        request.put<std::uint32_t>(type, type == 4 ? 1 : 0);
    }
    request.put<std::uint16_t>(11, AF_INET);
    request.close(nest);
}

// services FROM COUNT
std::uint64_t add_services(Family& family, std::uint32_t from, std::uint32_t count) {
    std::uint64_t begin = now();
    for (std::uint32_t number = from; number < from + count; ++number) {
        Request request(family.id(), 1, 0);
        put_service(request, service_base + number, "rr");
        family.queue(request);
    }
    family.flush();
    return now() - begin;
}

// dests SERVICE COUNT METHOD FIRST: servers of one service, newest last
std::uint64_t add_dests(Family& family, std::uint32_t service, std::uint32_t count, std::uint32_t method,
                        std::uint32_t first) {
    std::uint64_t begin = now();
    for (std::uint32_t number = 0; number < count; ++number) {
        Request request(family.id(), 5, 0);
        put_service(request, service_base + service, nullptr);
        put_dest(request, first + number, method);
        family.queue(request);
    }
    family.flush();
    return now() - begin;
}

// scheduler SERVICE NAME
std::uint64_t set_scheduler(Family& family, std::uint32_t service, const char* name) {
    std::uint64_t begin = now();
    Request request(family.id(), 2, 0);
    put_service(request, service_base + service, name);
    family.queue(request);
    family.flush();
    return now() - begin;
}

std::uint64_t dump_all(Family& family, std::uint32_t count, unsigned long& messages) {
    std::uint64_t begin = now();
    Request services(family.id(), 4, NLM_F_DUMP);
    messages = family.dump(services);
    for (std::uint32_t number = 0; number < count; ++number) {
        Request dests(family.id(), 8, NLM_F_DUMP);
        put_service(dests, service_base + number, nullptr);
        messages += family.dump(dests);
    }
    return now() - begin;
}

// tcp DEVICE MAC SOURCE TARGET FLOWS PACKETS: establishes the flows (SYN, ACK), then sends ACKs and measures those.
std::uint64_t blast(const char* device, const char* mac, const char* source, const char* target, unsigned flows,
                    unsigned packets) {
    int descriptor = tap(device);
    std::vector<Segment> acks;
    for (unsigned flow = 0; flow < flows; ++flow) {
        auto port = static_cast<std::uint16_t>(10'000 + flow);
        Segment opening = segment(mac, source, target, port, syn);
        acks.push_back(segment(mac, source, target, port, ack));
        send_segment(descriptor, opening);
        send_segment(descriptor, acks.back());
    }
    std::uint64_t begin = now();
    for (unsigned number = 0; number < packets; ++number) {
        send_segment(descriptor, acks[number % flows]);
    }
    return now() - begin;
}

// udp DEVICE MAC SOURCE TARGET FLOWS PACKETS requests|answers|rare: datagrams of so many ports to port 80, or
// back from there. One round goes before what is measured. With "rare" each port waits two seconds before it sends again.
std::uint64_t datagrams(const char* device, const char* mac, const char* source, const char* target, unsigned flows,
                        unsigned packets, std::string_view kind) {
    int descriptor = tap(device);
    const bool answers = kind == "answers";
    std::vector<Segment> all;
    for (unsigned flow = 0; flow < flows; ++flow) {
        auto port = static_cast<std::uint16_t>(1024 + flow);
        all.push_back(answers ? segment(mac, source, target, 80, datagram, port)
                              : segment(mac, source, target, port, datagram, 80));
        send_segment(descriptor, all.back());
    }
    std::uint64_t waited = 0;
    std::uint64_t begin = now();
    for (unsigned number = 0; number < packets; ++number) {
        if (kind == "rare" && number % flows == 0) {
            std::uint64_t stopped = now();
            sleep(2);
            waited += now() - stopped;
        }
        send_segment(descriptor, all[number % flows]);
    }
    return now() - begin - waited;
}

// paced DEVICE MAC SOURCE TARGET FLOWS PACKETS: datagrams through a network card, one at a time.
std::uint64_t paced(const char* device, const char* mac, const char* source, const char* target, unsigned flows,
                    unsigned packets) {
    int descriptor = packet_socket(device);
    std::uint64_t begin = now();
    for (unsigned number = 0; number < packets; ++number) {
        send_segment(descriptor,
                     segment(mac, source, target, static_cast<std::uint16_t>(1024 + number % flows), datagram, 80));
        await_interrupts();
    }
    return now() - begin;
}

// syn DEVICE MAC SOURCE TARGET FIRST COUNT clients|ports|handshakes: so many SYNs, each from an address of its own (SOURCE
// and the FIRST and following ones behind it), or all from one port of SOURCE to the ports from FIRST on. "handshakes" are
// SYNs of clients with an ACK behind each.
std::uint64_t openings(const char* device, const char* mac, const char* source, const char* target, std::uint32_t first,
                       std::uint32_t count, std::string_view kind) {
    bool clients = kind != "ports";
    int descriptor = packet_socket(device);
    std::uint64_t begin = now();
    for (std::uint32_t number = first; number < first + count; ++number) {
        std::string from = behind(source, clients ? number : 0);
        send_segment(descriptor,
                     segment(mac, from.c_str(), target, 1000, syn, static_cast<std::uint16_t>(clients ? 80 : number)));
        if (kind == "handshakes") {
            send_segment(descriptor, segment(mac, from.c_str(), target, 1000, ack));
        }
    }
    return now() - begin;
}

// flood DEVICE MAC SOURCE TARGET RATE: so many SYNs a second, each from an address of its own, until standard input
// ends. An empty line says that it has begun; the result is the number of SYNs.
std::uint64_t flood(const char* device, const char* mac, const char* source, const char* target, std::uint32_t rate) {
    int descriptor = packet_socket(device);
    std::puts("");
    std::fflush(stdout);
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    std::uint32_t sent = 0;
    for (std::uint64_t begin = now(); poll(&input, 1, 2) == 0;) {
        for (std::uint64_t due = (now() - begin) / 1000 * rate / 1'000'000; sent < due; ++sent) {
            send_segment(descriptor, segment(mac, behind(source, sent).c_str(), target, 1000, syn));
        }
    }
    return sent;
}

// late BOUND: until standard input ends, wakes every 50 microseconds before everybody else; the longest it had to wait.
// With a preemptible kernel (debug/sched/preempt) that is the longest time with preemption or bottom halves off. An empty
// line says that it has begun. A wait of BOUND microseconds raises SIGALRM, at which the caller can trace the kernel's stack.
std::uint64_t lateness(std::uint32_t bound) {
    constexpr long period = 50;  // microseconds
    const itimerval alarm{.it_interval = {}, .it_value = {.tv_sec = 0, .tv_usec = period + bound}};
    std::signal(SIGALRM, SIG_IGN);
    sched_param first{.sched_priority = 99};
    if (sched_setscheduler(0, SCHED_FIFO, &first) != 0 || mlockall(MCL_CURRENT) != 0) {
        die("become the first to run");
    }
    std::puts("");
    std::fflush(stdout);
    std::uint64_t longest = 0;
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    for (unsigned turn = 1; turn % 64 != 0 || poll(&input, 1, 0) == 0; ++turn) {
        setitimer(ITIMER_REAL, &alarm, nullptr);
        std::uint64_t at = now() + period * 1000;
        timespec until{.tv_sec = static_cast<time_t>(at / 1'000'000'000U),
                       .tv_nsec = static_cast<long>(at % 1'000'000'000U)};
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr);
        longest = std::max(longest, now() - at);
    }
    const itimerval off{};
    setitimer(ITIMER_REAL, &off, nullptr);
    return longest;
}

std::uint32_t number(const char* text) {
    return static_cast<std::uint32_t>(std::strtoul(text, nullptr, 0));
}

}  // namespace

int main(int count, char** words) {
    std::string_view what = count > 1 ? words[1] : "";
    std::uint64_t result = 0;
    if (what == "tcp" && count == 8) {
        result = blast(words[2], words[3], words[4], words[5], number(words[6]), number(words[7]));
    } else if (what == "udp" && count == 9) {
        result = datagrams(words[2], words[3], words[4], words[5], number(words[6]), number(words[7]), words[8]);
    } else if (what == "syn" && count == 9) {
        result = openings(words[2], words[3], words[4], words[5], number(words[6]), number(words[7]), words[8]);
    } else if (what == "flood" && count == 7) {
        result = flood(words[2], words[3], words[4], words[5], number(words[6]));
    } else if (what == "paced" && count == 8) {
        result = paced(words[2], words[3], words[4], words[5], number(words[6]), number(words[7]));
    } else if (what == "whole" && count > 8) {
        result = whole(words[2], words[3], words[4], words[5], words[6], number(words[7]),
                       parse_steps({words + 8, words + count}));
    } else if (what == "crowd" && count == 10) {
        result = crowd(std::atoi(words[2]), words[3], words[4], words[5], words[6], number(words[7]), number(words[8]),
                       words[9]);
    } else if (what == "late" && count == 3) {
        result = lateness(number(words[2]));
    } else if (Family family; what == "services" && count == 4) {
        result = add_services(family, number(words[2]), number(words[3]));
    } else if (what == "dests" && count == 6) {
        result = add_dests(family, number(words[2]), number(words[3]), number(words[4]), number(words[5]));
    } else if (what == "scheduler" && count == 4) {
        result = set_scheduler(family, number(words[2]), words[3]);
    } else if (what == "fill" && count == 4) {  // fill SERVICES SERVERS-EACH
        result = add_services(family, 0, number(words[2]));
        for (std::uint32_t service = 0; service < number(words[2]); ++service) {
            result += add_dests(family, service, number(words[3]), 0, 0x0A020001);
        }
    } else if (what == "dump" && count == 3) {
        unsigned long messages = 0;
        result = dump_all(family, number(words[2]), messages);
        std::printf("%lu ", messages);
    } else {
        std::fprintf(stderr, "kernel load: what?\n");
        return 2;
    }
    std::printf("%llu\n", static_cast<unsigned long long>(result));
    if (what == "syn" && std::getenv("LOAD_STAYS") != nullptr) {  // until standard input ends
        std::fflush(stdout);
        std::getchar();
    }
}
