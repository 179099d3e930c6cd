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

#include "lvsd/base/io/socket_options.hpp"

namespace lvs::flows {
namespace {

using Program = std::vector<sock_filter>;

// The cells of the filter's memory.
enum Cell : std::uint8_t { header_size, salted_port };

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

// Returns the last word of the address, plus the shifted port. Two targets with equal keys are both sampled.
std::uint32_t key_of(const Endpoint& target) {
    std::uint32_t word = 0;
    for (const auto byte : target.address.bytes().last(4))
        word = word << 8U | byte;
    return word + (std::uint32_t{target.port} << 16U);
}

// Fills the cells, and leaves the key of the packet in the accumulator.
Program read_headers(Kind kind, std::uint16_t salt) {
    const bool is_v4 = kind.family == Family::ipv4;
    const std::uint32_t source_word_at = is_v4 ? 12 : 20;
    const std::uint32_t destination_word_at = is_v4 ? 16 : 36;

    return {is_v4 ? statement(BPF_LDX | BPF_B | BPF_MSH) : statement(BPF_LDX | BPF_IMM, 40),
            statement(BPF_STX, header_size),

            // Linux gives its clients even ports first, so the lowest bit does not count.
            statement(BPF_LD | BPF_H | BPF_IND, kind.is_sent ? 2 : 0), statement(BPF_ALU | BPF_RSH | BPF_K, 1),
            statement(BPF_ALU | BPF_XOR | BPF_K, salt), statement(BPF_ST, salted_port),

            statement(BPF_LD | BPF_H | BPF_IND, kind.is_sent ? 0 : 2), statement(BPF_ALU | BPF_LSH | BPF_K, 16),
            statement(BPF_MISC | BPF_TAX),
            statement(BPF_LD | BPF_W | BPF_ABS, kind.is_sent ? source_word_at : destination_word_at),
            statement(BPF_ALU | BPF_ADD | BPF_X)};
}

// Passes the headers if the salted port has none of the bits in the index register.
Program pass_chosen(Kind kind) {
    constexpr std::uint32_t kUdpHeader = 8, kTcpHeaderAndMss = 24;
    return {statement(BPF_LD | BPF_MEM, salted_port),
            statement(BPF_ALU | BPF_AND | BPF_X),
            skip_unless(0, 3),
            statement(BPF_LD | BPF_MEM, header_size),
            statement(BPF_ALU | BPF_ADD | BPF_K, kind.is_udp ? kUdpHeader : kTcpHeaderAndMss),
            statement(BPF_RET | BPF_A),
            statement(BPF_RET | BPF_K, 0)};
}

// Appends the part for one kind of packet. Other packets jump over it.
void append_part(Program& program, const Request& request, Kind kind) {
    auto entries = request.targets;
    std::erase_if(entries, [kind](const Request::Entry& entry) {
        return entry.target.address.address.family() != kind.family || entry.target.is_udp != kind.is_udp;
    });
    if (entries.empty()) return;

    auto body = read_headers(kind, request.salt);
    auto entries_left = entries.size();
    for (const auto& [target, sparsity] : entries) {
        --entries_left;
        append(body, {skip_unless(key_of(target.address), 2), statement(BPF_LDX | BPF_IMM, (1U << sparsity) - 1),
                      jump_over(3 * entries_left + 1)});
    }
    body.push_back(statement(BPF_RET | BPF_K, 0));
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
