// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/cluster_agent.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/cluster/cluster_status.hpp"
#include "lvsd/director/output.hpp"

namespace lvs::director {
namespace {

constexpr Duration kFollowAgain = std::chrono::seconds(10);

std::set<std::string> addresses_in(const model::Config& config) {
    std::set<std::string> out;
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& entry : *list)
                out.insert(to_string(entry.address));
    for (const auto& service : config.services)
        for (const auto& key : engine::service_keys(service))
            out.insert(ipvs::to_string(key));
    return out;
}

cluster::ClientAddresses client_addresses_in(const model::Config& config) {
    constexpr int kOwnerPriority = 255;
    cluster::ClientAddresses clients;
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& entry : *list)
                (router.priority.value() == kOwnerPriority ? clients.maybe_own : clients.virtual_only)
                    .insert(entry.address);

    for (const auto& service : config.services)
        for (const auto& endpoint : addresses_of(service))
            clients.maybe_own.insert(endpoint.address);

    for (const auto& peer : config.cluster.peers)
        clients.maybe_own.erase(*IpAddress::parse(peer));
    return clients;
}

std::uint32_t parent_number(const cluster::History& history, const cluster::History::Entry& child) {
    std::uint32_t number = 0;
    const auto& lineage = child.revision.lineage;
    for (const auto* each = history.entries().data(); each != &child; ++each) {
        const auto found = std::ranges::find(lineage, each->files->hash, &cluster::Ancestor::files);
        if (found == lineage.end()) continue;

        const bool is_parent = found == lineage.begin() ? each + 1 == &child : found->depth == lineage[1].depth;
        if (is_parent) number = each->revision.number;
    }
    return number;
}

std::string fork_text(const cluster::Fork& fork) {
    return fmt::format("configuration {} on {} has changes that this director lacks; each keeps its own", fork.number,
                       fork.member);
}

}  // namespace

ClusterAgent::ClusterAgent(Time now, Start& start, Files& files)
    : files_(files),
      host_name_(start.name),
      machine_(start.machine),
      replica_(start.id, start.seed),
      branches_(now, replica_, history_) {
    auto store = std::exchange(start.store, {});
    const cluster::Owner self{start.machine, start.id, !start.config.files.key.value_or("").empty()};
    if (cluster::is_clone(store, self, start.addresses)) replica_.mark_as_clone();

    replica_.restore(cluster::Topic::shared, store.taken, store.shared);
    if (start.is_store_spare) replica_.on_stored(cluster::Topic::shared, {});  // no change of the key may rely on it
    history_ = cluster::History(std::move(store.history), store.disk);

    const auto& handoff = start.former.handoff;
    if (const auto state = cluster::decode<cluster::SetState>(handoff.orders))
        replica_.restore(cluster::Topic::overrides, std::min(handoff.orders_taken, now), *state);

    store_.owner = store.owner;
    store_.derived = {replica_.shared().generation(), history_.generation()};
    if (start.is_store_spare || !start.store_damage.empty()) store_.retry = now;  // writes the missing files
}

void ClusterAgent::configure(Time now) {
    const auto& config = files_.cluster;
    cluster::Replica::Settings settings{.name = name_in(config),
                                        .key = files_.key.value_or(""),
                                        .port = config.channel ? config.port : std::uint16_t{0}};
    for (const auto& peer : config.peers)
        settings.peers.push_back(*IpAddress::parse(peer));
    replica_.configure(now, std::move(settings));
}

void ClusterAgent::set_addresses(const model::Config& config) {
    replica_.set_addresses(addresses_in(config));
    client_addresses_ = std::make_shared<const cluster::ClientAddresses>(client_addresses_in(config));
}

// ---- the other members ------------------------------------------------------------------------------------

void ClusterAgent::on_event(Time now, const cluster::LinkEvent& event) {
    const bool had_key = replica_.joining() && replica_.joining()->has_key;
    replica_.on_event(now, event);
    if (!had_key && replica_.joining() && replica_.joining()->has_key) history_.clear();
}

