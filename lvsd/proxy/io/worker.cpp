// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/worker.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/proxy/io/worker_sources.hpp"

namespace lvs::proxy {
namespace {

using std::chrono::seconds;

constexpr std::int64_t kDeadlinePollMs = 100;  // nothing wakes a worker when lvsd changes a deadline or a move

// `awaits_others`: the worker waits for a change that no event of epoll announces.
std::int64_t longest_wait_ms(const Balancer& balancer, bool awaits_others) {
    if (balancer.ready_count() != 0) return 0;
    if (awaits_others) return 1;
    if (balancer.has_moves()) return Balancer::kMoveInterval.count();
    return balancer.clients() != 0 ? kDeadlinePollMs : 1000;
}

}  // namespace

Proxy::Proxy(LogWriter& log) : log_(log) {}
Proxy::~Proxy() = default;

Result<void> Proxy::open(std::uint32_t max_files) {
    // Most clients are idle and need no server connection, so clients may use two thirds of the descriptors.
    max_clients_ = max_files > 400 ? (max_files - 300) / 3 * 2 : 50;
    epoll_ = Fd(epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return fail_errno(errno, "proxy: epoll_create1");
    epoll_event event{.events = EPOLLIN, .data = {.ptr = nullptr}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, kLinkFd, &event) != 0) return fail_errno(errno, "proxy: epoll_ctl");
    tls::read_system_authorities();
    link_.send_hello();
    return {};
}

Result<void> Proxy::watch(Source& source, std::uint32_t events) {
    epoll_event event{.events = events, .data = {.ptr = &source}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, source.fd.get(), &event) == 0) return {};
    return fail_errno(errno, "proxy: epoll_ctl");
}

void Proxy::unwatch(Source& source) {
    static_cast<void>(epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, source.fd.get(), nullptr));
}

Result<void> Proxy::run() {
    for (epoll_event event{}; !balancer_ && !is_draining_;)
        if (epoll_wait(epoll_.get(), &event, 1, -1) == 1) on_link();

    now_ = monotonic_now();
    next_second_ = now_ + seconds(1);
    while (balancer_ && (!is_draining_ || balancer_->clients() != 0)) {
        poll();
        released_.clear();
    }

    if (error_) return std::unexpected(*error_);
    return {};
}

void Proxy::poll() {
    auto& balancer = *balancer_;
    std::array<epoll_event, 1024> events;
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(next_second_ - now_).count();
    const bool awaits_others = balancer.has_queue() || !undialled_.empty() || !yielding_.empty() || !limited_.empty();
    const auto longest = longest_wait_ms(balancer, awaits_others);

    // SIGCONT interrupts the call. Data that arrived during the stop must be read before a timeout is judged.
    const auto count =
        static_cast<int>(TEMP_FAILURE_RETRY(epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()),
                                                       static_cast<int>(std::clamp<std::int64_t>(wait, 0, longest)))));

    const auto last_turn = std::exchange(now_, monotonic_now());
    if (!yielding_.empty()) share_.on_yielded(now_ - last_turn);
    balancer.set_time(now_);
    balancer.apply_deadlines();
    balancer.apply_blocks();
    if (!yielding_.empty()) resume_yielding();

    for (const auto& event : std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
        auto* source = static_cast<Source*>(event.data.ptr);
        if (source == nullptr) {
            on_link();
        } else if (source->kind == Source::Kind::socket) {
            static_cast<Socket*>(source)->on_events(event.events);
            balancer.wake(static_cast<Socket*>(source)->connection);
        } else if (source->fd) {  // not closed in this turn
            if (source->kind == Source::Kind::listener)
                accept(static_cast<Listener&>(*source));
            else
                handle_bind_requests();
        }
    }

    for (auto* server : std::exchange(undialled_, {}))
        balancer.wake(*server);
    // Each connection wakes a few others. The limit lets a fast transfer delay no new event.
    for (auto steps = 4 * balancer.ready_count() + 16; steps != 0 && balancer.ready_count() != 0; --steps)
        serve(*balancer.next_ready());

    if (!limited_.empty()) resume_limited();
    if (balancer.has_logins()) check_passwords();
    balancer.apply_moves();
    balancer.serve_queue();
    if (balancer.wants_files() && link_.send(wire::WantFiles{})) balancer.on_files_requested();

    if (now_ >= next_second_) balancer.on_second();
    log_records();
    if (now_ >= next_second_) on_second(now_);
    publish_load();
}

void Proxy::check_passwords() {
    if (const auto result = passwords_.take_result()) balancer_->on_password(*result);
    if (const auto* check = balancer_->next_password()) passwords_.start(*check);
}

void Proxy::on_second(Time now) {
    next_second_ = now + seconds(1);
    pipes_ -= std::exchange(spare_pipes_, {}).size();
    lacks_pipes_ = false;
    share_.on_second();
    if (is_draining_ && balancer_->clients() == balancer_->tcp_clients()) memory_->counts_all[row_] = 1;

    for (auto& pool : socket_pools_)
        pool.is_requested = false;  // ask again if lvsd could not create sockets
    for (auto* listener : std::exchange(paused_, {}))
        if (const auto watched = watch(*listener, kAccept); !watched) error_ = watched.error();

    server_tls_.expire(now);
    start_keepalives();
    find_unacknowledged();
    find_lost_addresses();

    report();
    report_shortage();
}

void Proxy::release(Source& source) {
    auto& owner = sources_[static_cast<std::size_t>(source.fd.get())];
    source.fd.reset();
    released_.push_back(std::move(owner));
}

}  // namespace lvs::proxy
