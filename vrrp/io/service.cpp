// SPDX-License-Identifier: GPL-2.0-or-later
//
// The owner's side of the VrrpService: validates the configuration, maps router names to ids, and starts and stops the
// threads. It never accesses a machine.
#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <numeric>
#include <set>
#include <thread>

#include "lvsd/base/io/reserved_name.hpp"
#include "lvsd/config/model/identity.hpp"
#include "vrrp/io/thread.hpp"

namespace lvs::vrrp {

using io::Command;

namespace {

std::unique_ptr<Command> new_command(Command::Kind kind) {
    auto command = std::make_unique<Command>();
    command->kind = kind;
    return command;
}

}  // namespace

struct VrrpService::Impl {
    explicit Impl(VrrpServiceOptions given) : options(given) {}

    VrrpServiceOptions options;
    io::Shared shared;
    Fd guard;  // taken by the one VrrpService of this network namespace
    std::unique_ptr<io::VrrpThread> engine;
    std::thread thread;
    std::map<std::string, std::uint32_t> ids;            // from the last apply()
    std::map<model::Election, std::uint32_t> elections;  // the ids of the last apply(), by election
    std::map<std::uint32_t, std::string> names;          // never shrinks: late events keep their name
    std::uint32_t last_id = 0;
    Snapshot last;  // the state just before the thread stopped

