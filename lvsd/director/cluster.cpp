// SPDX-License-Identifier: GPL-2.0-or-later
//
// Connects the director with cluster_agent.hpp, and follows the servers that operators add.
#include <algorithm>
#include <utility>

#include "lvsd/director/director.hpp"

namespace lvs::director {

bool Director::on(Time now, cluster::LinkEvent& event) {
    if (desired_.is_running()) cluster_.on_event(now, event);
    is_due_ = true;
    return false;
}

// Takes what the other members have sent.
void Director::update_cluster(Time now, const Observed& observed) {
    cluster_.update(now, observed.neighbors, effects());
    update_added_servers();
    for (auto& envelope : cluster_.replica().take_messages()) {
        on_rollout_message(now, envelope);
        on_count_message(now, envelope);
    }
}

void Director::update_added_servers() {
    const auto& set = cluster_.replica().overrides();
    if (std::exchange(added_read_, set.generation<AddedServer>()) == set.generation<AddedServer>()) return;
    auto added = set.all<AddedServer>();
    const auto value = &cluster::Item<AddedServer>::value;
    const bool is_same = std::ranges::equal(added, added_, {}, value, value);
    added_ = std::move(added);
    if (is_same) return;
    if (!written_) written_ = engine_.config();
    desired_.written = &written();
    has_new_addresses_ = true;
}

// A service that has a new name or a new address keeps its added servers, also when the other one changes later.
void Director::follow_added_servers() {
    for (const auto& [id, added, server, blob] : added_) {
        const auto* service = service_of(engine_.config(), server.target);
        if (service == nullptr) continue;
        auto next = server;
        next.target = ref_of(engine_, {service->name, server.target.server});
        if (next.target.service == server.target.service && next.target.address == server.target.address) continue;
        cluster_.replica().overrides().erase(id);
        cluster_.replica().overrides().add(added, next);
    }
}

// Sends and stores what this step has changed.
void Director::derive_cluster(Time now) {
    if (desired_.is_running()) {
        advance_rollouts(now);
        cluster_.update_history(now);
        cluster_requests_.update(now, effects());
        cluster_.flush(now, has_rollout(), desired_, effects());
        is_due_ |= cluster_.replica().has_messages();
    }
    cluster_.derive_store(now, desired_);
}

bool Director::on(Time now, ClusterStored& stored) {
    cluster_.on_stored(now, stored);
    is_due_ = true;
    return false;
}

std::optional<Time> Director::cluster_deadline() const {
    auto due = Time::max();
    const auto sooner = [&](std::optional<Time> time) {
        if (time && *time > last_step_) due = std::min(due, *time);
    };
    sooner(cluster_.deadline(last_step_, desired_.is_running()));
    if (desired_.is_running()) {
        sooner(orders_.deadline());
        sooner(cluster_requests_.deadline());
        for (const auto& each : rollouts_)
            sooner(each.rollout.deadline());
        if (!reloads_.empty() && reloads_.front().part.revision != 0) sooner(reloads_.front().part.expires);
    }
    return due == Time::max() ? std::nullopt : std::optional(due);
}

void Director::describe_cluster(Readings& readings) const {
    cluster_.describe(last_step_, readings);
    readings.added = &additions_.servers;
    std::ranges::copy(additions_.notes, std::back_inserter(readings.daemon.notes));
}

}  // namespace lvs::director
