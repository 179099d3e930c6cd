// SPDX-License-Identifier: GPL-2.0-or-later
//
// The director as a member of its cluster (lvsd/cluster/replica.hpp): its messages, its store and its status.
#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/status/cluster_status.hpp"

namespace lvs::director {

void Director::restore_cluster(Time now) {
    auto& store = start_.store;
    const cluster::Owner self{start_.machine, start_.id, !start_.config.files.key.value_or("").empty()};
    if (cluster::is_clone(store, self, std::exchange(start_.addresses, {}))) replica_.mark_as_clone();
    cluster_store_.owner = store.owner;
    replica_.restore(cluster::Topic::shared, store.taken, store.shared);
    history_ = cluster::History(std::move(store.history), store.disk);
    if (const auto state = cluster::decode<cluster::SetState>(handoff_.orders))
        replica_.restore(cluster::Topic::overrides, std::min(handoff_.orders_taken, now), *state);
    orders_.restore(handoff_.overrides, handoff_.passed_over);
    added_ = replica_.overrides().all<AddedServer>();
    handed_off_ = replica_.overrides().generation();
    cluster_store_.derived = {replica_.shared().generation(), history_.generation()};
    if (!start_.store_damage.empty()) cluster_store_.retry = now;  // writes the missing files
}

void Director::configure_replica(Time now) {
    const auto& config = files_.cluster;
    cluster::Replica::Settings settings{.name = config.name.empty() ? start_.name : config.name,
                                        .key = files_.key.value_or(""),
                                        .port = config.channel ? config.port : std::uint16_t{0}};
    for (const auto& peer : config.peers)
        settings.peers.push_back(*IpAddress::parse(peer));
    replica_.configure(now, std::move(settings));
}

bool Director::on(Time now, cluster::LinkEvent& event) {
    const bool had_key = replica_.joining() && replica_.joining()->has_key;
    if (desired_.is_running()) replica_.on_event(now, event);
    if (!had_key && replica_.joining() && replica_.joining()->has_key) history_.clear();
    is_due_ = true;
    return false;
}

// Takes what the other members have sent.
void Director::update_cluster(Time now, const Observed& observed) {
    replica_.set_neighbors(observed.neighbors);
    replica_.update(now);
    for (const auto member : replica_.take_newcomers()) {
        history_.offer(now, replica_.shared(), member);
        const auto members = replica_.members();
        if (const auto found = std::ranges::find(members, member, &cluster::Member::id); found != members.end())
            emit(now, events::daemon_event(ev::cluster, Level::notice,
                                           fmt::format("{} ({}) has joined", found->name, to_string(found->address))));
    }
    update_history(now);
    update_added_servers();
    for (auto& envelope : replica_.take_messages()) {
        on_rollout_message(now, envelope);
        on_count_message(now, envelope);
    }
}

void Director::update_history(Time now) {
    const auto sources = [&] {
        const auto& set = replica_.shared();
        return std::array{set.generation<cluster::Revision>(), set.generation<cluster::DueRevision>(),
                          set.generation<cluster::Confirmation>(), history_.generation(),
                          history_.entries().empty() ? 0 : history_.head(now)->revision.id};
    };
    if (history_read_ == sources()) return;
    history_.update(now, replica_.shared(), replica_.id());
    replica_.set_configurations(history_.hashes());
    history_read_ = sources();
    out_.has_changed = is_due_ = true;
}

void Director::update_added_servers() {
    const auto& set = replica_.overrides();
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
        replica_.overrides().erase(id);
        replica_.overrides().add(added, next);
    }
}

// Sends and stores what this step has changed.
void Director::derive_cluster(Time now) {
    if (desired_.is_running()) {
        advance_rollouts(now);
        update_history(now);
        answer_waiting(now);
        for (auto& command : replica_.flush(now))
            add(std::move(command));
        is_due_ |= replica_.has_messages();
        ClusterSettings settings{.key = replica_.channel_key(), .link = replica_.link(), .removed = replica_.removed()};
        settings.link.clients = client_addresses_;
        settings.is_applying = is_applying();
        auto members = replica_.members();
        for (const auto& member : members)
            if (!member.address.is_link_local()) settings.members.push_back(member.address);
        if (!desired_.cluster.value.key.empty() && !settings.key.empty() && desired_.cluster.value.key != settings.key)
            emit(now, events::daemon_event(ev::cluster, Level::notice, "the cluster has a new key"));
        out_.has_changed |= std::exchange(members_, members) != members || settings != desired_.cluster.value;
        desired_.cluster.set(std::move(settings));
    }
    auto& store = cluster_store_;
    // A clone must still be one after a restart, until its disk has the key of a join or a new one.
    if (desired_.is_running() && !replica_.is_clone() && replica_.is_key_written()) {
        const cluster::Owner self{start_.machine, start_.id, !replica_.key().empty()};
        if (std::exchange(store.owner, self) != self) store.retry = now;
    }
    const std::pair sources{replica_.shared().generation(), history_.generation()};
    if (std::exchange(store.derived, sources) == sources && store.retry.value_or(Time::max()) > now) return;
    if (store.open.empty()) store.since = now;
    store.retry.reset();
    desired_.store.replace({now, replica_.shared().state(now), history_.entries(), history_.disk(), store.owner});
    store.open.emplace(desired_.store.generation, replica_.shared().version());
}

