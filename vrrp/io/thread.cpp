// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/thread.hpp"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <span>

#include "vrrp/io/clock.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr std::size_t kReceiveBound = 1024;     // packets of one socket in one turn
constexpr std::uint32_t kAnnounceBudget = 256;  // frames of one router in one turn
constexpr std::uint32_t kAnnounceSlice = 64;    // tokens worth waking up for
constexpr Duration kLate = std::chrono::milliseconds(5);
constexpr Duration kReread = std::chrono::milliseconds(100);

// glibc 2.34 of RHEL 9 has no function for this call.
int wait_for_events(const Fd& epoll, std::span<epoll_event> events, const timespec* limit) {
    return static_cast<int>(::syscall(SYS_epoll_pwait2, epoll.get(), events.data(), events.size(), limit, nullptr, 0));
}

// Locks pages when they are first touched, so the resident size does not grow. Later mappings are not locked.
bool lock_memory() {
    return ::mlockall(MCL_CURRENT | MCL_ONFAULT) == 0;
}

}  // namespace

VrrpThread::VrrpThread(VrrpServiceOptions options, Shared& shared) : options_(options), shared_(shared) {}

Result<void> VrrpThread::open() {
    epoll_ = Fd(::epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return fail_errno(errno, "vrrp: epoll");

    // Without this call, the thread would spin at real-time priority and never read an advert.
    epoll_event none{};
    if (const timespec now{}; wait_for_events(epoll_, {&none, 1}, &now) < 0)
        return fail_errno(errno, "vrrp: epoll_pwait2, which needs Linux 5.11 and no seccomp filter against it");

    if (auto done = links_.open(); !done) return done;
    dumps_ = links_.dumps();
    if (auto done = frames_.open(); !done) return done;
    if (auto done = clear_leftovers(); !done) return done;
    if (auto done = routes_.open(addresses_.port()); !done) return done;
    if (auto done = addresses_.start(options_.realtime ? options_.realtime_priority - 1 : 0); !done) return done;

    const bool watching = watch(shared_.commands_ready.fd(), &shared_) && watch(links_.fd(), &links_) &&
                          watch(addresses_.result_fd(), &addresses_) && watch(routes_.fd(), &routes_);
    if (!watching) return fail_errno(errno, "vrrp: epoll");
    return {};
}

Result<void> VrrpThread::clear_leftovers() {
    if (auto done = addresses_.open(); !done) return done;

    std::vector<MarkedDevice> devices;
    for (const auto& [index, device] : links_.devices())
        devices.push_back(device);
    std::set<std::pair<int, Prefix>> leftovers;
    for (const auto& [index, prefix] : links_.leftovers())
        leftovers.emplace(index, prefix);
    addresses_.find(std::move(leftovers), std::move(devices));

    if (options_.roles != nullptr) former_.assign(options_.roles->records().begin(), options_.roles->records().end());
    if (!former_.empty()) return {};  // see end_resuming()
    addresses_.sweep();
    return clear_routes();
}

bool VrrpThread::watch(int fd, void* who) {
    epoll_event event{.events = EPOLLIN, .data = {.ptr = who}};
    return ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) == 0;
}

// ---- the loop ---------------------------------------------------------------------------------------------

void VrrpThread::run() {
    become_realtime();
    for (wait(); !quit_; wait()) {
        if (reread_ && *reread_ <= read_clock()) on_links();
        run_timers();
        run_trackers();
        announce();
        repeat_announcement();
        if (renewal_ && *renewal_ <= read_clock()) renew_addresses();
    }
    addresses_.stop();
    on_results();
}

void VrrpThread::become_realtime() {
    ::prctl(PR_SET_TIMERSLACK, 1UL, 0UL, 0UL, 0UL);
    const auto report = [this](Problem problem, int error) {
        emit({.kind = Event::Kind::problem, .time = boottime_now(), .problem = problem, .error = error});
    };

    if (options_.realtime) {
        const sched_param parameters{.sched_priority = options_.realtime_priority};
        const int error = ::pthread_setschedparam(::pthread_self(), SCHED_FIFO | SCHED_RESET_ON_FORK, &parameters);
        realtime_ = error == 0;
        if (error != 0) report(Problem::realtime, error);
    }

    if (options_.lock_memory) {
        memory_locked_ = lock_memory();
        if (!memory_locked_) report(Problem::memory_lock, errno);
    }
}

