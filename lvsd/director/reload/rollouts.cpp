// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/rollouts.hpp"

#include <fmt/format.h>
#include <algorithm>
#include <utility>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

using dbus::Scope;

constexpr Duration kLongestRollout = std::chrono::minutes(3);  // for a coordinator that hangs
constexpr std::size_t kLongestSummary = 200;

std::string key_place(const model::Cluster& cluster) {
    return cluster.key_file.empty() ? "cluster.key in the state directory" : cluster.key_file;
}

std::string absentees_text(const std::vector<cluster::MemberStatus>& members) {
    std::string out;
    for (const auto& member : members)
        if (!member.is_connected)
            out += fmt::format("{} cannot be reached{}{}; ", member.name, member.why.empty() ? "" : ": ", member.why);
    return out;
}

// Whether directors with these settings compete for the same lease.
bool is_same_witness(const std::optional<model::Witness>& one, const std::optional<model::Witness>& other) {
    if (!one || !other) return !one && !other;
    return one->prefix == other->prefix && std::ranges::find_first_of(one->etcd, other->etcd) != one->etcd.end();
}

// A full disk must not stop the way back.
std::string objection_to_disk(const Reload& reload) {
    const auto& error = reload.candidate->disk.error;
    const bool may_lapse = reload.command.rollout.confirm_within != Duration{};
    const bool may_write_later = reload.command.force || reload.purpose == Reload::Purpose::rollback ||
                                 (may_lapse && reload.role == Reload::Role::participant);
    if (error.empty() || may_write_later) return {};

    return "cannot " + error + "; with --force lvsd writes the files later, and `lvsctl reload` writes no file";
}

std::string objection_to_edits(const Reload& reload) {
    const auto& edited = reload.candidate->disk.edited;
    if (edited.empty() || reload.command.force) return {};

    const bool is_here = reload.role == Reload::Role::coordinator;
    return fmt::format(
        "{} {}. To replace it anyway, with a copy in the state directory: lvsctl {} --force", fmt::join(edited, ", "),
        is_here ? "has changes that are not in force, and the apply would replace it"
                : "was edited by hand there, and the apply would replace it; put what differs into [director.NAME]",
        reload.verb());
}

}  // namespace

void Rollouts::reply(const Reload& reload, dbus::Answer answer) {
    if (reload.part.revision != 0)
        send_vote(reload, answer);
    else if (reload.id)
        out_.add(Reply{*reload.id, std::move(answer)});
}

cluster::Revision Rollouts::revision_of(const Reload& reload, std::string summary) {
    if (summary.size() > kLongestSummary) summary.replace(kLongestSummary, std::string::npos, "...");
    auto restricted = reload.candidate->files.restricted;
    for (const auto& entry : cluster_.history().entries())  // the files of a rollback are not on the disk
        if (entry.files == reload.files) restricted = entry.revision.restricted;

    return {
        .id = cluster_.replica().random(),
        .user = reload.command.rollout.user,
        .director = config_.reloads() == 0 ? cluster_.name_in(reload.next(config_).cluster) : cluster_.replica().name(),
        .summary = std::move(summary),
        .confirm_within = reload.command.rollout.confirm_within,
        .texts = reload.candidate->files.texts,
        .restricted = std::move(restricted),
        .is_reload = reload.command.is_reload && reload.next(config_).cluster.name.empty()};
}

// A newer head may have arrived since lost_update(). The director then loads it next.
void Rollouts::record(Time now, const Reload& reload, std::string summary) {
    const auto& files = reload.candidate->files.bundle;
    if (!reload.command.force && cluster_.history().is_outdated(now, files)) return;
    auto revision = revision_of(reload, std::move(summary));
    if (reload.command.force) revision.lineage = cluster_.branches().merged_heads(now);
    cluster_.history().record(now, std::move(revision), files);
}

std::string Rollouts::lost_update(Time now, const Reload& reload) const {
    const auto& files = reload.candidate->files.bundle;
    const auto* head = cluster_.history().head(now);
    if (head == nullptr || head->files->hash == files->hash) return {};

    const auto& revision = head->revision;
    if (reload.role == Reload::Role::alone) {
        if (reload.command.force || !cluster_.history().is_outdated(now, files)) return {};
        return fmt::format(
            "these files are older than configuration {}, which lvsd has not written yet; see lvsctl status. "
            "To go back to them: lvsctl apply --local --force",
            revision.number);
    }

    if (reload.base.empty() || cluster::contains(reload.base, revision.lineage)) return {};
    return fmt::format(
        "these files do not descend from configuration {} on {} ({}), and would undo it. Make the change there, "
        "or merge the files and run lvsctl apply --force; --local changes only one director",
        revision.number, cluster_.replica().name(), revision.summary);
}

