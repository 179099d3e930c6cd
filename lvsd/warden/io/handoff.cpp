// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/warden/io/handoff.hpp"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>

#include "lvsd/config/config.hpp"
#include "lvsd/runtime/fd_link.hpp"
#include "lvsd/runtime/runtime.hpp"
#include "lvsd/runtime/warden_link.hpp"

namespace lvs::warden {
namespace {

constexpr std::chrono::seconds kWardenPatience{3};

bool has_message(const Fd& link) {
    pollfd waiter{.fd = link.get(), .events = POLLIN, .revents = 0};
    return ::poll(&waiter, 1, milliseconds_of(kWardenPatience)) > 0;
}

// Returns an empty estate if the warden did not send all of it.
Estate fetch_estate(const Fd& link) {
    Estate estate;
    std::array<std::uint8_t, 1> message{kWantEstate};
    if (send_message(link.get(), message) < 0) return {};
    while (has_message(link) && receive_message(link.get(), message, estate) > 0)
        if (message[0] == kLastPiece && estate.size() >= kFirstListener) return estate;
    return {};
}

Result<Fd> open_door(const std::string& private_socket) {
    Fd door(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const auto name = warden_address(private_socket);
    if (door && ::bind(door.get(), name.get(), name.size) == 0 && ::listen(door.get(), SOMAXCONN) == 0) return door;
    return fail_errno(errno, "make the warden's socket");
}

// The warden needs no trackers, because it keeps the priorities as they are.
model::Config routers_of(const model::Config& config) {
    model::Config out;
    out.global.track_self_check = config.global.track_self_check;
    out.routers = config.routers;
    out.sync_groups = config.sync_groups;
    for (auto& router : out.routers)
        router.track.clear();
    return out;
}

Result<Fd> file_with(std::string_view text) {
    Fd file(::memfd_create("lvsd", MFD_CLOEXEC));
    if (file && ::write(file.get(), text.data(), text.size()) == std::ssize(text)) return file;
    return fail_errno(errno, "write the virtual routers to memory");
}

}  // namespace

void send_estate(const Estate& estate, const std::function<void(std::uint8_t kind, std::vector<Fd> fds)>& send) {
    std::vector<Fd> piece;
    for (const auto& fd : estate) {
        if (piece.size() == kMaxFdsPerMessage) send(kPiece, std::exchange(piece, {}));
        piece.push_back(copy_of(fd));
    }
    send(kLastPiece, std::move(piece));
}

Result<void> Handover::open(const std::string& private_socket) {
    private_socket_ = private_socket;
    auto call = call_warden(private_socket, kWardenPatience);
    auto estate = call ? fetch_estate(call->link) : Estate{};
    if (!estate.empty()) former_ = std::move(call->link);
    estate.resize(std::max<std::size_t>(estate.size(), kFirstListener));
    auto roles = vrrp::Roles::open(std::move(estate[kRoles]));
    auto results = checkers::Results::open(std::move(estate[kResults]));
    if (!roles || !results) return std::unexpected(roles ? results.error() : roles.error());
    roles_ = *std::move(roles);
    results_ = *std::move(results);
    door_ = std::move(estate[kDoor]);
    if (estate[kRouters]) {
        const auto text = read_file(fmt::format("/proc/self/fd/{}", estate[kRouters].get())).value_or("");
        hosts_ = parse_addresses(text);
        daemons_ = ipvs::parse_daemons(text);
    }
    std::move(estate.begin() + kFirstListener, estate.end(), std::back_inserter(listeners_));
    return {};
}

bool Handover::was_master(const model::VirtualRouter& router, Family family) const {
    const auto records = roles_->records();
    const auto found = std::ranges::find(records, vrrp::place_of(router, family), &vrrp::Remembered::place);
    return found != records.end() && found->role.state == vrrp::State::master;
}

// The warden answers by closing the link.
void Handover::tell_former(std::uint8_t message) {
    if (const Fd link = std::move(former_); link && send_message(link.get(), {&message, 1}) > 0)
        (void)has_message(link);
}

Result<Estate> Handover::estate(const model::Config& config, const std::map<Endpoint, Fd>& listeners,
                                const model::HostAddresses& hosts, const ipvs::SyncDaemons& daemons) {
    if (!door_) {
        auto door = open_door(private_socket_);
        if (!door) return std::unexpected(door.error());
        door_ = *std::move(door);
    }
    auto text =
        file_with(print_addresses(hosts) + ipvs::print_daemons(daemons) + config::print_brief(routers_of(config), {}));
    if (!text) return std::unexpected(text.error());
    Estate estate(kFirstListener);
    estate[kDoor] = copy_of(door_);
    estate[kRoles] = copy_of(roles_->file());
    estate[kResults] = copy_of(results_->file());
    estate[kRouters] = *std::move(text);
    for (const auto& [address, socket] : listeners)
        estate.push_back(copy_of(socket));
    return estate;
}

}  // namespace lvs::warden