// Call it between two steps, never within one. A step can call a machine several times (when a sync group changes
// state), and time must not run backwards for any machine.
Time VrrpThread::read_clock() {
    now_ = boottime_now();
    // No master has overslept unless a timer is two intervals late.
    if (const auto first = timers_.next(); first && now_ - *first > 2 * kMinInterval)
        for (auto& [key, instance] : instances_)
            instance->after_stall(now_);
    return now_;
}

// Sleeps until an event arrives or the next timer is due, and handles the events.
void VrrpThread::wait() {
    auto until = next_announcement();
    for (const auto due : {timers_.next(), next_tracker(), reread_, renewal_})
        if (due) until = until ? std::min(*until, *due) : *due;

    timespec timeout{};
    const timespec* limit = nullptr;
    if (until) {
        const auto left = std::max(Duration(0), *until - boottime_now()).count();
        timeout = {.tv_sec = left / 1'000'000'000, .tv_nsec = left % 1'000'000'000};
        limit = &timeout;
    }

    std::array<epoll_event, 64> events;
    const int count = wait_for_events(epoll_, events, limit);
    ++wakeups_;
    for (int i = 0; i < count && !quit_; ++i) {
        read_clock();
        dispatch(events[static_cast<std::size_t>(i)].data.ptr);
    }
}

void VrrpThread::dispatch(void* who) {
    if (who == &shared_) {
        take_commands();
    } else if (who == &links_) {
        on_links();
    } else if (who == &routes_) {
        on_routes();
    } else if (who == &addresses_) {
        on_results();
    } else {
        // An earlier event of the same turn may have closed the port.
        const auto known = std::ranges::find_if(ports_, [&](const auto& port) { return port.second.get() == who; });
        if (known != ports_.end()) receive(*known->second);
    }
}

void VrrpThread::run_timers() {
    const Time now = read_clock();
    const auto first = timers_.next();
    if (!first || *first > now) return;

    const Duration late = now - *first;
    lateness_.add(late);
    if (late > kLate) receive_all();  // read all waiting adverts before a timer decides

    // The number of rounds is limited, so that timers cannot starve commands and packets.
    for (auto left = 2 * instances_.size(); left > 0; --left) {
        const auto due = timers_.pop(now);
        if (!due) break;
        auto& instance = *timer_owners_[*due];
        instance.advance(now);
        after(instance);
    }
}

void VrrpThread::after(Instance& instance) {
    if (const auto deadline = instance.deadline())
        timers_.set(instance.timer, *deadline);
    else
        timers_.clear(instance.timer);
    instance.save_role();

    auto& queue = instance.is_repeating() ? repeating_ : announcing_;
    if (instance.announcing() && std::ranges::find(queue, &instance) == queue.end()) queue.push_back(&instance);

    if (instance.router().group.empty() || moving_) return;
    const auto group = groups_.find(instance.router().group);
    if (group == groups_.end()) return;
    moving_ = true;  // the members' own changes are part of this move
    move_group(group->second);
    moving_ = false;
}

// Sends one batch of announcements for each router that has some pending. Adverts go out between the batches.
void VrrpThread::announce() {
    if (announcing_.empty()) return;
    const Time now = read_clock();
    std::erase_if(announcing_, [&](Instance* instance) {
        return instance->is_repeating() || !instance->announce(pacer(instance->index()), now, kAnnounceBudget);
    });
}

// Sends one repeated announcement, unless a first one is waiting. The routers take turns.
void VrrpThread::repeat_announcement() {
    if (repeating_.empty() || !announcing_.empty()) return;
    const Time now = read_clock();
    if (repeat_pacer_.take(now, 1) == 0) return;

    auto* instance = repeating_.front();
    instance->announce(pacer(instance->index()), now, 1);
    std::ranges::rotate(repeating_, repeating_.begin() + 1);
    std::erase_if(repeating_, [](const Instance* each) { return !each->announcing(); });
}