// ---- before a reload reads its files ----------------------------------------------------------------------

bool Rollouts::choose_files(Time now, Reload& reload) {
    const auto& command = reload.command;
    if (reload.role != Reload::Role::alone || reload.purpose == Reload::Purpose::plan) return true;

    if (reload.purpose == Reload::Purpose::rollback) {
        const auto* entry = cluster_.history().find(now, reload.number);
        if (entry == nullptr) {
            reply(reload,
                  refuse(ErrorName::invalid_argument,
                         reload.number == 0
                             ? "the history has no other configuration"
                             : fmt::format("the history has no configuration {}; see lvsctl history", reload.number)));
            return false;
        }

        reload.files = entry->files;
        reload.number = entry->revision.number;
        // Files that came from one director's disk may be right only there.
        if (cluster_.history().head(now)->revision.is_local && entry->revision.is_local)
            reload.command.rollout.scope = Scope::local;
    }

    // No file has this text, so the next start would lose it.
    const bool must_write = command.path == model::kStandardInput && command.rollout.scope != Scope::local;
    if (cluster_.replica().members().empty()) reload.command.rollout.scope = Scope::local;
    if (command.rollout.scope != Scope::local) {
        if (reload.purpose == Reload::Purpose::rollback)
            reload.base = cluster_.history().head(now)->revision.lineage;
        else if (!command.force)
            reload.base = cluster_.history().base(now);
    }

    const bool needs_rollout = command.rollout.scope != Scope::local || reload.files || must_write ||
                               command.rollout.confirm_within != Duration{};
    if (needs_rollout) reload.role = Reload::Role::coordinator;
    return true;
}

ReadConfig Rollouts::read_request(const Reload& reload) const {
    ReadConfig out{reload.command.path, reload.files, std::nullopt, reload.command.draft};
    if (reload.role != Reload::Role::coordinator && reload.role != Reload::Role::participant) return out;
    out.known = cluster_.history().distributed();
    const auto& former = reload.role == Reload::Role::coordinator ? config_.files().texts : reload.part.former;
    out.known->insert(out.known->end(), former.begin(), former.end());
    return out;
}

// ---- the coordinator --------------------------------------------------------------------------------------

bool Rollouts::begin(Time now, Reload& reload) {
    const auto& command = reload.command;
    const auto members =
        command.rollout.scope == Scope::local ? std::vector<cluster::MemberStatus>() : cluster_.replica().members();
    const auto absent = command.rollout.scope == Scope::partial ? "" : absentees_text(members);
    const std::string remedy =
        "With --partial lvsd goes on, and a member catches up when it returns; --local changes only this director";
    if (!absent.empty() && reload.applies()) {
        reply(reload, refuse(ErrorName::unreachable, absent + "nothing was changed. " + remedy));
        return false;
    }

    auto revision =
        revision_of(reload, reload.purpose == Reload::Purpose::rollback ? fmt::format("rollback to {}", reload.number)
                                                                        : reload.changes_text(config_));
    revision.is_local = members.empty();
    if (command.force && reload.purpose == Reload::Purpose::apply)
        revision.lineage = cluster_.branches().merged_heads(now);

    if (reload.applies()) tls_.offer(now, reload.candidate->files.certificates);
    reload.part = {cluster_.replica().id(), cluster_.replica().epoch(cluster_.replica().id()), revision.id,
                   now + kLongestRollout};

    cluster::Prepare prepare{std::move(revision),
                             reload.candidate->files.bundle,
                             command.force,
                             config_.files().texts,
                             reload.base,
                             !reload.applies(),
                             reload.purpose == Reload::Purpose::rollback};

    using enum cluster::Rollout::Quorum;
    const auto quorum = command.rollout.scope == Scope::partial && !witness_needs_all(reload) ? partial : all_asked;
    rollouts_.push_back({cluster::Rollout(now, cluster_.replica(), std::move(prepare), members, quorum), *reload.id});
    if (!absent.empty())
        rollouts_.back().refusals.push_back({cluster_.replica().name(), absent + "nothing would change. " + remedy});
    reload.id.reset();
    return true;
}

void Rollouts::on_vote(cluster::DirectorId from, const cluster::Vote& vote) {
    for (auto& each : rollouts_)
        each.rollout.on_vote(from, vote);
}

