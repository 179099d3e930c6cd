// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/app/warden.hpp"

#include <fmt/core.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <csignal>

#include "lvsd/app/app.hpp"
#include "lvsd/app/event_of.hpp"
#include "lvsd/app/host_names.hpp"
#include "lvsd/app/signal_routes.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/runtime/fd_link.hpp"
#include "lvsd/runtime/runtime.hpp"
#include "lvsd/runtime/socket_address.hpp"

namespace lvs::app {
namespace {

constexpr int kLinkToLvsd = 3;                               // see Supervisor
constexpr Duration kShortestHang = std::chrono::seconds(5);  // a busy lvsd must not count as hanging
constexpr Duration kSuccessorLook = std::chrono::milliseconds(50);
constexpr std::uint8_t kAlive = 'a', kLapsed = 'l';  // the messages

// If lvsd hangs, the warden only withdraws routes. Without a routing table, keep-alives can be rare.
Duration longest_silence(const Charge& charge) {
    return charge.table != 0 ? kShortestHang : Duration(std::chrono::hours(1));
}

SocketAddress claim_name(const Charge& charge) {
    return abstract_address(fmt::format("lvsd-warden-{}", charge.table));
}

Fd claim_socket() {
    return Fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

// ---- the warden's process ---------------------------------------------------------------------------------

// `parent` may still listen for a moment while it dies.
bool has_successor(const Charge& charge, pid_t parent) {
    const auto name = claim_name(charge);
    const auto socket = claim_socket();
    ucred listener{};
    socklen_t size = sizeof listener;
    return ::connect(socket.get(), name.get(), name.size) == 0 &&
           ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &listener, &size) == 0 && listener.uid == ::geteuid() &&
           listener.pid != parent;
}

bool withdraw(const Charge& charge, const std::string& why) {
    if (charge.table == 0) return true;
    const auto done = keep_signal_routes(charge.table, {});
    if (done)
        log(Level::warning, ev::announcement, why + ": all addresses are withdrawn");
    else
        log(Level::error, ev::announce_failed, why + ": " + to_string(done.error()));
    return done.has_value();
}

// The routers then prefer the other directors, and use this one only if there is none.
void put_others_first(const Charge& charge) {
    const auto routes = read_signal_routes(charge.table);
    std::set<SignalRoute> wanted;
    for (const auto& route : routes.value_or(std::set<SignalRoute>{}))
        wanted.insert({route.address, kOthersFirstMetric});
    const auto done = routes ? keep_signal_routes(charge.table, wanted) : std::unexpected(routes.error());
    if (!done) log(Level::error, ev::announce_failed, to_string(done.error()));
}

// The lease has ended, and lvsd is gone. Everything in the charge is removed here.
bool clear(const Charge& charge) {
    return withdraw(charge, fmt::format("lvsd has ended and did not start again within {}", to_string(charge.lease)));
}

void answer(std::uint8_t message) {
    (void)::send(kLinkToLvsd, &message, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// Returns when lvsd has closed the link.
void watch_lvsd(const Charge& charge, StandIn& stand_in) {
    const auto patience = std::max(charge.lease, longest_silence(charge));
    bool has_lapsed = false;
    answer(kAlive);
    for (;;) {
        pollfd link{.fd = kLinkToLvsd, .events = POLLIN, .revents = 0};
        const int ready = ::poll(&link, 1, has_lapsed ? -1 : milliseconds_of(patience));
        if (ready == 0) {
            has_lapsed = true;
            (void)withdraw(charge, fmt::format("lvsd has been silent for {}", to_string(patience)));
        }
        if (ready <= 0) continue;
        std::uint8_t message = 0;
        std::vector<Fd> fds;
        if (receive_message(kLinkToLvsd, {&message, 1}, fds) <= 0) return;
        if (message != kAlive) stand_in.take(message, std::move(fds));
        answer(std::exchange(has_lapsed, false) ? kLapsed : kAlive);
    }
}

// With real-time priority the warden notices the end of lvsd in time on a busy machine. 0 is the ordinary priority.
void set_priority(int priority) {
    const sched_param parameters{.sched_priority = priority};
    (void)::sched_setscheduler(0, priority == 0 ? SCHED_OTHER : SCHED_FIFO, &parameters);
}

void detach() {
    ::prctl(PR_SET_NAME, "lvsd-warden");
    (void)std::signal(SIGHUP, SIG_IGN);
    // The reader of a pipe would wait for this process, too.
    if (struct stat errors{}; ::fstat(STDERR_FILENO, &errors) == 0 && S_ISFIFO(errors.st_mode))
        ::dup2(STDOUT_FILENO, STDERR_FILENO);  // stdout is /dev/null
}

}  // namespace

int run_warden(const std::vector<std::string>& words) {
    const auto lease = words.size() == 5 && words[2] == "--warden" ? parse_number(words[3]) : std::nullopt;
    const auto table = lease ? parse_number(words[4]) : std::nullopt;
    const auto parent = table ? parse_number(words[1]) : std::nullopt;
    if (!parent) {
        fmt::print(stderr, "lvsd: only lvsd itself uses --parent, to start its warden\n");
        return 2;
    }
    const Charge charge{std::chrono::milliseconds(*lease), static_cast<std::uint32_t>(*table)};
    detach();
    StandIn stand_in;
    set_priority(1);
    watch_lvsd(charge, stand_in);
    const auto end = monotonic_now() + charge.lease;
    stand_in.begin(charge.lease);
    set_priority(0);
    bool is_done = true, are_others_first = false;
    for (bool has_routes = charge.table != 0; has_routes || stand_in.is_active();) {
        has_routes = has_routes && !has_successor(charge, static_cast<pid_t>(*parent));
        if (monotonic_now() >= end && std::exchange(has_routes, false)) is_done = clear(charge);
        if (has_routes && stand_in.has_given_way() && !std::exchange(are_others_first, true)) put_others_first(charge);
        stand_in.serve(kSuccessorLook);
    }
    return is_done ? 0 : 1;
}

// ---- lvsd's end of it -------------------------------------------------------------------------------------

std::optional<Charge> charge_of(const model::Config& config) {
    const bool has_proxy = std::ranges::any_of(config.services, &model::VirtualService::is_proxied);
    const bool has_findings = has_checks(config) || !host_names_in(config).empty();  // the next lvsd needs them
    if (config.routers.empty() && !config.announcing.table && !has_proxy && !has_findings) return std::nullopt;
    return Charge{.lease = config.global.restart_lease, .table = config.announcing.table.value_or(0)};
}

Warden::Warden(asio::io_context& loop, Callbacks callbacks)
    : loop_(loop), callbacks_(std::move(callbacks)), timer_(loop) {}

void Warden::keep(const std::optional<Charge>& charge) {
    if (std::exchange(charge_, charge) == charge) return;
    timer_.cancel();
    claim_.reset();
    process_.reset();
    if (!charge_) return;
    start();
    claim();  // after start(), because the previous warden stops guarding the routes when it sees the claim
    renew();
}

void Warden::start() {
    const auto on_message = [this](std::span<const std::uint8_t> message) {
        if (message.front() == kLapsed) callbacks_.on_lapse();
        return Result<void>{};
    };
    const auto on_lost = [this](const std::string& reason) {
        callbacks_.tell(daemon_event(ev::worker_lost, Level::warning, reason + ", starting another one"));
    };
    const auto on_ready = [this] {
        pass_estate();
        callbacks_.on_ready();
    };
    process_.emplace(loop_,
                     Supervisor::Program{.path = "/proc/self/exe",  // this version, also after an upgrade
                                         .arguments = {"--warden", std::to_string(milliseconds_of(charge_->lease)),
                                                       std::to_string(charge_->table)},
                                         .name = "warden",
                                         .silence = longest_silence(*charge_)},
                     Supervisor::Callbacks{
                         .on_hello = on_message, .on_ready = on_ready, .on_message = on_message, .on_lost = on_lost});
    process_->start();
}

void Warden::give(Estate estate) {
    estate_ = std::move(estate);
    if (process_) pass_estate();
}

void Warden::pass_estate() {
    send_estate(estate_, [this](std::uint8_t kind, std::vector<Fd> fds) { process_->send({kind}, std::move(fds)); });
}

void Warden::claim() {
    if (charge_->table == 0) return;
    const auto name = claim_name(*charge_);
    claim_ = claim_socket();
    if (::bind(claim_.get(), name.get(), name.size) == 0 && ::listen(claim_.get(), SOMAXCONN) == 0) return;
    const Error error{{errno, std::generic_category()},
                      fmt::format("take over routing table {} from the last lvsd", charge_->table)};
    callbacks_.tell(daemon_event(ev::announce_failed, Level::error, to_string(error) + "; does another lvsd run?"));
}

void Warden::renew() {
    process_->send({kAlive});
    timer_.expires_after(longest_silence(*charge_) / 5);
    timer_.async_wait([this](error_code error) {
        if (!error && process_) renew();
    });
}

void Warden::hand_over() {
    claim_.reset();
    if (process_) process_->let_go();
    dismiss();
}

}  // namespace lvs::app