Pacer& VrrpThread::pacer(int index) {
    return pacers_.try_emplace(index, options_.garp_rate, options_.garp_burst).first->second;
}

void VrrpThread::set_garp_rate(std::uint32_t per_second, std::uint32_t burst) {
    if (per_second == options_.garp_rate && burst == options_.garp_burst) return;
    options_.garp_rate = per_second;
    options_.garp_burst = burst;
    pacers_.clear();
}

std::optional<Time> VrrpThread::next_announcement() {
    if (announcing_.empty() && !repeating_.empty()) return repeat_pacer_.ready_at(1);

    std::optional<Time> next;
    for (const auto* instance : announcing_) {
        const auto at = std::max(pacer(instance->index()).ready_at(kAnnounceSlice), instance->announces_after());
        next = next ? std::min(*next, at) : at;
    }
    return next;
}

// ---- sync groups ------------------------------------------------------------------------------------------

// Rebuilds the sync groups after a change of the configuration.
void VrrpThread::regroup() {
    groups_.clear();
    for (auto& [key, instance] : instances_)
        if (!instance->router().group.empty()) groups_[instance->router().group].push_back(instance.get());
}

void VrrpThread::move_group(std::vector<Instance*>& group) {
    members_.clear();
    for (const auto* instance : group)
        members_.push_back(instance->member());
    const auto decision = decide(members_);
    if (decision == Decision::none) return;

    for (auto* instance : group) {
        if (decision == Decision::promote)
            instance->steer(now_, Promote{});
        else
            instance->steer(now_, Demote{});
        after(*instance);
    }
}

// ---- packets ----------------------------------------------------------------------------------------------

void VrrpThread::receive_all() {
    for (auto& [key, port] : ports_)
        receive(*port);
}

void VrrpThread::receive(AdvertPort& port) {
    std::expected<Datagram, Discard> packet;
    for (std::size_t n = 0; n < kReceiveBound && port.socket.receive(packet); ++n) {
        const auto count = [&](Discard why) { ++discarded_[static_cast<std::size_t>(why)]; };
        if (!packet) {
            count(packet.error());
            continue;
        }

        const std::size_t vrid = packet->message.size() > 1 ? packet->message[1] : 0U;
        Instance* instance = port.by_vrid[vrid];
        if (instance != nullptr) {
            packet->ip_header.minimum_ttl = minimum_ttl(instance->policy(), packet->ip_header.source);
            packet->ip_header.may_be_empty = instance->router().addresses.empty();
        }

        const auto advert = parse(packet->ip_header, packet->message);
        if (instance == nullptr) {
            count(advert ? Discard::vrid : advert.error());
        } else if (!advert) {
            instance->refuse(now_, advert.error(), packet->ip_header.source);
        } else {
            instance->receive(now_, *advert, packet->ip_header);
            after(*instance);
        }
    }
}

AdvertPort* VrrpThread::join(Instance& instance, const Link& link, int& error) {
    auto& port = ports_[{link.index, instance.family()}];
    if (!port) {
        auto socket = AdvertSocket::open(instance.family(), link.index, link.name);
        if (socket) port = std::make_unique<AdvertPort>(AdvertPort{std::move(*socket), link.index, instance.family()});
        if (!socket || !watch(port->socket.fd(), port.get())) {
            error = socket ? errno : socket.error().code.value();
            ports_.erase({link.index, instance.family()});
            return nullptr;
        }
    }

    port->by_vrid[instance.router().vrid.value()] = &instance;
    ++port->users;
    filter(*port);
    return port.get();
}

void VrrpThread::filter(AdvertPort& port) {
    std::array<std::uint8_t, 255> vrids{};
    std::size_t count = 0;
    for (std::size_t vrid = 1; vrid < port.by_vrid.size(); ++vrid)
        if (port.by_vrid[vrid] != nullptr) vrids[count++] = static_cast<std::uint8_t>(vrid);
    port.socket.only({vrids.data(), count});
}

