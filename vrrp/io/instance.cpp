// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/instance.hpp"

#include <algorithm>
#include <utility>

#include "vrrp/io/clock.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr Duration kLateAdvert = std::chrono::milliseconds(5);

}  // namespace

Instance::Instance(Host& host, std::uint32_t id, Family family, const Router& router)
    : core_{host, id, family, router, Machine(machine_config(router))} {}

Instance::~Instance() {
    channel_.leave(*this);
}

// The messages to the kernel name interfaces by number. An entry for a missing interface is reported, and
// tried again. The rest of the router does not depend on it.
void Instance::follow_devices() {
    (void)placement_.find_devices();
    if (addresses_.replace()) announcer_.start();
}

// ---- the interface ----------------------------------------------------------------------------------------

Waiting Instance::missing(const Link* link, IpAddress& source) const {
    if (link == nullptr) return Waiting::interface;
    if (!link->up) return Waiting::link;
    if (verdict_.fault) return addresses_.refused() == Refused::none ? Waiting::fault : Waiting::virtual_address;
    const auto found = placement_.pick_source(*link);
    if (!found) return Waiting::address;
    source = *found;
    return Waiting::none;
}

void Instance::update(Time now, const Link* link) {
    IpAddress source;
    const auto waiting = missing(link, source);
    if (core_.machine.running() && (waiting != Waiting::none || link->index != core_.index))
        stop(now, waiting == Waiting::fault ? Reason::fault : Reason::interface);
    if (waiting != Waiting::none) {
        wait_for(now, waiting);
        return;
    }

    if (core_.machine.running() && placement_.devices_moved()) follow_devices();
    addresses_.expect_strays();

    auto [were_down, renamed] = placement_.find_devices();
    if (link->ups != ups_) were_down = true;  // it went down and up since the last update
    ups_ = link->ups;
    const auto& mac = core_.router.virtual_mac ? virtual_mac(core_.family, core_.router.vrid) : link->mac;
    if (mac != core_.mac) renamed = true;
    core_.mac = mac;

    if (!core_.machine.running()) {
        begin(now, *link, source);
        return;
    }

    steer(now, SourceChanged{source});
    if (were_down) addresses_.restore(now);
    addresses_.restore_primary();
    if ((were_down || renamed) && core_.machine.state() == State::master) announcer_.start();
}

void Instance::wait_for(Time now, Waiting waiting) {
    if (waiting == waiting_ && announced_waiting_) return;
    waiting_ = waiting;
    announced_waiting_ = waiting != Waiting::fault || !awaits_trackers;
    if (!announced_waiting_) return;

    core_.host.emit({.kind = Event::Kind::waiting,
                     .router = core_.id,
                     .time = now,
                     .family = core_.family,
                     .priority = core_.machine.priority().value(),
                     .waiting = waiting});
}

void Instance::begin(Time now, const Link& link, const IpAddress& source) {
    if (!channel_.join(now, *this, link)) return;
    core_.index = link.index;
    addresses_.make_set(link);

    if (announced_waiting_) wait_for(now, Waiting::none);
    announced_waiting_ = false;
    if (core_.router.priority.value() == kOwner && !placement_.owns(link))
        reporter_.emit_problem(now, Problem::not_owner, 0);
    waiting_ = Waiting::none;

    if (!resume(now, source)) steer(now, Start{source});
}

std::optional<Time> Instance::deadline() const {
    auto due = core_.machine.deadline();
    for (const auto& at : {addresses_.deadline(), channel_.deadline()})
        if (at) due = due ? std::min(*due, *at) : *at;
    return due;
}

// If another program removes the device, the router restarts and creates a new one.
void Instance::on_device_removed(Time now, int device, const Link* link) {
    if (!addresses_.has_device(device)) return;
    stop(now, Reason::interface);
    addresses_.drop_device();
    update(now, link);
}

// The switches must learn the new port of a bond. Linux 6.1 announces no address of a bridge above it.
void Instance::follow_ports(Time now, const LinkTable& links) {
    bool has_new_port = links.has_new_port(core_.index);
    for (const auto& other : placement_.others())
        has_new_port |= links.has_new_port(other.index);
    if (!has_new_port || state() != State::master) return;
    announcer_.start();
    announce_again(now);  // for the repeats
}

void Instance::retire(Time now) {
    stop(now, Reason::stopped);
    addresses_.drop_device();
}

void Instance::stop(Time now, Reason reason) {
    link_lost_ = reason == Reason::interface;  // do not report that the advert of priority 0 cannot be sent
    steer(now, Stop{reason});
    channel_.leave(*this);
    core_.index = 0;
    link_lost_ = false;
}

// ---- inputs to the machine --------------------------------------------------------------------------------

