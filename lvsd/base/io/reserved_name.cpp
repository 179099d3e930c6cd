// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/reserved_name.hpp"

#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <netinet/tcp.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <sys/random.h>

#include <cerrno>
#include <vector>

#include "lvsd/base/io/netlink.hpp"

namespace lvs {
namespace {

// Returns the abstract name in a record of sock_diag, if the socket belongs to root or to our own user.
std::optional<std::string> trusted_name(nlmsghdr& record) {
    auto* name = nlmsg_find_attr(&record, sizeof(unix_diag_msg), UNIX_DIAG_NAME);
    auto* owner = nlmsg_find_attr(&record, sizeof(unix_diag_msg), UNIX_DIAG_UID);
    if (name == nullptr || owner == nullptr) return std::nullopt;

    const uid_t user = nla_get_u32(owner);
    if (user != 0 && user != ::geteuid()) return std::nullopt;

    const std::string_view path(static_cast<const char*>(nla_data(name)), static_cast<std::size_t>(nla_len(name)));
    if (!path.starts_with('\0')) return std::nullopt;
    return std::string(path.substr(1));
}

// Returns the full names of the sockets that hold `name`. Returns nothing if the kernel cannot list them.
std::optional<std::vector<std::string>> list_holders(const std::string& name) {
    netlink::Socket diag;
    if (!diag.open({.protocol = NETLINK_SOCK_DIAG, .timeout = std::chrono::milliseconds(500)})) return std::nullopt;

    unix_diag_req request{};
    request.sdiag_family = AF_UNIX;
    request.udiag_states = 1U << TCP_LISTEN;
    request.udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_UID;
    const auto message = netlink::bytes_of(netlink::make_message(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, request));

    std::vector<std::string> holders;
    const auto answer = diag.request(message, [&](nlmsghdr& record) {
        const auto found = trusted_name(record);
        if (found && (*found == name || found->starts_with(name + '/'))) holders.push_back(*found);
    });
    if (answer.error != 0) return std::nullopt;
    return holders;
}

Fd seqpacket_socket() {
    return Fd(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

Result<Fd> listen_on_name(const std::string& name) {
    auto socket = seqpacket_socket();
    const auto address = abstract_address(name);
    if (!socket || ::bind(socket.get(), address.get(), address.size) != 0 || ::listen(socket.get(), SOMAXCONN) != 0)
        return fail_errno(errno, "listen on @" + name);
    return socket;
}

std::string with_random_suffix(const std::string& name) {
    std::uint64_t number = 0;
    LVS_ASSERT(TEMP_FAILURE_RETRY(::getrandom(&number, sizeof number, 0)) == sizeof number);
    return name + '/' + std::to_string(number);
}

}  // namespace

Result<Fd> reserve_name(const std::string& name) {
    auto own_name = name;
    auto socket = listen_on_name(own_name);
    if (!socket) {
        const auto holders = list_holders(name);
        if (!holders || !holders->empty()) return socket;

        own_name = with_random_suffix(name);
        socket = listen_on_name(own_name);
    }

    // Each caller listens before it reads the list.
    // So the later one of two sees the earlier one, whatever their suffixes.
    for (const auto& holder : list_holders(name).value_or(std::vector<std::string>{}))
        if (holder != own_name) return fail(std::errc::address_in_use, "listen on @" + name);
    return socket;
}

std::optional<SocketAddress> find_holder(const std::string& name) {
    if (const auto holders = list_holders(name)) {
        if (holders->empty()) return std::nullopt;
        return abstract_address(holders->front());
    }

    const auto probe = seqpacket_socket();
    const auto address = abstract_address(name);
    if (::connect(probe.get(), address.get(), address.size) != 0 || !is_own_or_root(probe.get())) return std::nullopt;
    return address;
}

}  // namespace lvs