void VrrpThread::leave(Instance& instance, AdvertPort& port) {
    auto& place = port.by_vrid[instance.router().vrid.value()];
    if (place == &instance) place = nullptr;
    if (--port.users == 0)
        ports_.erase({port.index, port.family});
    else
        filter(port);
}

std::expected<std::size_t, int> VrrpThread::send_frames(int index, std::span<const FrameSocket::Frame> frames) {
    return frames_.send(index, frames);
}

int VrrpThread::send_frame(int index, std::span<const std::uint8_t> frame) {
    return frames_.send_one(index, frame);
}

// ---- interfaces and addresses -----------------------------------------------------------------------------

void VrrpThread::on_links() {
    const bool changed = links_.read();
    const Time now = now_;
    reread_ = links_.is_stale() ? std::optional(now + kReread) : std::nullopt;
    if (links_.overruns() != overruns_) {
        overruns_ = links_.overruns();
        emit({.kind = Event::Kind::problem, .time = now, .problem = Problem::netlink, .error = ENOBUFS});
    }
    const bool reread = links_.dumps() != dumps_;
    dumps_ = links_.dumps();

    bool other_verdict = changed && watch_interfaces(now);
    for (auto& [key, instance] : instances_)
        if (changed && instance->lacked_device != (instance->placement().missing_device() != nullptr))
            other_verdict = true;
    if (other_verdict) retrack(now);

    for (auto& [key, instance] : instances_) {
        const auto* link = links_.find(instance->router().interface);
        if (changed) instance->update(now, link);
        instance->follow_ports(now, links_);

        // A lost notification may have reported a removed address. And the kernel does not report the routes that it
        // removes itself.
        if (reread || (changed && instance->placement().depends_on_any_link())) instance->addresses().restore(now);
        for (const auto& gone : links_.removed())
            instance->addresses().on_address_removed(now, gone);
        for (const auto& taken : links_.duplicates())
            instance->addresses().on_duplicate(now, taken);
        for (const int device : links_.downed_devices())
            instance->addresses().on_device_down(now, device);
        for (const int gone : links_.removed_devices())
            instance->on_device_removed(now, gone, link);
        after(*instance);
    }

    links_.forget();
}

// With a witness, set_grants() renews the addresses.
void VrrpThread::renew_addresses() {
    renewal_ = expires_ ? std::optional(now_ + kRenewalInterval) : std::nullopt;
    if (grants_) return;

    // A renewal would bring an expired address back unnoticed, and so without its routes.
    on_links();
    for (auto& [key, instance] : instances_)
        instance->addresses().renew();
}

void VrrpThread::on_routes() {
    const auto gone = routes_.read();
    const Time now = now_;
    for (auto& [key, instance] : instances_) {
        if (!gone.of(key.second) || !instance->placement().has_routes()) continue;
        instance->addresses().restore(now);
        after(*instance);
    }
}

void VrrpThread::on_results() {
    addresses_.clear_wakeup();
    AddressResult result;
    bool other_verdict = false;
    while (addresses_.next(result)) {
        if (result.withdrawals != withdrawals_) {
            withdrawals_ = result.withdrawals;
            wake_owner();
        }

        if (result.kind == AddressJob::Kind::renew) continue;
        const auto found = instances_.find({result.router, result.family});
        if (found == instances_.end()) continue;

        auto& instance = *found->second;
        const auto before = instance.addresses().unavailable();
        instance.addresses().on_result(now_, result);
        other_verdict = other_verdict || instance.addresses().unavailable() != before;
        after(instance);
    }

    if (other_verdict && !quit_) retrack(now_);
}

// ---- commands ---------------------------------------------------------------------------------------------

void VrrpThread::take_commands() {
    shared_.commands_ready.clear();
    for (auto command = shared_.commands.take(); command; command = std::move(command->next)) {
        read_clock();
        carry_out(*command);
    }
}