bool Director::on(Time now, ClusterStored& stored) {
    constexpr Duration kRetry = std::chrono::seconds(2);
    auto& store = cluster_store_;
    if (const auto found = store.open.find(stored.generation); found != store.open.end() && stored.error.empty())
        replica_.on_stored(cluster::Topic::shared, found->second);
    store.open.erase(store.open.begin(), store.open.upper_bound(stored.generation));
    store.since = now;
    store.retry = stored.error.empty() ? std::nullopt : std::optional(now + kRetry);
    is_due_ = true;
    return std::exchange(store.failure, stored.error) != stored.error;
}

// Also true if the state directory refuses it, or does not answer.
bool Director::is_history_stored(Time now) const {
    const auto& store = cluster_store_;
    return store.derived.second == history_.generation() && (store.open.empty() || now >= store.since + kStoreTimeout);
}

std::optional<Time> Director::cluster_deadline() const {
    auto due = Time::max();
    const auto sooner = [&](std::optional<Time> time) {
        if (time && *time > last_step_) due = std::min(due, *time);
    };
    if (!cluster_store_.open.empty()) sooner(cluster_store_.since + kStoreTimeout);
    if (desired_.is_running()) {
        for (const auto time : {replica_.deadline(), orders_.deadline(), cluster_store_.retry, behind_.retry})
            sooner(time);
        for (const auto& entry : history_.entries())
            sooner(entry.lapses());
        for (const auto& each : rollouts_)
            sooner(each.rollout.deadline());
        for (const auto& each : waiting_)
            sooner(each.deadline);
        if (!reloads_.empty() && reloads_.front().part.revision != 0) sooner(reloads_.front().part.expires);
    }
    return due == Time::max() ? std::nullopt : std::optional(due);
}

std::vector<std::string> Director::unknown_directors(const Files& files) const {
    std::vector<std::string> out;
    for (const auto& name : files.sources->named_directors) {
        const auto is_meant = [&name](const std::string& each) { return config::names_director(name, each); };
        if (!members_.empty() && !is_meant(replica_.name()) &&
            std::ranges::none_of(members_, is_meant, &cluster::Member::name))
            out.push_back(fmt::format("`preferred` or [director.NAME] names {}, but no member has that name", name));
    }
    return out;
}

void Director::describe_cluster(Readings& readings) const {
    const auto wall = [&readings](Time time) {
        return state::WallTime(time.time_since_epoch() + Duration(readings.wall_offset_ns));
    };
    auto& cluster = readings.cluster;
    auto& problems = readings.problems;
    cluster.replicates = desired_.cluster.value.link.port != 0;
    for (const auto& member : members_) {
        add_member(cluster, member);
        if (member.is_cut_off) problems.push_back(problem_of(member, files_.cluster.port));
    }
    const auto* head = history_.head(last_step_);
    for (const auto& entry : history_.entries()) {
        const auto& revision = entry.revision;
        cluster.history.push_back({revision.number, wall(entry.applied), revision.user, revision.director,
                                   revision.summary, revision.is_local, &entry == head,
                                   entry.lapses() ? wall(*entry.lapses()) : state::WallTime{}});
    }
    if (replica_.is_clone()) problems.push_back({state::Cause::clone});
    const bool has_lost_key = files_.cluster.channel && !files_.key && replica_.key().empty();
    add_error(problems, state::Cause::config_behind, has_lost_key ? to_string(files_.key.error()) : behind_.why);
    if (desired_.cluster.value.is_applying) {  // the files follow in a moment
        readings.daemon.config.changed = {};
        readings.daemon.config.changed_error.clear();
    }
    readings.added = &additions_.servers;
    std::ranges::copy(additions_.notes, std::back_inserter(readings.daemon.notes));
    std::ranges::move(unknown_directors(files_), std::back_inserter(readings.daemon.notes));
}

}  // namespace lvs::director