void Instance::receive(Time now, const Advert& advert, const IpHeader& ip_header) {
    const auto& source = ip_header.source;
    if (!channel_.unicast().is_repeat(now, ip_header, advert)) {
        const auto why =
            vrrp::refuse(channel_.policy(), ip_header, advert, channel_.unicast().accepts(source, state()));
        if (why) {
            refuse(now, *why, source, &advert);
            return;
        }
        accept(now, advert, source);
    }
    channel_.note_advert(now, ip_header, advert);
}

// A member that has lacked our adverts may be master, and steps down without a word when the first copy arrives.
void Instance::set_member(Time now, const model::AdvertMember& member) {
    if (channel_.set_member(member)) core_.machine.announce_again(now);
}

void Instance::accept(Time now, const Advert& advert, const IpAddress& source) {
    if (advert.version == Version::v3) channel_.adopt_checksum(advert.checksum);
    peers_.check_list(now, advert);
    peers_.note_peer(now, source, advert.priority);

    const auto before = core_.machine.counters().discarded;
    steer(now, Received{advert, source});
    for (const auto why : {Discard::version, Discard::interval})
        if (core_.machine.counters().discarded[static_cast<std::size_t>(why)] != before[static_cast<std::size_t>(why)])
            reporter_.emit_discard(now, why, source, &advert);

    addresses_.remove_strays(now);
}

void Instance::refuse(Time now, Discard discard, const IpAddress& source, const Advert* advert) {
    core_.machine.count(discard);
    reporter_.emit_discard(now, discard, source, advert);
}

void Instance::advance(Time now) {
    const auto due = core_.machine.deadline();
    const auto sent = core_.machine.counters().adverts_sent;
    const bool was_master = core_.machine.state() == State::master;
    core_.machine.advance(now, effects_);
    if (was_master && due && core_.machine.counters().adverts_sent != sent) {
        latest_advert_ = std::max(latest_advert_, now - *due);
        if (now - *due > kLateAdvert) ++late_adverts_;
    }

    perform(now);
    addresses_.advance(now);

    const auto join_at = channel_.deadline();
    if (!join_at || now < *join_at) return;
    channel_.clear_deadline();
    update(now, core_.host.link(core_.router.interface));
}

// On a fault, the router stops before its priority changes. On recovery, the priority changes before it starts. So it
// sends no advert with an intermediate priority.
void Instance::track(Time now, const Verdict& verdict, const Link* link) {
    if (verdict == verdict_ && waiting_ == Waiting::fault) wait_for(now, waiting_);  // a first result may have come
    if (verdict == verdict_) return;
    verdict_ = verdict;
    if (verdict.fault) update(now, link);
    steer(now, Adjust{verdict.adjust});
    if (!verdict.fault) update(now, link);
}

void Instance::steer(Time now, const Input& input) {
    core_.machine.handle(now, input, effects_);
    perform(now);
}

void Instance::prepare(Time now, const Verdict& verdict, Overrides inherited) {
    verdict_ = verdict;
    core_.machine.inherit(inherited);
    steer(now, Adjust{verdict.adjust});
}

void Instance::obey(Time now, const model::Grants* grants) {
    const bool lacked_some = state() == State::master && !has_all_grants();
    grant_ends_ = ends_of(grants, placement_.needed());
    const auto end = grant_ends_.for_machine(state());
    if (end || !core_.machine.needs_grant()) steer(now, Grant{to_boottime(end.value_or(lvs::Time{}))});
    if (lacked_some) addresses_.restore(now);
}

GrantRequester Instance::requester() const {
    return {placement_.needed(), core_.router.group, state() == State::master, core_.machine.ready(),
            grant_ends_.first};
}

bool Instance::reconfigure(Time now, const Router& router) {
    if (router == core_.router) return true;
    if (needs_new_machine(core_.router, router)) return false;

    const bool same_addresses = router.addresses == core_.router.addresses &&
                                router.excluded == core_.router.excluded && router.routes == core_.router.routes &&
                                router.rules == core_.router.rules;
    core_.router = router;
    channel_.configure();
    core_.machine.configure(now, machine_config(router), effects_);
    perform(now);  // an advert sent here already has the new interval
    if (same_addresses) return true;

    placement_.configure();
    addresses_.expect_strays();
    peers_.forget_mismatch();
    follow_devices();
    return true;
}

// ---- effects ----------------------------------------------------------------------------------------------

void Instance::perform(Time now) {
    const Effects effects = effects_;
    effects_.clear();
    for (const auto& effect : effects)
        std::visit([&](const auto& one) { on(now, one); }, effect);

    if (core_.machine.take_contest(now) && !core_.router.claim.empty())
        core_.host.emit({.kind = Event::Kind::contest, .router = core_.id, .time = now, .family = core_.family});
    if (core_.machine.needs_grant()) addresses_.remove_strays(now);

    if (!core_.machine.gets_vetoes() && !core_.machine.needs_grant()) return;
    const auto situation = core_.machine.situation();
    if (situation == situation_) return;
    situation_ = situation;
    core_.host.wake_owner();
}

