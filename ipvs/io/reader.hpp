// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads netlink attributes and service keys. Private to the codec.
#pragma once

#include <arpa/inet.h>
#include <linux/genetlink.h>
#include <linux/ip_vs.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "ipvs/io/codec.hpp"
#include "ipvs/kmod/uapi/lvsd_ipvs.h"

namespace lvs::ipvs::codec {

// The attributes of one nesting level, by type. Getters return nothing if an attribute has the wrong length.
template <int Max>
class Attributes {
public:
    explicit Attributes(std::span<const std::uint8_t> bytes) {
        const auto* head = reinterpret_cast<const nlattr*>(bytes.data());
        parse(head, static_cast<int>(bytes.size()));
    }

    // Reads the attributes inside `nest`. A null `nest` has none.
    explicit Attributes(const nlattr* nest) {
        if (nest != nullptr) parse(static_cast<const nlattr*>(nla_data(nest)), nla_len(nest));
    }

    // Returns the attribute, or null if it is missing. Throws std::out_of_range for a type above Max.
    [[nodiscard]] const nlattr* get(int type) const { return table_.at(static_cast<std::size_t>(type)); }

    // Returns the value without changing its byte order. Absent: the attribute is missing, or has another size than T.
    template <class T>
    [[nodiscard]] std::optional<T> number(int type) const {
        const auto* found = get(type);
        T value{};
        if (found == nullptr || nla_len(found) != int{sizeof value}) return std::nullopt;
        std::memcpy(&value, nla_data(found), sizeof value);
        return value;
    }

    // Returns the text up to its first NUL. It is empty if the attribute is missing.
    [[nodiscard]] std::string text(int type) const {
        const auto* found = get(type);
        if (found == nullptr) return {};
        const auto* data = static_cast<const char*>(nla_data(found));
        return {data, strnlen(data, static_cast<std::size_t>(nla_len(found)))};
    }

    // The kernel sends 16 bytes for either family; 4 are accepted for IPv4. Absent: the attribute is missing or too
    // short.
    [[nodiscard]] std::optional<IpAddress> address(int type, Family family) const {
        const auto* found = get(type);
        const std::size_t size = family == Family::ipv4 ? 4 : 16;
        if (found == nullptr || static_cast<std::size_t>(nla_len(found)) < size) return std::nullopt;
        return IpAddress::from_bytes({static_cast<const std::uint8_t*>(nla_data(found)), size});
    }

private:
    void parse(const nlattr* head, int length) {
        std::array<nlattr*, Max + 1> found{};
        if (length > 0) (void)nla_parse(found.data(), Max, const_cast<nlattr*>(head), length, nullptr);
        std::copy(found.begin(), found.end(), table_.begin());
    }
    std::array<const nlattr*, Max + 1> table_{};
};

using ServiceNest = Attributes<LVSD_IPVS_SVC_ATTR_END - 1>;

// Converts AF_INET or AF_INET6. Returns nothing for any other number, and for none.
inline std::optional<Family> family_from(std::optional<std::uint16_t> number) {
    if (number == AF_INET) return Family::ipv4;
    if (number == AF_INET6) return Family::ipv6;
    return std::nullopt;
}

// Returns the firewall mark of the service if it has one, and otherwise its address. Absent: it has neither.
inline std::optional<ServiceKey> parse_key(const ServiceNest& nest, Family family) {
    if (const auto mark = nest.number<std::uint32_t>(IPVS_SVC_ATTR_FWMARK)) return FwmarkKey{family, *mark};
    const auto protocol = nest.number<std::uint16_t>(IPVS_SVC_ATTR_PROTOCOL);
    const auto address = nest.address(IPVS_SVC_ATTR_ADDR, family);
    const auto port = nest.number<std::uint16_t>(IPVS_SVC_ATTR_PORT);
    if (!protocol || *protocol > 255 || !address || !port) return std::nullopt;
    return AddressKey{static_cast<Protocol>(*protocol), {*address, ntohs(*port)}};
}

}  // namespace lvs::ipvs::codec