void ClusterAgent::update(Time now, std::vector<cluster::Neighbor> neighbors, Effects& out) {
    replica_.set_neighbors(std::move(neighbors));
    replica_.update(now);

    for (const auto member : replica_.take_newcomers()) {
        history_.offer(now, replica_.shared(), member);
        const auto members = replica_.members();
        if (const auto found = std::ranges::find(members, member, &cluster::Member::id); found != members.end())
            out.emplace_back(
                Emit{events::daemon_event(ev::cluster, Level::notice,
                                          fmt::format("{} ({}) has joined", found->name, to_string(found->address))),
                     now});
    }

    const auto* before = history_.head(now);
    const auto former = before != nullptr ? before->files->hash : 0;
    update_history(now);
    if (const auto* head = history_.head(now); head != nullptr && head->files->hash != former && !runs_head(now)) {
        const auto text =
            fmt::format("catching up with configuration {} of {}", head->revision.number, head->revision.director);
        out.emplace_back(
            Emit{by_user(events::daemon_event(ev::cluster, Level::notice, text), head->revision.user), now});
    }
}

void ClusterAgent::report_forks(Time now, Effects& out) {
    for (const auto& fork : branches_.forks())
        if (std::ranges::count(reported_forks_, fork.member, &cluster::Fork::member) == 0)
            out.emplace_back(Emit{events::daemon_event(ev::cluster, Level::error, "a fork: " + fork_text(fork)), now});
    reported_forks_ = branches_.forks();
}

// During a rollout the director runs other files than its head, but it has run that head.
void ClusterAgent::update_staleness(Time now) {
    const auto* head = history_.head(now);
    if (head != nullptr && runs_head(now)) last_run_ = head->revision.id;

    has_met_member_ |= std::ranges::any_of(members_.value, &cluster::MemberStatus::is_connected);
    const bool is_unsure = !has_met_member_ && !members_.value.empty();
    const bool lacks_head = head == nullptr || (head->revision.id != last_run_ && !members_.value.empty());
    const bool lacks_fork = std::ranges::any_of(branches_.forks(), &cluster::Fork::is_missing);

    is_behind_ = lacks_head || lacks_fork || replica_.is_clone();
    is_stale_.set(is_unsure || is_behind_);
}

void ClusterAgent::update_history(Time now) {
    const auto sources = [&] {
        return std::array{branches_.generation(), history_.generation(),
                          history_.entries().empty() ? 0 : history_.head(now)->revision.id};
    };
    if (history_read_.value == sources()) return;

    branches_.update(now);
    replica_.set_configurations(history_.hashes());
    history_read_.replace(sources());
}

void ClusterAgent::flush(Time now, bool has_rollout, DesiredCluster& desired, Effects& out) {
    for (auto& command : replica_.flush(now))
        out.emplace_back(std::move(command));

    members_.set(replica_.members());
    twins_.set(replica_.twins());
    report_forks(now, out);
    update_staleness(now);

    ClusterSettings settings{.key = replica_.channel_key(), .link = replica_.link(), .removed = replica_.removed()};
    settings.link.clients = client_addresses_;
    settings.shares_ports = shares_ports_;
    settings.is_applying = has_rollout || is_writing(now);
    for (const auto& member : members_.value) {
        settings.member_ids.insert(member.id);
        if (!member.address.is_link_local()) settings.members.push_back(member.address);
    }

    const bool has_new_key =
        !settings_.value.key.empty() && !settings.key.empty() && settings_.value.key != settings.key;
    if (has_new_key)
        out.emplace_back(Emit{events::daemon_event(ev::cluster, Level::notice, "the cluster has a new key"), now});

    settings_.set(std::move(settings));
    if (desired.cluster.generation != settings_.generation) desired.cluster = settings_;
    desired.files_written = files_written_;
}

// ---- the store --------------------------------------------------------------------------------------------

void ClusterAgent::derive_store(Time now, bool is_running, DesiredCluster& desired) {
    last_step_ = now;

    // A clone must still be one after a restart, until its disk has the key of a join or a new one.
    if (is_running && !replica_.is_clone() && replica_.is_key_written()) {
        const cluster::Owner self{machine_, replica_.id(), !replica_.key().empty()};
        if (store_.owner != self) store_.retry = now;
        store_.owner = self;
    }

    const std::pair sources{replica_.shared().generation(), history_.generation()};
    if (store_.derived == sources && !has_come(store_.retry, now)) return;

    store_.derived = sources;
    if (store_.open.empty()) store_.since = now;
    store_.retry.reset();
    desired.store.replace({now, replica_.shared().state(now), history_.entries(), history_.disk(), store_.owner});
    store_.open.emplace(desired.store.generation, replica_.shared().version());
}

