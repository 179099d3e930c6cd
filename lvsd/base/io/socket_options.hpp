// SPDX-License-Identifier: GPL-2.0-or-later
//
// Options of a socket, and the control messages of one datagram: cmsg(3).
#pragma once

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <cstring>

namespace lvs {

// Calls setsockopt(2). Returns false after an error, and errno then has the reason.
template <class T>
bool set_option(int fd, int level, int name, const T& value) {
    static_assert(sizeof(T) >= sizeof(int), "most options refuse a number that is smaller than an int");
    return ::setsockopt(fd, level, name, &value, sizeof value) == 0;
}

// Room for the packet information and the hop limit.
union ControlBuffer {
    std::array<std::uint8_t, 128> bytes;
    cmsghdr align;
};

// Gives `message` exactly one control message. It is stored in `control`, which must outlive the use of `message`.
template <class T>
void put_control(msghdr& message, ControlBuffer& control, int level, int type, const T& value) {
    message.msg_control = control.bytes.data();
    message.msg_controllen = CMSG_SPACE(sizeof value);
    auto* header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = level;
    header->cmsg_type = type;
    header->cmsg_len = CMSG_LEN(sizeof value);
    std::memcpy(CMSG_DATA(header), &value, sizeof value);
}

// Returns the data of a received control message. The caller has checked its level and type.
template <class T>
[[nodiscard]] T control_value(const cmsghdr* header) {
    T out{};
    std::memcpy(&out, CMSG_DATA(header), sizeof out);
    return out;
}

}  // namespace lvs
