// SPDX-License-Identifier: GPL-2.0-or-later
//
// Machines that return from a snapshot, as a new installation or as a clone, and clocks that jump. The rules: no director
// goes back to an ancestor unless an operator asks for that, a director that is behind does not preempt, and directors
// that do not agree in the end have an alert. The rules know nothing of lineages, only the order in which files were made.
#include <algorithm>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

Host::Image image_of(const Host& host) {
    return {host.before_edit ? host.before_edit->first : host.files, host.store, host.handoff, host.past,
            host.certificates};
}

void restore(Host& host, const Host::Image& image) {
    host.files = image.files;
    host.store = image.store;
    host.handoff = image.handoff;
    host.certificates = image.certificates;
    host.past = image.past;
    host.firm = host.newest = 0;
    host.before_edit.reset();
    host.may_have_lost_state = true;
    host.holds.clear();
}

// A new installation that has not met a member applies only for itself, which needs the same cure.
bool has_fork(const Host& host) {
    const auto status = host.daemon->status();
    const auto current = std::ranges::find(status.cluster.history, true, &status::Revision::is_current);
    if (host.installations != 0 && current->is_local && current->number > 1) return true;
    return std::ranges::count(status.daemon.alerts, status::AlertKind::config_fork, &status::Alert::kind) != 0;
}

}  // namespace

// ---- actions ----------------------------------------------------------------------------------------------

// The clock of d0 stays right, so an override that d0 has given must not expire early.
void World::age_machines() {
    for (auto& host : hosts) {
        if (!host.is_clone && (!host.snapshot || delays_.chance(8))) host.snapshot = image_of(host);
        if (host.number != 0 && delays_.chance(8)) host.clock_error = std::chrono::hours(delays_.between(-48, 48));
    }
}

// The machine is off. It keeps the key.
void World::replace_disk(Host& host, Random& random) {
    if (random.chance(35) || !host.snapshot || host.is_clone) return;
    const auto& other = hosts.at((host.number + 1) % hosts.size());
    auto image = *host.snapshot;
    if (random.chance(60)) {
        say(&host, "returns from a snapshot with " + image.files->text);
    } else if (random.chance(25) && other.installations == 0 && std::ranges::none_of(hosts, &Host::is_clone)) {
        say(&host, fmt::format("is a clone of d{}", other.number));
        image = image_of(other);
        host.is_clone = true;
    } else {
        say(&host, "is installed anew with " + image.files->text);
        image = {image.files, {}, {}, {}, certificates.of_new_installation(random)};
        host.snapshot = image;
        ++host.installations;
    }
    restore(host, image);
    served_.clear();
    forget_overrides([](const ServerName&) { return true; });
}

void World::join_clones() {
    for (auto& host : hosts) {
        if (!host.is_clone) continue;
        if (host.daemon->status().cluster.replicates) fail(host, "a clone talks to the members");
        host.is_clone = false;
        host.past.clear();
        forget_overrides([](const ServerName&) { return true; });
        auto& sponsor = hosts.at((host.number + 1) % hosts.size());
        join(host, sponsor, true);
        wait(20s);
    }
}

// As the alert advises.
void World::resolve_forks() {
    // If all directors are installed anew, no history may be left. The operator then acts on "another configuration".
    const bool are_all_new = std::ranges::count(hosts, 0U, &Host::installations) == 0;
    const auto forked = std::ranges::find_if(hosts, [are_all_new](const Host& host) {
        return has_fork(host) ||
               (are_all_new && std::ranges::any_of(host.daemon->members(), &heartbeat::Member::differs));
    });
    if (forked == hosts.end()) return;
    if (has_fork(*forked) && !may_fork_)
        fail(*forked, "it has a fork, although each revision was made from the one before");
    const auto files = forked->daemon->desired().files->bundle;
    other_files[files->text] = files;
    allow_return(files);
    unconfirmed_.erase(files->hash);  // this apply needs no confirmation
    say(&*forked, "resolves the fork");
    forked->daemon->command(dbus::Apply{files->text, true});
    wait(25s);
}

// ---- one restore beside a healthy director ----------------------------------------------------------------