void ClusterAgent::on_stored(Time now, const ClusterStored& stored) {
    if (const auto found = store_.open.find(stored.generation); found != store_.open.end() && stored.error.empty())
        replica_.on_stored(cluster::Topic::shared, found->second);
    store_.open.erase(store_.open.begin(), store_.open.upper_bound(stored.generation));
    store_.since = now;
    store_.retry = stored.error.empty() ? std::nullopt : std::optional(now + kStoreRetry);
    store_.failure.set(stored.error);
}

// This last attempt also removes the spare copy, unless lvsd restarts.
void ClusterAgent::on_phase(Time now, Phase phase) {
    if (phase == Phase::stopping && !store_failure().empty()) store_.retry = now;
}

bool ClusterAgent::is_history_stored(Time now) const {
    return store_.derived.second == history_.generation() &&
           (store_.open.empty() || now >= store_.since + kStoreTimeout);
}

// ---- the head of the history ------------------------------------------------------------------------------

bool ClusterAgent::runs_head(Time now) const {
    const auto* head = history_.head(now);
    return head == nullptr || head->files->hash == files_.bundle->hash;
}

bool ClusterAgent::has_caught_up(Time now) const {
    return replica_.is_settled() && (runs_head(now) || !why_behind().empty());
}

bool ClusterAgent::is_writing(Time now) const {
    return writing_ || (!history_.is_written(now) && behind_.value.empty());
}

// True: it has begun a write. A key that cannot be written does not hold up the configuration.
bool ClusterAgent::write_key(Time now, Effects& out) {
    if (replica_.is_key_written()) {
        key_failure_.set({});
        write_key_again_.reset();
    }
    if (replica_.is_key_written() || write_key_again_ > now) return false;
    out.emplace_back(WriteFiles{.key = replica_.key(), .key_file = files_.cluster.key_file});
    writing_ = {.key = replica_.key(), .entry = {}};
    return true;
}

ClusterAgent::Next ClusterAgent::follow_head(Time now, Effects& out) {
    const bool is_done = runs_head(now) && history_.is_written(now);
    if (is_done) {
        history_.propose(0);
        behind_.set({});
        follow_again_.reset();
    }

    if (writing_ || write_key(now, out)) return Next::wait;
    if (is_done) return Next::any_reload;

    const auto* head = history_.head(now);
    const std::pair attempt{head->revision.id, runs_head(now)};
    const bool is_retry = attempt_ == attempt && follow_again_.has_value();
    attempt_ = attempt;
    if (!is_retry) follow_again_.reset();
    if (follow_again_ > now) return Next::any_reload;

    if (!runs_head(now)) {
        const auto& last = history_.entries().back();
        if (last.has_lapsed(now) && last.files->hash == files_.bundle->hash && !is_retry)
            out.emplace_back(Emit{
                events::daemon_event(
                    ev::reload, Level::warning,
                    fmt::format("configuration {} was not confirmed within {}; going back to {}", last.revision.number,
                                to_string(last.revision.confirm_within), head->revision.number)),
                now});
        return Next::load_head;
    }

    if (head->lapses() && history_.disk().proposed == 0) {
        history_.propose(head->files->hash);  // it has missed the rollout, and the files may lapse before a restart
    } else if (head->lapses() && !store_failure().empty()) {
        fall_behind(now, "cannot write unconfirmed files, because a restart would keep them: " + store_failure(), out);
        return Next::any_reload;
    } else if (is_history_stored(now)) {  // otherwise a restart would take the files for the operator's
        out.emplace_back(
            WriteFiles{head->files, known_texts(), replica_.key(), files_.cluster.key_file, head->revision.restricted});
        writing_ = {.key = {}, .entry = *head};
    }
    return Next::wait;
}

// Replacing a file with one of these texts needs no warning.
std::vector<std::uint64_t> ClusterAgent::known_texts() const {
    auto out = history_.distributed();
    out.insert(out.end(), replaceable_.begin(), replaceable_.end());
    return out;
}

void ClusterAgent::fall_behind(Time now, std::string why, Effects& out) {
    if (why != behind_.value)
        out.emplace_back(Emit{events::daemon_event(ev::reload_refused, Level::error, why + "; trying again"), now});
    behind_.set(std::move(why));
    follow_again_ = now + kFollowAgain;
}