void VrrpThread::carry_out(Command& command) {
    const Time now = now_;
    switch (command.kind) {
        case Command::Kind::apply:
            apply(command);
            break;
        case Command::Kind::tracker:
            set_tracker(now, command.tracker, command.good);
            break;
        case Command::Kind::penalized:
            is_penalized_ = true;
            retrack(now);
            break;
        case Command::Kind::hold:
            steer(now, command.router, Hold{});
            break;
        case Command::Kind::release:
            steer(now, command.router, Release{});
            break;
        case Command::Kind::failover:
            steer(now, command.router, Failover{});
            break;
        case Command::Kind::yield:
            steer(now, command.router, Yield{});
            break;
        case Command::Kind::take_over:
            steer(now, command.router, TakeOver{});
            break;
        case Command::Kind::vetoes:
            set_vetoes(command);
            break;
        case Command::Kind::garp:
            for (const auto family : {Family::ipv4, Family::ipv6})
                if (const auto found = instances_.find({command.router, family}); found != instances_.end()) {
                    found->second->announce_again(now);
                    after(*found->second);
                }
            break;
        case Command::Kind::garp_rate:
            set_garp_rate(command.rate, command.burst);
            break;
        case Command::Kind::members:
            set_members(command);
            break;
        case Command::Kind::grants:
            set_grants(std::move(command.grants));
            break;
        case Command::Kind::demand:
            command.demand->set_value(grant_request());
            break;
        case Command::Kind::snapshot:
            command.answer.set_value(snapshot());
            break;
        case Command::Kind::detach:
            for (auto& [key, instance] : instances_)
                instance->detach(now);
            quit_ = true;
            break;
        case Command::Kind::stop:
            for (auto& [key, instance] : instances_)
                instance->retire(now);
            end_resuming();
            if (options_.roles != nullptr) options_.roles->clear();
            quit_ = true;
            break;
    }
}

void VrrpThread::set_members(const Command& command) {
    for (const auto& [id, member] : command.members) {
        const auto found = instances_.find({id, member.address.family()});
        if (found == instances_.end()) continue;
        found->second->set_member(now_, member);
        after(*found->second);
    }
}

void VrrpThread::set_vetoes(const Command& command) {
    for (const auto& [id, veto] : command.vetoes)
        for (const auto family : {Family::ipv4, Family::ipv6}) {
            const auto found = instances_.find({id, family});
            if (found == instances_.end()) continue;
            found->second->steer(now_, veto);
            after(*found->second);
        }
}

// The address thread works in order, so it confirms the grants after every removal that they cause.
void VrrpThread::set_grants(std::shared_ptr<const model::Grants> grants) {
    grants_ = std::move(grants);
    post({.kind = AddressJob::Kind::set_grants, .grants = grants_});
    for (auto& [key, instance] : instances_) {
        instance->addresses().renew();
        instance->obey(now_, grants_.get());
    }
    for (auto& [key, instance] : instances_)  // a sync group moves only after all members have their grants
        after(*instance);
    post({.kind = AddressJob::Kind::confirm_grants});
}

model::GrantRequest VrrpThread::grant_request() const {
    std::vector<GrantRequester> requesters;
    for (const auto& [key, instance] : instances_)
        requesters.push_back(instance->requester());
    auto request = grant_request_of(requesters);
    request.withdrawals = withdrawals_;
    return request;
}

void VrrpThread::apply(Command& command) {
    // The addresses of a former process or configuration may have another lifetime, or little of it left.
    if (!former_.empty() || command.expires != expires_) renewal_ = now_;
    expires_ = command.expires;
    post({.kind = AddressJob::Kind::set_expiry, .expires = expires_});

    const auto& routers = command.routers;
    groups_.clear();  // no group changes state while its members change
    take_trackers(now_, command.trackers, command.known);
    drop_missing(routers);

    order_.clear();
    for (const auto& [id, router] : routers) {
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (has_election(router, family)) apply_one(id, family, router, command.held.contains(id));
    }
    regroup();

    // A router that joins a master must not wait for new trackers, because the master would step down meanwhile.
    for (auto& [name, group] : groups_)
        if (std::ranges::count(group, State::master, &Instance::state) != 0)
            for (auto* member : group)
                member->ran_before = true;

    (void)watch_routers(now_);
    moving_ = true;  // a group decides only after all members have their verdicts
    retrack(now_);
    moving_ = false;
    for (auto& [name, group] : groups_)
        move_group(group);

    end_resuming();
    save_roles();
}