    [[nodiscard]] bool running() const { return thread.joinable(); }
    void send(std::unique_ptr<Command> command) {
        shared.commands.put(std::move(command));
        shared.commands_ready.notify();
    }
    void assign_ids(const std::vector<model::VirtualRouter>& routers);
    Event translate(const io::RawEvent& raw) const;
    Result<void> take_guard();
    void steer(const std::string& router, Command::Kind kind);
    void end(Command::Kind how, Snapshot now);
};

bool addresses_expire(const model::Global& global, bool is_supervised) {
    if (global.expire_addresses == model::ExpireAddresses::supervised) return is_supervised;
    return global.expire_addresses == model::ExpireAddresses::always;
}

void Lateness::add(Duration late) {
    const auto place = std::lower_bound(kBounds.begin(), kBounds.end(), late) - kBounds.begin();
    ++classes[static_cast<std::size_t>(place)];
    sum += late;
    worst = std::max(worst, late);
}

std::uint64_t Lateness::count() const {
    return std::accumulate(classes.begin(), classes.end(), std::uint64_t{0});
}

VrrpService::VrrpService(VrrpServiceOptions options) : impl_(std::make_unique<Impl>(options)) {}
VrrpService::~VrrpService() {
    stop();
}

void VrrpService::Impl::steer(const std::string& router, Command::Kind kind) {
    const auto id = ids.find(router);
    if (id == ids.end() || !running()) return;
    auto command = new_command(kind);
    command->router = id->second;
    send(std::move(command));
}

void VrrpService::Impl::assign_ids(const std::vector<model::VirtualRouter>& routers) {
    const auto before = std::exchange(elections, {});
    std::set<std::uint32_t> taken;
    ids.clear();

    for (const auto& [name, keys] : model::identities_of(routers)) {
        // A router gets the former id of one of its elections, unless another router has taken that id.
        std::uint32_t id = 0;
        for (const auto& key : keys)
            if (const auto found = before.find(key);
                id == 0 && found != before.end() && taken.insert(found->second).second)
                id = found->second;
        if (id == 0) id = ++last_id;

        ids[name] = id;
        names[id] = name;
        for (const auto& key : keys)
            elections[key] = id;
    }
}

Result<void> VrrpService::Impl::take_guard() {
    auto reserved = reserve_name("lvsd/vrrp");
    if (!reserved)
        return std::unexpected(Error{reserved.error().code, "vrrp: another lvsd runs in this network namespace"});
    guard = *std::move(reserved);
    return {};
}

Result<void> VrrpService::start() {
    LVS_ASSERT(!impl_->running());
    if (auto taken = impl_->take_guard(); !taken) return taken;

    impl_->engine = std::make_unique<io::VrrpThread>(impl_->options, impl_->shared);
    if (auto opened = impl_->engine->open(); !opened) {
        impl_->engine.reset();
        impl_->guard = Fd();
        return opened;
    }

    impl_->thread = std::thread([engine = impl_->engine.get()] { engine->run(); });
    pthread_setname_np(impl_->thread.native_handle(), "vrrp");
    return {};
}

Result<void> clear_leftovers() {
    return VrrpService({.realtime = false, .lock_memory = false}).start();
}

void VrrpService::Impl::end(Command::Kind how, Snapshot now) {
    last = std::move(now);
    send(new_command(how));
    thread.join();
    engine.reset();
    guard = Fd();
}

void VrrpService::stop() {
    if (impl_->running()) impl_->end(Command::Kind::stop, snapshot());
}

void VrrpService::detach() {
    if (impl_->running()) impl_->end(Command::Kind::detach, snapshot());
}

Result<void> VrrpService::apply(const model::Config& config, const std::set<std::string>& held,
                                std::map<std::string, bool> known) {
    LVS_ASSERT(impl_->running());
    auto routers = io::routers_of(config);
    if (!routers) return std::unexpected(routers.error());

    auto command = new_command(Command::Kind::apply);
    impl_->assign_ids(config.routers);
    for (auto& router : *routers) {
        const auto id = impl_->ids.at(router.name);
        if (held.contains(router.name)) command->held.insert(id);
        command->routers.emplace_back(id, std::move(router));
    }
    command->trackers = config.trackers;
    command->known = std::move(known);
    command->expires = addresses_expire(config.global, impl_->options.is_supervised);

    impl_->send(std::move(command));
    return {};
}

void VrrpService::set_garp_rate(std::uint32_t per_second, std::uint32_t burst) {
    if (!impl_->running()) return;
    auto command = new_command(Command::Kind::garp_rate);
    command->rate = std::max(1U, per_second);
    command->burst = std::max(1U, burst);
    impl_->send(std::move(command));
}

void VrrpService::set_tracker(const std::string& tracker, bool good) {
    if (!impl_->running()) return;
    auto command = new_command(Command::Kind::tracker);
    command->tracker = tracker;
    command->good = good;
    impl_->send(std::move(command));
}

void VrrpService::lower_priorities() {
    if (!impl_->running()) return;
    impl_->send(new_command(Command::Kind::penalized));
}

void VrrpService::set_members(const std::vector<model::AdvertMember>& members) {
    if (!impl_->running()) return;
    auto command = new_command(Command::Kind::members);
    for (const auto& member : members)
        if (const auto id = impl_->ids.find(member.router); id != impl_->ids.end())
            command->members.emplace_back(id->second, member);
    impl_->send(std::move(command));
}

void VrrpService::set_vetoes(const std::map<std::string, Veto>& by_router) {
    if (!impl_->running()) return;
    auto command = new_command(Command::Kind::vetoes);
    for (const auto& [router, veto] : by_router)
        if (const auto id = impl_->ids.find(router); id != impl_->ids.end())
            command->vetoes.emplace_back(id->second, veto);
    impl_->send(std::move(command));
}

void VrrpService::yield(const std::string& router) {
    impl_->steer(router, Command::Kind::yield);
}
void VrrpService::take_over(const std::string& router) {
    impl_->steer(router, Command::Kind::take_over);
}

void VrrpService::set_grants(const std::optional<model::Grants>& grants) {
    if (!impl_->running()) return;
    auto command = new_command(Command::Kind::grants);
    if (grants) command->grants = std::make_shared<const model::Grants>(*grants);
    impl_->send(std::move(command));
}

model::GrantRequest VrrpService::grant_request() const {
    if (!impl_->running()) return {};
    auto command = new_command(Command::Kind::demand);
    auto answer = command->demand.emplace().get_future();
    impl_->send(std::move(command));
    return answer.get();
}

void VrrpService::hold(const std::string& router) {
    impl_->steer(router, Command::Kind::hold);
}
void VrrpService::release(const std::string& router) {
    impl_->steer(router, Command::Kind::release);
}
void VrrpService::failover(const std::string& router) {
    impl_->steer(router, Command::Kind::failover);
}
void VrrpService::send_garp(const std::string& router) {
    impl_->steer(router, Command::Kind::garp);
}

int VrrpService::event_fd() const {
    return impl_->shared.events_ready.fd();
}

Event VrrpService::Impl::translate(const io::RawEvent& raw) const {
    const auto name = names.find(raw.router);
    const auto id = name == names.end() ? ids.end() : ids.find(name->second);
    return {.kind = raw.kind,
            .seq = raw.seq,
            .time = raw.owners_time,
            .router = name == names.end() ? std::string() : name->second,
            .family = raw.family,
            .from = raw.from,
            .to = raw.to,
            .reason = raw.reason,
            .priority = raw.priority,
            .waiting = raw.waiting,
            .problem = raw.problem,
            .error = raw.error,
            .discard = raw.discard,
            .address = raw.address,
            .received_version = raw.received_version,
            .received_interval = raw.received_interval,
            .other = raw.other,
            .device = raw.device.data(),
            .is_of_removed = id == ids.end() || id->second != raw.router};
}

std::vector<Event> VrrpService::drain() {
    impl_->shared.events_ready.clear();
    std::vector<Event> events;
    for (io::RawEvent raw; impl_->shared.events.pop(raw);)
        events.push_back(impl_->translate(raw));
    return events;
}

std::uint64_t VrrpService::events_lost() const {
    return impl_->shared.events_lost;
}

Snapshot VrrpService::snapshot() const {
    if (!impl_->running()) return impl_->last;
    auto command = new_command(Command::Kind::snapshot);
    auto answer = command->answer.get_future();
    impl_->send(std::move(command));
    return answer.get();
}

}  // namespace lvs::vrrp
