// SPDX-License-Identifier: GPL-2.0-or-later
//
// The filter is classic BPF (Documentation/networking/filter.rst of Linux). It folds the service's end of a packet into
// one number, so each target costs one comparison.
#include "lvsd/balancing/flows/io/packet_socket.hpp"

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/in.h>

#include <algorithm>
#include <span>

#include "lvsd/base/io/socket_options.hpp"

namespace lvs::flows {
namespace {

using Program = std::vector<sock_filter>;

constexpr std::uint32_t kHashFactor = 0x9e3779b1;  // a prime near 2^32 divided by the golden ratio

// The cells of the filter's memory.
enum Cell : std::uint8_t { header_size, salted_port, address_hash };

// The packets for which one part of the filter is.
struct Kind {
    Family family;
    bool is_udp;
    bool is_sent;
};

constexpr sock_filter statement(int code, std::uint32_t value = 0) {
    return {static_cast<std::uint16_t>(code), 0, 0, value};
}

constexpr sock_filter load_fact(int fact) {
    return statement(BPF_LD | BPF_W | BPF_ABS, static_cast<std::uint32_t>(SKF_AD_OFF + fact));
}

void append(Program& program, const Program& more) {
    program.insert(program.end(), more.begin(), more.end());
}

constexpr sock_filter skip_unless(std::uint32_t value, std::uint8_t statements) {
    return {BPF_JMP | BPF_JEQ | BPF_K, 0, statements, value};
}

sock_filter jump_over(std::size_t statements) {
    return statement(BPF_JMP | BPF_JA, static_cast<std::uint32_t>(statements));
}

// Returns a hash of the address, plus the port. If two targets have equal keys, both get the sparsity of the first.
std::uint32_t filter_key_of(const Endpoint& target) {
    std::uint32_t hash = 0;
    const auto bytes = target.address.bytes();
    for (std::size_t at = 0; at < bytes.size(); at += 4) {
        std::uint32_t word = 0;
        for (const auto byte : bytes.subspan(at, 4))
            word = word << 8U | byte;
        hash = (hash + word) * kHashFactor;
    }
    return hash + target.port;
}

// Leaves that hash of the service's address in the accumulator.
Program hash_address(Kind kind) {
    const bool is_v4 = kind.family == Family::ipv4;
    const std::uint32_t size = is_v4 ? 4 : 16;
    const std::uint32_t source_at = is_v4 ? 12 : 8;
    const std::uint32_t begin = kind.is_sent ? source_at : source_at + size;

    const auto multiply = statement(BPF_ALU | BPF_MUL | BPF_K, kHashFactor);
    Program program{statement(BPF_LD | BPF_W | BPF_ABS, begin), multiply};
    for (auto at = begin + 4; at < begin + size; at += 4)
        append(program, {statement(BPF_MISC | BPF_TAX), statement(BPF_LD | BPF_W | BPF_ABS, at),
                         statement(BPF_ALU | BPF_ADD | BPF_X), multiply});
    return program;
}

// Fills the cells, and leaves the key of the packet in the accumulator.
Program read_headers(Kind kind, std::uint16_t salt) {
    const bool is_v4 = kind.family == Family::ipv4;
    auto program = hash_address(kind);
    append(program, {statement(BPF_ST, address_hash),
                     is_v4 ? statement(BPF_LDX | BPF_B | BPF_MSH) : statement(BPF_LDX | BPF_IMM, 40),
                     statement(BPF_STX, header_size)});

    // Linux gives its clients even ports first, so the lowest bit does not count.
    append(program, {statement(BPF_LD | BPF_H | BPF_IND, kind.is_sent ? 2 : 0), statement(BPF_ALU | BPF_RSH | BPF_K, 1),
                     statement(BPF_ALU | BPF_XOR | BPF_K, salt), statement(BPF_ST, salted_port)});

    append(program, {statement(BPF_LD | BPF_H | BPF_IND, kind.is_sent ? 0 : 2),
                     statement(BPF_LDX | BPF_MEM, address_hash), statement(BPF_ALU | BPF_ADD | BPF_X)});
    return program;
}

// Passes the headers, and none of the data.
Program pass_headers(Kind kind) {
    constexpr std::uint32_t kUdpHeader = 8, kTcpDataOffset = 12;
    Program program{statement(BPF_LDX | BPF_MEM, header_size)};
    if (kind.is_udp)
        program.push_back(statement(BPF_LD | BPF_IMM, kUdpHeader));
    else
        append(program, {statement(BPF_LD | BPF_B | BPF_IND, kTcpDataOffset), statement(BPF_ALU | BPF_RSH | BPF_K, 4),
                         statement(BPF_ALU | BPF_LSH | BPF_K, 2)});

    append(program, {statement(BPF_ALU | BPF_ADD | BPF_X), statement(BPF_RET | BPF_A)});
    return program;
}

// Passes the packet if the salted port has none of the bits in the index register.
Program pass_chosen(Kind kind) {
    const auto pass = pass_headers(kind);
    Program program{statement(BPF_LD | BPF_MEM, salted_port), statement(BPF_ALU | BPF_AND | BPF_X),
                    skip_unless(0, static_cast<std::uint8_t>(pass.size()))};
    append(program, pass);
    program.push_back(statement(BPF_RET | BPF_K, 0));
    return program;
}

// Compares the accumulator with each key. On a match it loads the sparsity, and jumps over the statements of `otherwise`.
Program find_target(std::span<const Request::Entry> entries, const Program& otherwise) {
    Program program;
    auto entries_left = entries.size();
    for (const auto& [target, sparsity] : entries) {
        --entries_left;
        append(program,
               {skip_unless(filter_key_of(target.address), 2), statement(BPF_LDX | BPF_IMM, (1U << sparsity) - 1),
                jump_over(3 * entries_left + otherwise.size())});
    }
    append(program, otherwise);
    return program;
}

// Appends the part for one kind of packet. Other packets jump over it.
void append_part(Program& program, const Request& request, Kind kind) {
    auto entries = request.targets;
    std::erase_if(entries, [kind](const Request::Entry& entry) {
        return entry.target.address.address.family() != kind.family || entry.target.is_udp != kind.is_udp;
    });
    if (entries.empty()) return;

    const auto has_port = [](const Request::Entry& entry) { return entry.target.address.port != 0; };
    const auto for_all_ports = std::ranges::partition(entries, has_port);
    Program by_address;
    if (!for_all_ports.empty()) by_address.push_back(statement(BPF_LD | BPF_MEM, address_hash));
    append(by_address, find_target(for_all_ports, {statement(BPF_RET | BPF_K, 0)}));

    auto body = read_headers(kind, request.salt);
    append(body, find_target({entries.begin(), for_all_ports.begin()}, by_address));
    append(body, pass_chosen(kind));

    const bool is_v4 = kind.family == Family::ipv4;
    append(program, {load_fact(SKF_AD_PKTTYPE), skip_unless(kind.is_sent ? PACKET_OUTGOING : PACKET_HOST, 5),
                     load_fact(SKF_AD_PROTOCOL), skip_unless(is_v4 ? ETH_P_IP : ETH_P_IPV6, 3),
                     statement(BPF_LD | BPF_B | BPF_ABS, is_v4 ? 9 : 6),
                     skip_unless(kind.is_udp ? IPPROTO_UDP : IPPROTO_TCP, 1), jump_over(1), jump_over(body.size())});
    append(program, body);
}

Program filter_for(const Request& request) {
    Program program;
    for (const auto family : {Family::ipv4, Family::ipv6}) {
        append_part(program, request, {.family = family, .is_udp = false, .is_sent = false});
        append_part(program, request, {.family = family, .is_udp = true, .is_sent = false});
        append_part(program, request, {.family = family, .is_udp = true, .is_sent = true});
    }
    program.push_back(statement(BPF_RET | BPF_K, 0));
    return program;
}

}  // namespace

Result<Fd> open_packet_socket(const Request& request) {
    // Without a protocol it gets no packet until it is bound.
    Fd socket(::socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket) return fail_errno(errno, "open a packet socket");

    auto filter = filter_for(request);
    const sock_fprog program{static_cast<unsigned short>(filter.size()), filter.data()};
    if (!set_option(socket.get(), SOL_SOCKET, SO_ATTACH_FILTER, program) ||
        !set_option(socket.get(), SOL_SOCKET, SO_LOCK_FILTER, 1))
        return fail_errno(errno, "attach the filter of a packet socket");

    // The kernel copies each sent packet for a socket that wants any.
    const auto is_udp = [](const Request::Entry& entry) { return entry.target.is_udp; };
    if (std::ranges::none_of(request.targets, is_udp)) set_option(socket.get(), SOL_PACKET, PACKET_IGNORE_OUTGOING, 1);

    constexpr int kBuffer = 4 << 20;  // bytes; a packet counts with its whole size
    set_option(socket.get(), SOL_SOCKET, SO_RCVBUFFORCE, kBuffer);

    sockaddr_ll everywhere{};
    everywhere.sll_family = AF_PACKET;
    everywhere.sll_protocol = htons(ETH_P_ALL);
    if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&everywhere), sizeof everywhere) != 0)
        return fail_errno(errno, "bind a packet socket");
    return socket;
}

}  // namespace lvs::flows