void World::apply_new_files(Host& host) {
    const auto files = add_files(parsed(config_));
    other_files[files->text] = files;
    host.daemon->command(dbus::Apply{files->text, true});
    wait(15s);
    if (host.files->hash != files->hash) fail(host, "the apply of " + files->text + " fails");
}

// The director starts without the others, and an operator goes back there.
void World::roll_back_apart(Host& host) {
    had_partition_ = is_partitioned = may_fork_ = true;
    on_partition();
    wait(15s);
    host.daemon->command(dbus::Rollback{.rollout = {.scope = dbus::Scope::partial, .user = "rollback"}, .force = true});
    wait(10s);
    is_partitioned = false;
    on_partition();
}

// Random actions rarely come in this order.
void World::run_restore() {
    play({});
    auto& healthy = hosts.front();
    auto& restored = hosts.back();
    apply_new_files(healthy);
    const auto name = name_of(config_.services.front(), config_.services.front().servers.front());
    disturbed_.insert(config_.services.front().servers.front().address.address);
    order_everywhere(healthy, name, {config_.services.front().name + '/' + name.second, dbus::ServerAction::drain},
                     true);
    wait(5s);
    const auto snapshot = image_of(restored);
    apply_new_files(healthy);
    const auto newest = healthy.files->hash;

    restored.downtime = delay(5s);
    restored.clock_error = std::chrono::hours(delays_.between(-48, 48));
    lose_power(restored);
    restore(restored, snapshot);
    served_.clear();
    const bool forks = delays_.chance(50);
    if (forks) roll_back_apart(restored);
    wait(45s);

    if (healthy.files->hash != newest) fail(healthy, "it takes the files of a restored director");
    if (!forks && restored.files->hash != newest) fail(restored, "it does not catch up");
    if (has_fork(healthy) != forks) fail(healthy, forks ? "the fork is no alert" : "it reports a fork");
    check_same_overrides();
}

// ---- rules ------------------------------------------------------------------------------------------------

void World::allow_return(const cluster::Blob& files) {
    returns_[serials_.at(files->hash)] = files_.size();
}

bool World::is_ancestor(std::size_t files, const Host& host) {
    return files < host.firm && host.past.contains(files) && returns_[files] < host.firm;
}

// The director has just made it. A rollback may undo only files that this director has had.
void World::note_revision(const Host& host, const cluster::History::Entry& entry) {
    const auto files = serials_.at(entry.files->hash);
    if (entry.revision.user == "rollback") returns_[files] = std::max(returns_[files], host.newest);
    if (host.past.empty() && files == 1) return;  // an installation with the first files
    may_fork_ |=
        host.firm != last_firm_ || entry.revision.is_local || entry.lapses() || entry.revision.user == "rollback";
    last_firm_ = files;
}

void World::check_history(Host& host, const cluster::Store& store) {
    std::size_t firm = 0;
    for (const auto& entry : store.history) {
        const auto files = serials_.at(entry.files->hash);
        if (!entry.lapses()) firm = files;
        if (revisions_.insert(entry.revision.id).second) note_revision(host, entry);
        host.newest = std::max(host.newest, files);
    }
    if (is_ancestor(firm, host))
        fail(host, fmt::format("it goes back from files {} to their ancestor {}", host.firm - 1, firm - 1));
    if (firm != host.firm) host.firm_since = now;
    host.firm = firm;
    host.past.insert(firm);
}

// Call it when the routers get their configuration.
void World::check_preemption(Host& host, const director::RouterSettings& routers) {
    if (!uses_rollouts || may_fork_ || hosts.size() > 2 || host.installations != 0) return;
    if (std::ranges::none_of(routers.config.routers, &model::VirtualRouter::preempt) || open_applies_ != 0) return;
    const auto& other = hosts.at(1 - host.number);
    const auto files = serials_.at(host.daemon->desired().files->bundle->hash);
    if (!other.may_have_lost_state && !other.had_bad_disk && other.firm_since < host.daemon->started() &&
        is_ancestor(files, other))
        fail(host, "it may preempt with an ancestor of the other director's files");
}

}  // namespace lvs::sim
