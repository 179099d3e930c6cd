// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads lines of /proc/net/ip_vs and /proc/net/ip_vs_conn, which both IPVS modules write. Pure.
#pragma once

#include <charconv>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::ipvs::proc {

// "TCP 0A4D00C9 D2F0 0A4D0064 0050 0A4E000B 0050 ESTABLISHED 896". A persistence template has a row of its own, with
// client port 0 and the client's network as address.
struct ConnectionRow {
    std::string protocol;  // "TCP"; "IP": any
    Endpoint client, service, server;
    std::string state;
    std::uint32_t left = 0;  // seconds until it expires
    bool has_call = false;   // persistence by a SIP call, not by the client
    friend bool operator==(const ConnectionRow&, const ConnectionRow&) = default;
};

// Parses a line of /proc/net/ip_vs_conn. Returns nothing for the heading, and for a malformed line.
[[nodiscard]] std::optional<ConnectionRow> parse_connection(std::string_view line);

// The client's side of such a row. It is cheap, because a table can have millions.
struct ClientRow {
    std::string_view protocol;
    IpAddress client;
    std::string_view service;  // for service_of()
    bool is_established = false;
};

// Parses the same line; the result points into it. Returns nothing for a malformed line, for a template, and for a
// connection that late binding has not given to a server.
[[nodiscard]] std::optional<ClientRow> parse_client(std::string_view line);

// Parses the virtual address and port of a row from parse_client(). Returns nothing if they are malformed.
[[nodiscard]] std::optional<Endpoint> service_of(const ClientRow& row);

// Splits a line at its spaces. No field is empty.
[[nodiscard]] std::vector<std::string_view> fields_of(std::string_view line);

// Parses a hexadecimal address and port, such as "0A4D0064:0050". An IPv6 address is in brackets. Returns nothing for a
// malformed text.
[[nodiscard]] std::optional<Endpoint> endpoint_of(std::string_view text);

// Parses a hexadecimal number. Returns nothing if the text has anything else, or if the number does not fit.
template <class T>
std::optional<T> from_hex(std::string_view text) {
    T value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
    return error == std::errc{} && end == text.data() + text.size() ? std::optional(value) : std::nullopt;
}

}  // namespace lvs::ipvs::proc
