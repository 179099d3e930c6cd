// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/warden/io/interim_vrrp.hpp"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/config/config.hpp"
#include "vrrp/describe.hpp"

namespace lvs::warden {
namespace {

// A dying lvsd closes its descriptors one by one, so it can hold the name of the VRRP service a moment longer.
constexpr int kTriesToStart = 1000;

}  // namespace

// The routers are read now, so that no time is lost when lvsd ends.
void InterimVrrp::take(std::uint8_t kind, std::vector<Fd> fds) {
    std::ranges::move(fds, std::back_inserter(pieces_));
    if (kind != kLastPiece) return;

    handoff_ = std::exchange(pieces_, {});
    if (handoff_.size() < kFirstListener) {
        handoff_.clear();
        return;
    }

    const auto text = read_file(fmt::format("/proc/self/fd/{}", handoff_[kRouters].get())).value_or("?");
    auto loaded =
        config::parse(std::string_view(text).substr(0, text.find(kStateFollows)), "the virtual routers of lvsd", {});
    for (const auto& error : loaded.diagnostics)
        log(Level::error, ev::vrrp_problem, "the warden cannot read " + config::to_string(error));
    config_ = std::move(loaded.config).value_or(model::Config{});
}

void InterimVrrp::begin(Duration lease, pid_t parent) {
    if (!is_active()) return;

    const bool gives_way = handoff_.size() > kFirstListener && config_.global.track_self_check;
    lease_.emplace(monotonic_now(), lease,
                   gives_way ? std::optional(config_.global.proxy_restart_lease) : std::nullopt);

    const auto started = start_routers(lease, parent);
    // lvsd has died while two wardens had the handoff. The other one runs the routers, and waits for the next lvsd.
    if (!started && started.error().code == std::errc::address_in_use) {
        handoff_.clear();
        return;
    }
    if (!started)
        log(Level::error, ev::vrrp_problem, "the warden cannot run the virtual routers: " + to_string(started.error()));
    log(Level::notice, ev::stop, sentence());
}

Result<void> InterimVrrp::start_routers(Duration lease, pid_t parent) {
    auto roles = vrrp::Roles::open(copy_of(handoff_[kRoles]));
    if (!roles) return std::unexpected(roles.error());
    roles_ = *std::move(roles);
    if (config_.routers.empty()) return {};

    heartbeat_.detect(lease);
    vrrp_.emplace(vrrp::VrrpServiceOptions{.roles = &*roles_, .heartbeat = &heartbeat_, .is_interim = true});

    // The warden cannot renew a grant. So it only continues those that lvsd had, until the next one sends more.
    std::optional<model::Grants> grants;
    if (vrrp::needs_grants(*roles_)) grants = model::Grants{vrrp::saved_grant_request(config_, *roles_).granted};

    // If a later lvsd has the handoff from another warden, that warden yields to it, and not to this one.
    for (int tries = 0; tries < kTriesToStart && !has_later_lvsd(handoff_, parent); ++tries) {
        const auto started = vrrp_->start();
        if (started && grants) vrrp_->set_grants(grants);
        if (started || started.error().code != std::errc::address_in_use)
            return started ? vrrp_->apply(config_) : started;
        ::poll(nullptr, 0, 1);
    }
    return fail(std::errc::address_in_use, "another process runs the virtual routers");
}

bool InterimVrrp::is_master() const {
    return roles_ && std::ranges::any_of(roles_->records(), [](const vrrp::SavedRole& router) {
               return router.role.state == vrrp::State::master;
           });
}

std::string InterimVrrp::sentence() const {
    if (lease_->has_successor()) return "lvsd is starting again; its takeover from the warden is pending";
    const auto left = in_words(std::max(Duration{}, lease_->end() - monotonic_now()));
    if (is_master() && vrrp::needs_grants(*roles_))
        return "lvsd has ended; unless it starts again at once, its lease ends and the other director takes over";
    if (!is_master()) return fmt::format("lvsd has ended; its warden waits {} for the next one", left);
    return fmt::format(
        "lvsd has ended, and a takeover is pending: its warden keeps this director master; unless lvsd starts again, "
        "the other director takes over in {}",
        left);
}

void InterimVrrp::serve(Duration max) {
    std::vector<pollfd> waiters;
    for (const auto& caller : callers_)
        waiters.push_back({.fd = caller.get(), .events = POLLIN, .revents = 0});
    if (is_active()) waiters.push_back({.fd = handoff_[kControlSocket].get(), .events = POLLIN, .revents = 0});
    if (is_active()) max = std::clamp(lease_->end() - monotonic_now(), Duration{}, max);
    ::poll(waiters.data(), waiters.size(), milliseconds_of(max));
    if (!is_active()) return;

    accept();
    std::erase_if(callers_, [this](const Fd& caller) { return !listen_to(caller); });
    if (lease_->take_lowering(monotonic_now())) lower_priorities();
    log_events();
    if (monotonic_now() < lease_->end()) return;

    if (is_master() && !lease_->is_released())
        log(Level::warning, ev::stop, "lvsd has not started again, so the warden gives up the virtual addresses");
    vrrp_.reset();
    handoff_.clear();
    callers_.clear();  // last: a new lvsd waits for this
}

void InterimVrrp::lower_priorities() {
    if (vrrp_) vrrp_->lower_priorities();
    log(Level::error, ev::self_check,
        "lvsd has not started again, and nobody serves the services with routes; another director takes over if it "
        "can");
}

void InterimVrrp::accept() {
    Fd caller(::accept4(handoff_[kControlSocket].get(), nullptr, nullptr, SOCK_CLOEXEC));
    if (!caller) return;
    const auto text = sentence();
    (void)::send(caller.get(), text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (is_own_or_root(caller.get())) callers_.push_back(std::move(caller));
}

bool InterimVrrp::listen_to(const Fd& caller) {
    std::string text(kMaxGrantsText, '\0');
    const auto size = ::recv(caller.get(), text.data(), text.size(), MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN) return true;

    const auto message = static_cast<std::uint8_t>(text.front());
    if (message == kGrants && vrrp_)
        vrrp_->set_grants(parse_grants(text.substr(1, static_cast<std::size_t>(size) - 1)));
    if (size <= 0 && successor_ == caller.get()) lease_->on_successor_lost();
    if (message == kWantHandoff) {
        successor_ = caller.get();
        lease_->on_successor(monotonic_now());
        send_handoff(handoff_, [&caller](std::uint8_t kind, const std::vector<Fd>& fds) {
            (void)send_message(caller.get(), {&kind, 1}, fds);
        });
    }
    if (message == kStartFailed) lease_->on_start_failed(monotonic_now());
    if (message == kYield && vrrp_) vrrp_->detach();
    if (message == kYield || message == kEndLease) lease_->release();
    return size > 0;
}

void InterimVrrp::log_events() {
    if (!vrrp_) return;
    for (const auto& event : vrrp_->drain()) {
        const bool is_state = event.kind == vrrp::Event::Kind::state;
        if (is_state && event.reason == vrrp::Reason::resumed) continue;

        const auto what = is_state
                              ? fmt::format("is {}: {}", to_string(event.to), vrrp::explain(event.reason, event.other))
                              : describe(event, nullptr);
        log(Level::warning, is_state ? ev::vrrp_state : ev::vrrp_problem,
            fmt::format("while lvsd is away, virtual router {} {}", event.router, what));
    }
}

}  // namespace lvs::warden
