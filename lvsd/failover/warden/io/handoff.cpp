// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/warden/io/handoff.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>

#include <algorithm>
#include <utility>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/init.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/warden_link.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::warden {
namespace {

constexpr std::chrono::seconds kWardenTimeout{3};

bool has_message(const Fd& link) {
    pollfd waiter{.fd = link.get(), .events = POLLIN, .revents = 0};
    return TEMP_FAILURE_RETRY(::poll(&waiter, 1, milliseconds_of(kWardenTimeout))) > 0;
}

// Returns an empty handoff if the warden did not send all of it.
Descriptors fetch_handoff(const Fd& link) {
    Descriptors handoff;
    std::array<std::uint8_t, 1> message{kWantHandoff};
    if (send_message(link.get(), message) < 0) return {};
    while (has_message(link) && receive_message(link.get(), message, handoff) > 0)
        if (message[0] == kLastPiece && handoff.size() >= kFirstListener) return handoff;
    return {};
}

// The former warden's table stays as it is. If this lvsd ends while it starts, the next one needs those results.
Result<checkers::Results> copy_results(Fd file) {
    const auto former = checkers::Results::open(std::move(file));
    auto copy = checkers::Results::open();
    for (std::size_t i = 0; former && copy && i < former->records().size(); ++i)
        *copy->at(i) = former->records()[i];
    return copy;
}

// The warden needs no trackers, because it keeps the priorities as they are.
model::Config routers_of(const model::Config& config) {
    model::Config out;
    out.global.track_self_check = config.global.track_self_check;
    out.global.proxy_restart_lease = config.global.proxy_restart_lease;
    // lvsd-init is not the parent of the warden, so the default would mean `never` there.
    if (vrrp::addresses_expire(config.global, has_init())) out.global.expire_addresses = model::ExpireAddresses::always;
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

void send_handoff(const Descriptors& handoff, const std::function<void(std::uint8_t kind, std::vector<Fd> fds)>& send) {
    std::vector<Fd> piece;
    for (const auto& fd : handoff) {
        if (piece.size() == kMaxFdsPerMessage) send(kPiece, std::exchange(piece, {}));
        piece.push_back(copy_of(fd));
    }
    send(kLastPiece, std::move(piece));
}

// All copies of the control socket have one owner. The kernel reports none once that process has ended.
bool has_later_lvsd(const Descriptors& handoff, pid_t parent) {
    const pid_t owner = ::fcntl(handoff[kControlSocket].get(), F_GETOWN);
    return owner > 0 && owner != parent;
}

Result<void> HandoffStore::open(const std::string& private_socket) {
    private_socket_ = private_socket;
    auto call = call_warden(private_socket, kWardenTimeout);
    auto handoff = call ? fetch_handoff(call->link) : Descriptors{};
    if (!handoff.empty()) former_ = std::move(call->link);
    handoff.resize(std::max<std::size_t>(handoff.size(), kFirstListener));

    auto roles = vrrp::Roles::open(std::move(handoff[kRoles]));
    auto results = copy_results(std::move(handoff[kResults]));
    if (!roles || !results) return std::unexpected(roles ? results.error() : roles.error());
    roles_ = *std::move(roles);
    results_ = *std::move(results);

    control_socket_ = std::move(handoff[kControlSocket]);
    if (control_socket_) (void)::fcntl(control_socket_.get(), F_SETOWN, ::getpid());  // for has_later_lvsd()
    if (handoff[kRouters]) text_ = read_file(fmt::format("/proc/self/fd/{}", handoff[kRouters].get())).value_or("");
    std::move(handoff.begin() + kFirstListener, handoff.end(), std::back_inserter(listeners_));
    return {};
}

std::optional<std::string> HandoffStore::take_state() {
    const auto end = text_.find(kStateFollows);
    if (end == std::string::npos) return std::nullopt;
    return std::exchange(text_, text_.substr(0, end)).substr(end + kStateFollows.size());
}

// This lvsd may have other routers than the warden.
model::GrantRequest HandoffStore::grant_request() {
    if (!routers_) routers_ = config::parse(text_, "the routers of the warden", {}).config.value_or(model::Config{});
    return vrrp::saved_grant_request(*routers_, *roles_);
}

void HandoffStore::set_grants(const std::optional<model::Grants>& grants) const {
    if (!former_ || (!grants && !vrrp::needs_grants(*roles_))) return;
    const auto text = static_cast<char>(kGrants) + print_grants(grants);
    (void)::send(former_.get(), text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

bool HandoffStore::was_master(const model::VirtualRouter& router, Family family) const {
    const auto records = roles_->records();
    const auto found = std::ranges::find(records, vrrp::place_of(router, family), &vrrp::SavedRole::place);
    return found != records.end() && found->role.state == vrrp::State::master;
}

void HandoffStore::take_over() {
    send_to_warden(resumes() ? kYield : kEndLease);
}

// The warden answers by closing the link.
void HandoffStore::send_to_warden(std::uint8_t message) {
    if (const Fd link = std::move(former_); link && send_message(link.get(), {&message, 1}) > 0)
        (void)has_message(link);
}

Result<Descriptors> HandoffStore::make_handoff(const model::Config& config, const std::map<Endpoint, Fd>& listeners,
                                               std::string_view state) {
    if (!control_socket_) {
        auto control_socket = reserve_name(warden_name(private_socket_));
        if (!control_socket) return std::unexpected(Error{control_socket.error().code, "make the warden's socket"});
        control_socket_ = *std::move(control_socket);
    }

    auto text = file_with(config::print_brief(routers_of(config), {}).append(kStateFollows).append(state));
    if (!text) return std::unexpected(text.error());

    Descriptors handoff(kFirstListener);
    handoff[kControlSocket] = copy_of(control_socket_);
    handoff[kRoles] = copy_of(roles_->file());
    handoff[kResults] = copy_of(results_->file());
    handoff[kRouters] = *std::move(text);
    for (const auto& [address, socket] : listeners)
        handoff.push_back(copy_of(socket));
    return handoff;
}

}  // namespace lvs::warden