// After a failure the reply waits until this director has gone back.
void Rollouts::update(Time now, const std::deque<Reload>& reloads) {
    std::erase_if(rollouts_, [&](Coordinated& each) {
        each.rollout.update(now, cluster_.replica());
        const bool is_open = std::ranges::any_of(reloads, [&each](const Reload& reload) {
            return reload.role == Reload::Role::follower || reload.part.revision == each.rollout.revision().id;
        });
        if (!each.rollout.has_ended() || is_open) return false;

        const auto& failure = each.rollout.failure();
        if (each.rollout.is_dry_run() && !each.own.error) {
            for (const auto& director : each.rollout.directors())
                if (!director.plan.refusal.empty()) each.refusals.push_back({director.name, director.plan.refusal});
            out_.add(Reply{each.id, dry_run_answer(rollout_answer(each.own, each.rollout), each.refusals)});
        } else if (failure.empty() && !each.rollout.is_dry_run()) {
            out_.add(Reply{each.id, rollout_answer(each.own, each.rollout)});
        } else if (each.own.error) {
            out_.add(Reply{each.id, std::move(each.own)});
        } else {
            const auto text = failure + "; all directors keep the former configuration";
            auto event = events::daemon_event(
                ev::reload_refused, Level::error,
                "an apply has failed, and the journal says why; all directors keep the former configuration");
            event.log_message = text;  // the refusal of another director may quote the file
            out_.emit(now, by_user(std::move(event), each.rollout.revision().user));
            out_.add(Reply{each.id, refuse(ErrorName::refused, text)});
        }
        return true;
    });
}

void Rollouts::answer_all() {
    for (const auto& each : rollouts_)
        out_.add(
            Reply{each.id, each.rollout.is_committed() ? rollout_answer(each.own, each.rollout) : refuse_for_stop()});
    rollouts_.clear();
}

Deadline Rollouts::deadline() const {
    Deadline due;
    for (const auto& each : rollouts_)
        due = earliest({due, if_after(out_.last_step().time, each.rollout.deadline())});
    return due;
}

// ---- every director of a rollout --------------------------------------------------------------------------

Reload Rollouts::reload_for(Time now, cluster::DirectorId from, cluster::Prepare prepare) const {
    Reload reload{.id = std::nullopt,
                  .command = {.force = prepare.force},
                  .role = Reload::Role::participant,
                  .files = prepare.files,
                  .base = std::move(prepare.base),
                  .part = {from, cluster_.replica().epoch(from), prepare.revision.id, now + kLongestRollout,
                           std::move(prepare.former)}};
    reload.command.rollout.confirm_within = prepare.revision.confirm_within;
    reload.command.rollout.user = prepare.revision.user;
    reload.command.rollout.is_dry_run = prepare.is_dry_run;
    if (prepare.is_rollback) reload.purpose = Reload::Purpose::rollback;
    return reload;
}

// A reload that waits for its files, or for the facts of this machine, must take that answer first.
bool Rollouts::has_left(Time now, Reload& reload) const {
    auto& part = reload.part;
    if (part.revision == 0) return false;
    if (!reload.applies() && reload.role == Reload::Role::coordinator) return false;  // the answer needs its plan
    part.is_finished |= cluster_.replica().epoch(part.coordinator) != part.epoch || now >= part.expires;
    return part.is_finished && reload.stage != Reload::Stage::probing &&
           (reload.stage != Reload::Stage::loading || reload.candidate);
}

// An absent member would go on with the former witness. And without its promise, a mistake in the new one is an outage.
bool Rollouts::witness_needs_all(const Reload& reload) const {
    return !reload.command.force &&
           !is_same_witness(engine_.config().cluster.witness, reload.next(config_).cluster.witness);
}

std::string Rollouts::objection_to_witness(const Reload& reload) const {
    if (!witness_needs_all(reload)) return {};
    const auto absentees = absentees_text(cluster_.replica().members());
    if (absentees.empty()) return {};
    return absentees +
           "so a change of the witness can give two masters or none. Make sure that the absent directors "
           "are switched off, and then run: lvsctl " +
           reload.verb() + " --partial --force";
}

std::vector<std::string> Rollouts::objections_to(const Reload& reload) const {
    return {objection_to_disk(reload), objection_to_cluster(reload), objection_to_self_check(reload),
            objection_to_edits(reload)};
}