void Instance::on(Time now, const SendAdvert& effect) {
    channel_.send(now, effect.priority, link_lost_);
}

void Instance::on(Time, const AddAddresses&) {
    addresses_.add();
}

void Instance::on(Time now, const RemoveAddresses&) {
    for (const auto of_master : {Problem::send, Problem::heartbeat, Problem::route_add, Problem::duplicate})
        reporter_.report(now, {of_master});
    channel_.end_heartbeat();
    announcer_.stop();
    addresses_.remove();
}

void Instance::on(Time, const Announce& effect) {
    if (effect.is_repeat)
        announcer_.repeat();
    else
        announcer_.start();
}

void Instance::on(Time, const Ready&) {}

void Instance::on(Time now, const StateChanged& effect) {
    other_ = peers_.last_peer_advert(now, since_);
    channel_.note_state_change();
    since_ = now;
    reason_ = effect.reason;

    int priority = core_.machine.priority().value();
    if (effect.reason == Reason::started && pending_loss != 0 && priority != kOwner)  // as keepalived reports it
        priority = std::clamp(core_.router.priority.value() + verdict_.adjust + pending_loss, 1, kOwner - 1);

    peers_.forget_mismatch();
    core_.host.emit({.kind = Event::Kind::state,
                     .router = core_.id,
                     .time = now,
                     .family = core_.family,
                     .from = effect.from,
                     .to = effect.to,
                     .reason = effect.reason,
                     .priority = static_cast<std::uint8_t>(priority),
                     .other = other_});
}

// ---- stalls and restarts ----------------------------------------------------------------------------------

void Instance::after_stall(Time now) {
    if (core_.machine.has_stalled(now)) core_.machine.note_advert(channel_.last_advert(now, Time{}));
}

void Instance::save_role() const {
    if (memory == nullptr) return;
    constexpr auto kMask = (std::uint64_t{1} << 42U) - 1;
    const auto end = std::chrono::floor<std::chrono::milliseconds>(grant_ends_.first.time_since_epoch());
    const auto grant_ms = core_.machine.needs_grant() ? static_cast<std::uint64_t>(end.count()) + 1 : 0;

    *memory = {.place = place_of(core_.router, core_.family),
               .key = channel_.heartbeat_key(),
               .role = core_.machine.role(),
               .since = since_,
               .verdict = own_verdict,
               .routes = addresses_.routes_id(),
               .checksum = channel_.checksum(),
               .held = core_.machine.held(),
               .grant_ms = grant_ms & kMask,
               .unicast = channel_.unicast()};
}

void Instance::detach(Time now) {
    core_.machine.detach(now, effects_);
    perform(now);
    save_role();
}

// False: the router starts as a new one.
bool Instance::resume(Time now, const IpAddress& source) {
    if (!former || former->key.interface != core_.index || former->role.state == State::initialize) return false;
    auto role = former->role;
    if (role.state == State::master) role.last_sent = channel_.last_advert(now, role.last_sent);
    channel_.resume(*former);
    core_.machine.resume(now, source, role, effects_);
    perform(now);
    if (core_.machine.state() == role.state) since_ = former->since;
    return true;
}

// ---- the status -------------------------------------------------------------------------------------------

RouterStatus Instance::status() const {
    RouterStatus status;
    status.name = core_.router.name;
    status.family = core_.family;
    status.interface = core_.router.interface;
    status.vrid = core_.router.vrid;

    status.state = core_.machine.state();
    status.reason = reason_;
    status.other = other_;
    status.waiting = waiting_;
    status.priority = core_.machine.priority();
    status.interval = core_.machine.master_interval();
    status.since = to_monotonic(since_);
    if (core_.machine.running()) status.source = core_.machine.source();
    status.master = core_.machine.master();

    status.addresses = addresses_.held();
    status.refused = addresses_.refused();
    std::ranges::copy_if(reporter_.failures(), std::back_inserter(status.failures), &Failure::error);
    if (const auto* device = placement_.missing_device()) status.missing_device = *device;
    status.missing_device_exists = core_.host.link(status.missing_device) != nullptr;

    status.held = core_.machine.held();
    status.preempt_suspended = core_.machine.preempt_suspended();
    for (const auto& track : core_.router.track)
        status.tracks.push_back({.tracker = track.tracker, .weight = track.weight, .health = Health::unknown});

    peers_.add_to(status);
    status.latest_advert = latest_advert_;
    status.late_adverts = late_adverts_;
    status.counters = core_.machine.counters();
    if (channel_.policy().peers.empty()) status.multicast = channel_.unicast().multicast(core_.machine.state());
    status.sends_copies = std::ranges::any_of(channel_.unicast().members(), &Unicast::Destination::needs_copies);
    status.situation = core_.machine.situation();
    return status;
}

}  // namespace lvs::vrrp::io