void ClusterAgent::on_written(Time now, const FilesWritten& written, Effects& out) {
    const auto writing = std::exchange(writing_, std::nullopt);
    replaced_ = written.notes;
    for (const auto& note : replaced_)
        out.emplace_back(Emit{events::daemon_event(ev::reload, Level::warning, note), now});

    if (!written.error.empty() && writing && !writing->entry) {
        const auto why = "cannot " + written.error;
        if (why != key_failure())
            out.emplace_back(Emit{events::daemon_event(ev::reload_refused, Level::error, why + "; trying again"), now});
        key_failure_.set(why);
        write_key_again_ = now + kFollowAgain;
    } else if (!written.error.empty()) {
        fall_behind(now, "cannot " + written.error, out);
    } else if (writing && writing->entry) {
        history_.on_written(*writing->entry);
        ++files_written_;
    } else if (writing) {
        files_.key = writing->key;
        configure(now);
    }
}

// ---- deadline and status ----------------------------------------------------------------------------------

Deadline ClusterAgent::deadline() const {
    if (replica_.has_messages()) return kAtOnce;
    Deadline due;
    for (const auto time : {replica_.deadline(), store_.retry, follow_again_, write_key_again_})
        due = earliest({due, if_after(last_step_, time)});
    for (const auto& entry : history_.entries())
        due = earliest({due, if_after(last_step_, entry.lapses())});
    return due;
}

Deadline ClusterAgent::deadline_in_any_phase() const {
    if (store_.open.empty()) return std::nullopt;
    return if_after(last_step_, store_.since + kStoreTimeout);
}

std::vector<std::string> ClusterAgent::unknown_directors(const Files& files) const {
    std::vector<std::string> out;
    for (const auto& name : files.sources->named_directors) {
        const auto is_meant = [&name](const std::string& each) { return config::names_director(name, each); };
        if (!members_.value.empty() && !is_meant(replica_.name()) &&
            std::ranges::none_of(members_.value, is_meant, &cluster::Member::name))
            out.push_back(fmt::format("`preferred` or [director.NAME] names {}, but no member has that name", name));
    }
    return out;
}

void ClusterAgent::describe(Readings& readings) const {
    const Wall wall{readings.wall_offset_ns};
    auto& cluster = readings.cluster;
    auto& problems = readings.problems;

    cluster.replicates = settings_.value.link.port != 0;
    for (const auto& member : members_.value) {
        add_member(cluster, member);
        if (member.is_cut_off) problems.push_back(problem_of(member, files_.cluster.port));
    }

    const auto* head = history_.head(last_step_);
    for (const auto& entry : history_.entries()) {
        const auto& revision = entry.revision;
        cluster.history.push_back({revision.number, wall(entry.applied), revision.user, revision.director,
                                   revision.summary, revision.is_local, &entry == head,
                                   entry.lapses() ? wall(*entry.lapses()) : status::WallTime{},
                                   parent_number(history_, entry)});
    }

    if (replica_.is_clone()) problems.push_back({status::Cause::clone});
    for (const auto& twin : twins_.value)
        problems.push_back({status::Cause::twin, to_string(twin.address), twin.name});
    for (const auto& fork : branches_.forks())
        problems.push_back({status::Cause::config_fork, fork_text(fork), fork.member});
    if (is_stale_.value)
        readings.daemon.notes.emplace_back(
            "this director does not preempt, because a member may have a newer configuration");

    add_error(problems, status::Cause::config_behind, key_failure());
    const bool has_lost_key = files_.cluster.channel && !files_.key && replica_.key().empty();
    add_error(problems, status::Cause::config_behind, has_lost_key ? to_string(files_.key.error()) : behind_.value);

    if (settings_.value.is_applying) {  // the files follow in a moment
        readings.daemon.config.changed = {};
        readings.daemon.config.changed_error.clear();
    }

    // A disk that refuses the handoff, too, is one problem.
    if (std::ranges::count(problems, status::Cause::state_not_stored, &status::Problem::cause) == 0)
        add_error(problems, status::Cause::state_not_stored, store_failure());
    std::ranges::move(unknown_directors(files_), std::back_inserter(readings.daemon.notes));
}

}  // namespace lvs::director