std::string Rollouts::objection_to_cluster(const Reload& reload) const {
    const auto& next = reload.next(config_).cluster;
    if (reload.role == Reload::Role::participant && !next.name.empty() && next.name != cluster_.replica().name())
        return fmt::format("`name` of [cluster] is \"{}\", but all directors get this file; remove that line",
                           next.name);

    if (reload.command.rollout.scope == Scope::local) return {};
    if (!next.channel)
        return "`channel = false` ends the link that this apply needs; run lvsctl apply --local on each director";

    if (reload.candidate->files.key.value_or("") == config_.files().key.value_or("")) return {};
    return fmt::format(
        "{} does not have the cluster's key, and an apply cannot change the key; copy the key there from {}, or "
        "put the new key on all directors and run `lvsctl reload` on each",
        key_place(next),
        next.key_file == config_.files().cluster.key_file ? "another member" : key_place(config_.files().cluster));
}

std::string Rollouts::objection_to_self_check(const Reload& reload) const {
    const bool has_others = reload.command.rollout.scope != Scope::local;
    if (reload.command.force || !has_others || reload.self_check_error.empty()) return {};

    return fmt::format(
        "{} could not balance traffic afterwards: {}; to do it anyway: lvsctl {} --force, with the same arguments",
        cluster_.replica().name(), reload.self_check_error, reload.verb());
}

std::vector<std::string> Rollouts::notes_on(const Reload& reload) const {
    std::vector<std::string> notes;
    if (reload.role == Reload::Role::coordinator)
        notes = cluster_.unknown_directors(reload.candidate->files);
    else
        notes = engine::warnings(reload.plan);

    if (!reload.candidate->disk.error.empty()) notes.push_back("cannot " + reload.candidate->disk.error);
    if (reload.purpose == Reload::Purpose::rollback && reload.command.rollout.scope == Scope::local &&
        !cluster_.replica().members().empty())
        notes.emplace_back(!reload.applies()
                               ? "only this director would go back"
                               : "only this director has gone back; lvsctl apply gives its files to the others");
    for (const auto& path : reload.candidate->disk.edited)
        notes.push_back(path +
                        (reload.applies()
                             ? " was edited by hand, and is replaced; `replaced` in the state directory has a copy"
                             : " was edited by hand"));
    return notes;
}

void Rollouts::end_dry_run(const Reload& reload, const std::string& objection) {
    const auto plan = plan_answer(reload.plan, reload.candidate->loaded.warnings, reload.reader);
    if (reload.part.revision == 0) {
        std::vector<Refusal> refusals;
        if (!objection.empty()) refusals.push_back({cluster_.replica().name(), objection});
        reply(reload, dry_run_answer(plan, refusals));
        return;
    }

    cluster::Vote vote{.revision = reload.part.revision, .refusal = objection, .changes = !reload.plan.empty()};
    if (objection.empty()) vote.notes = notes_on(reload);
    cluster_.replica().send(reload.part.coordinator, std::move(vote));
    for (auto& each : rollouts_)
        if (each.rollout.revision().id == reload.part.revision) each.own = plan;
}

// The state directory must first know that the files may be on the disk without being committed.
bool Rollouts::accept(Time now, Reload& reload) {
    if (!cluster_.is_history_stored(now)) return false;
    if (reload.role == Reload::Role::coordinator && reload.command.rollout.confirm_within != Duration{} &&
        !cluster_.store_failure().empty()) {
        reply(reload,
              refuse(ErrorName::not_ready, cluster_.store_failure() + ", so --confirm would not outlive a restart"));
        return true;
    }

    const auto* head = cluster_.history().head(now);
    cluster::Vote vote{.revision = reload.part.revision,
                       .last_number = cluster_.history().last_number(),
                       .has_it = head != nullptr && head->files->hash == reload.candidate->files.bundle->hash &&
                                 !head->lapses() && !reload.candidate->disk.differs &&
                                 reload.command.rollout.confirm_within == Duration{},
                       .changes = !reload.plan.empty(),
                       .lineage = head != nullptr ? head->revision.lineage : cluster::Lineage(),
                       .cannot_write = !reload.candidate->disk.error.empty()};
    for (const auto& router : engine_.config().routers)
        vote.masters += engine_.is_master(router.name);
    vote.notes = notes_on(reload);

    cluster_.replica().send(reload.part.coordinator, std::move(vote));
    cluster_.set_replaceable(reload.role == Reload::Role::coordinator ? config_.files().texts : reload.part.former);
    reload.stage = Reload::Stage::accepted;
    return false;
}

void Rollouts::send_vote(const Reload& reload, const dbus::Answer& answer) {
    cluster_.replica().send(reload.part.coordinator, cluster::Vote{reload.part.revision, answer.error_text});
    for (auto& each : rollouts_)
        if (each.rollout.revision().id == reload.part.revision) each.own = answer;
}

}  // namespace lvs::director
