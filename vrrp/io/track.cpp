// SPDX-License-Identifier: GPL-2.0-or-later
//
// Passes the results of trackers and the operator's commands to the routers.
#include <algorithm>
#include <utility>

#include "vrrp/io/thread.hpp"

namespace lvs::vrrp::io {

namespace {

using model::TrackerKind;

constexpr int kMaxRounds = 16;  // limits chains of routers that track other routers

// True if the owner reports the tracker's state, by set_tracker().
bool is_external(const model::Tracker& tracker) {
    return tracker.kind != TrackerKind::interface && tracker.kind != TrackerKind::router;
}

bool watches_the_same(const model::Tracker& a, const model::Tracker& b) {
    return a.name == b.name && a.kind == b.kind && a.target == b.target && a.address == b.address &&
           a.invert == b.invert;
}

}  // namespace

// A tracker that watches the same thing as before keeps its health, even if its delays changed. A reload must not cause
// a fault.
void VrrpThread::take_trackers(Time now, std::vector<model::Tracker>& configs,
                               const std::map<std::string, bool>& known) {
    const auto before = std::exchange(trackers_, {});
    for (auto& config : configs) {
        const auto same =
            std::ranges::find_if(before, [&](const Watched& old) { return watches_the_same(old.config, config); });
        const auto delays = tracker_config(config);
        if (same == before.end())
            trackers_.push_back({std::move(config), Tracker(delays), !instances_.empty()});
        else if (same->tracker.config() == delays)
            trackers_.push_back({std::move(config), same->tracker, same->late});
        else
            trackers_.push_back({std::move(config), Tracker(delays, same->tracker.health()), same->late});

        const auto first = known.find(trackers_.back().config.name);
        if (same == before.end() && first != known.end()) (void)trackers_.back().tracker.update(now, first->second);
    }

    weighted_.reserve(trackers_.size());
    (void)watch_interfaces(now);
    if (former_.empty()) (void)watch_routers(now);  // after a restart, apply() does this when the routers have resumed
}

void VrrpThread::resolve(Instance& instance) const {
    instance.tracks.clear();
    for (const auto& track : instance.router().track) {
        const auto found = std::find_if(trackers_.begin(), trackers_.end(),
                                        [&](const Watched& watched) { return watched.config.name == track.tracker; });
        LVS_ASSERT(found != trackers_.end());  // apply() has checked this
        instance.tracks.emplace_back(static_cast<std::size_t>(found - trackers_.begin()), track.weight);
    }
}

// ---- inputs to the trackers -------------------------------------------------------------------------------

void VrrpThread::set_tracker(Time now, const std::string& tracker, bool good) {
    bool changed = false;
    for (auto& watched : trackers_)
        if (is_external(watched.config) && watched.config.name == tracker)
            changed = watched.tracker.update(now, good) || changed;
    if (changed) retrack(now);
}

bool VrrpThread::watch_interfaces(Time now) {
    bool changed = false;
    for (auto& watched : trackers_) {
        if (watched.config.kind != TrackerKind::interface) continue;
        const auto* link = links_.find(watched.config.target);
        const auto& address = watched.config.address;
        const bool has_address =
            !address || (link != nullptr && std::any_of(link->addresses.begin(), link->addresses.end(),
                                                        [&](const auto& a) { return a.prefix.address == *address; }));
        changed = watched.tracker.update(now, link != nullptr && link->up && has_address) || changed;
    }
    return changed;
}

bool VrrpThread::watch_routers(Time now) {
    bool changed = false;
    for (auto& watched : trackers_) {
        if (watched.config.kind != TrackerKind::router) continue;
        bool exists = false, is_master = true;
        for (const auto& [key, instance] : instances_) {
            if (instance == nullptr || instance->router().name != watched.config.target) continue;
            exists = true;
            is_master = is_master && instance->state() == State::master;
        }
        changed = watched.tracker.update(now, exists && is_master) || changed;
    }
    return changed;
}

std::optional<Time> VrrpThread::next_tracker() const {
    std::optional<Time> next;
    for (const auto& watched : trackers_)
        if (const auto due = watched.tracker.deadline()) next = next ? std::min(*next, *due) : *due;
    return next;
}

void VrrpThread::run_trackers() {
    const auto due = next_tracker();
    if (!due && !roles_changed_) return;
    const Time now = read_clock();

    bool changed = false;
    for (auto& watched : trackers_)
        changed = watched.tracker.advance(now) || changed;

    for (int round = 0; round < kMaxRounds && (changed || roles_changed_); ++round) {
        if (roles_changed_) {
            roles_changed_ = false;
            changed = watch_routers(now) || changed;
        }
        if (changed) retrack(now);
        changed = false;
    }
}

// ---- effects on the routers -------------------------------------------------------------------------------

Verdict VrrpThread::verdict(Instance& instance) {
    const auto is_silent = [this](const auto& track) {
        return trackers_[track.first].tracker.health() == Health::unknown;
    };
    if (instance.former_verdict && (options_.is_interim || std::ranges::any_of(instance.tracks, is_silent))) {
        instance.own_verdict = *instance.former_verdict;
        return instance.own_verdict;
    }
    instance.former_verdict.reset();

    weighted_.clear();
    for (const auto& [place, weight] : instance.tracks) {
        const auto& watched = trackers_[place];
        const auto health = watched.tracker.health();
        // A router that ran before the reload ignores a new tracker until its first report.
        if (health == Health::unknown && watched.late && instance.ran_before) continue;
        weighted_.push_back({health, weight});
    }

    const auto has_vital = [this](Health health) {
        return std::ranges::any_of(weighted_,
                                   [health](const auto& each) { return each.weight == 0 && each.health == health; });
    };
    instance.pending_loss = 0;
    for (const auto& each : weighted_)
        if (each.health == Health::unknown && each.weight < 0) instance.pending_loss -= each.weight;
    instance.awaits_trackers = has_vital(Health::unknown) && !has_vital(Health::down);

    instance.own_verdict = evaluate(weighted_);
    return instance.own_verdict;
}

// Penalties are not part of Instance::own_verdict, because the next process must not inherit them.
Verdict VrrpThread::add_penalty(const Instance& instance, const Verdict& verdict, Refused refused) const {
    const auto priority = instance.router().priority;
    if (refused != Refused::none) return with_refused(verdict, priority, refused);
    return is_penalized_ && priority.value() != kOwner ? with_penalty(verdict, priority) : verdict;
}

void VrrpThread::update_devices(Time now, Instance& instance) {
    const auto* device = instance.placement().missing_device();
    const bool lacks_device = device != nullptr;
    if (lacks_device == instance.lacked_device) return;
    instance.lacked_device = lacks_device;

    RawEvent event{.kind = Event::Kind::problem,
                   .router = instance.id(),
                   .time = now,
                   .family = instance.family(),
                   .problem = Problem::device};
    if (device != nullptr) device->copy(event.device.data(), event.device.size() - 1);
    emit(event);
}

// In a sync group the weights of all routers count for every member, so that all elections have the same result. A
// priority penalty counts for every member, too. A fault applies to one router only; the group then steps down with it.
void VrrpThread::retrack(Time now) {
    for (auto& [key, instance] : instances_) {
        update_devices(now, *instance);
        instance->next_verdict = verdict(*instance);
        if (!groups_.contains(instance->router().group))
            instance->next_verdict =
                add_penalty(*instance, instance->next_verdict, instance->addresses().unavailable());
    }

    for (auto& [name, group] : groups_) {
        std::int32_t sum = 0, of_router = 0;
        std::uint32_t last = 0;  // a router's two families are adjacent; the lower adjustment counts
        for (const auto* member : group) {
            const auto adjust = member->next_verdict.adjust;
            const bool is_same = member->id() == last;
            last = member->id();
            const auto before = is_same ? of_router : 0;
            of_router = is_same ? std::min(of_router, adjust) : adjust;
            sum += of_router - before;
        }

        auto refused = group.front()->addresses().unavailable();
        for (const auto* member : group)
            refused = combine(refused, member->addresses().unavailable());
        for (auto* member : group)
            member->next_verdict = add_penalty(*member, {sum, member->next_verdict.fault}, refused);
    }

    for (auto& [key, instance] : instances_) {
        instance->track(now, instance->next_verdict, links_.find(instance->router().interface));
        after(*instance);
    }
}

// ---- the operator -----------------------------------------------------------------------------------------

// Applies the input to both families of the router and to all members of its sync group.
void VrrpThread::steer(Time now, std::uint32_t router, const Input& input) {
    const auto is_meant = [&](const Instance& instance) { return instance.id() == router; };
    const auto moves_along = [&](const Instance& instance) {
        const auto group = groups_.find(instance.router().group);
        return group != groups_.end() && std::any_of(group->second.begin(), group->second.end(),
                                                     [&](const auto* member) { return is_meant(*member); });
    };

    moving_ = true;  // the group decides only after all members have the input
    for (auto& [key, instance] : instances_) {
        if (!is_meant(*instance) && !moves_along(*instance)) continue;
        instance->steer(now, input);
        after(*instance);
    }
    moving_ = false;

    for (auto& [name, group] : groups_)
        move_group(group);
}

}  // namespace lvs::vrrp::io