// Stops the routers that the new configuration does not have, before new ones start: a VRID may have moved from one
// router to another.
void VrrpThread::drop_missing(const std::vector<std::pair<std::uint32_t, Router>>& routers) {
    const auto still_there = [&](const Key& key) {
        return std::any_of(routers.begin(), routers.end(), [&](const auto& router) {
            return router.first == key.first && has_election(router.second, key.second);
        });
    };

    for (auto it = instances_.begin(); it != instances_.end();) {
        if (still_there(it->first)) {
            ++it;
            continue;
        }
        retire(*it->second);
        it = instances_.erase(it);
    }
}

// Reserves the timer's memory now, so that setting the timer never allocates.
void VrrpThread::add_timer(Instance& instance) {
    auto place = std::ranges::find(timer_owners_, nullptr);
    if (place == timer_owners_.end()) place = timer_owners_.insert(place, nullptr);
    *place = &instance;
    instance.timer = static_cast<std::uint32_t>(place - timer_owners_.begin());
    timers_.reserve(timer_owners_.size());
    repeating_.reserve(timer_owners_.capacity());
}

// Must precede the destruction of an instance.
void VrrpThread::retire(Instance& instance) {
    instance.retire(now_);
    timers_.clear(instance.timer);
    timer_owners_[instance.timer] = nullptr;
    std::erase(announcing_, &instance);
    std::erase(repeating_, &instance);
}

void VrrpThread::apply_one(std::uint32_t id, Family family, const Router& router, bool starts_held) {
    const Time now = now_;
    order_.emplace_back(id, family);
    auto& instance = instances_[{id, family}];

    const bool ran_before = instance && instance->running();
    if (instance && instance->reconfigure(now, router)) {
        instance->ran_before = ran_before;
        instance->obey(now, grants_.get());
        resolve(*instance);
        instance->update(now, links_.find(router.interface));  // it may name other interfaces now
        after(*instance);
        return;
    }

    auto overrides = instance ? instance->overrides() : Overrides{.held = starts_held};
    if (instance) retire(*instance);
    instance = std::make_unique<Instance>(*this, id, family, router);
    add_timer(*instance);
    resolve(*instance);
    find_former(*instance);

    const auto first = add_penalty(*instance, verdict(*instance), instance->addresses().unavailable());
    if (options_.is_interim && instance->former) overrides.held = instance->former->held;
    instance->prepare(now, first, overrides);
    instance->obey(now, grants_.get());
    instance->update(now, links_.find(router.interface));
    after(*instance);
}

void VrrpThread::emit(RawEvent event) {
    if (event.kind == Event::Kind::state) roles_changed_ = true;
    event.seq = ++seq_;
    event.owners_time = to_monotonic(event.time);
    if (!shared_.events.push(event)) ++shared_.events_lost;
    shared_.events_ready.notify();
}

Snapshot VrrpThread::snapshot() const {
    Snapshot result;
    for (const auto& key : order_)
        result.routers.push_back(instances_.at(key)->status());
    for (auto& router : result.routers) {
        for (auto& track : router.tracks) {
            const auto found = std::find_if(trackers_.begin(), trackers_.end(),
                                            [&](const auto& w) { return w.config.name == track.tracker; });
            if (found != trackers_.end()) track.health = found->tracker.health();
        }
    }

    result.realtime = realtime_;
    result.memory_locked = memory_locked_;
    result.wakeups = wakeups_;
    result.lateness = lateness_;
    result.events_lost = shared_.events_lost;
    result.discarded = discarded_;
    return result;
}

}  // namespace lvs::vrrp::io
