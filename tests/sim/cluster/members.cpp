// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operators of a cluster with a key, and the rules for it: members that can talk end with the same configuration,
// overrides and key; no acknowledged drain is lost; a failed apply leaves the former configuration everywhere.
#include <algorithm>
#include <boost/json.hpp>

#include "lvsd/balancing/engine/convert.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

using dbus::Scope;

std::optional<engine::AdminOverride> admin_of(const Host& host, const ServerName& name) {
    const auto& desired = host.daemon->desired();
    for (const auto& service : desired.config->services) {
        auto servers = service.servers;
        if (service.sorry_server) servers.push_back(*service.sorry_server);
        for (const auto& server : servers)
            if (const auto found = desired.handoff->overrides.find({service.name, server.address});
                found != desired.handoff->overrides.end() && name_of(service, server) == name)
                return found->second.admin;
    }
    return std::nullopt;
}

// The overrides of the cluster, and the added servers.
std::set<std::string> orders_of(const Host& host) {
    std::set<std::string> out;
    const auto& desired = host.daemon->desired();
    for (const auto& [server, value] : desired.handoff->overrides)
        for (const auto order : {value.admin ? value.admin->order : 0, value.weight ? value.weight->order : 0})
            if (order != 0) out.insert(fmt::format("{}/{}: {:x}", server.first, to_string(server.second), order));
    for (const auto& service : host.daemon->status().services)
        for (const auto& server : service.servers)
            if (server.is_added) out.insert(fmt::format("{}/{} is added", service.name, to_string(server.address)));
    return out;
}

}  // namespace

std::vector<cluster::Item<director::AddedServer>> added_servers(const Host& host) {
    cluster::ReplicatedSet set;
    (void)set.merge(
        {}, cluster::decode<cluster::SetState>(host.daemon->desired().handoff->orders).value_or(cluster::SetState{}));
    return set.all<director::AddedServer>();
}

// ---- commands ---------------------------------------------------------------------------------------------

void World::make_cluster() {
    for (auto& host : hosts)
        if (host.number != 0) join(host, hosts.front(), certificates.is_on());
}

void World::join(Host& host, Host& sponsor, bool force) {
    const dbus::ClusterInit init{to_string(address_of(sponsor))};
    certificates.joining = &host;
    sponsor.daemon->command(init, [this, &host, init, force](const dbus::Answer& answer) {
        const std::string token(boost::json::parse(answer.text).at("token").as_string());
        host.daemon->command(dbus::ClusterJoin{init.address, token, force}, [this, &host](const dbus::Answer& joined) {
            if (joined.error) fail(host, "the join fails: " + joined.error_text);
        });
    });
    wait(5s);
    certificates.joining = nullptr;
}

// The operator edits lvsd's own file, or names another.
void World::apply_everywhere(Host& host, Random& random, Edit wanted) {
    const auto files = edited_files(random, wanted);
    const bool is_in_place = random.chance(40) && !host.before_edit && host.daemon->is_idle();
    // Without members lvsd would write no file, and go back at its next start.
    if (has_snapshots_ && !is_in_place && host.daemon->desired().cluster.value.members.empty()) return;
    dbus::Apply command{is_in_place ? "" : files->text, random.chance(80)};
    command.rollout.scope = random.chance(30) ? Scope::partial : Scope::cluster;
    if (random.chance(25)) command.rollout.confirm_within = random.chance(50) ? 3s : 20s;
    if (command.rollout.confirm_within != Duration{}) unconfirmed_.insert(files->hash);
    other_files[files->text] = files;
    if (is_in_place) host.before_edit = std::pair(std::exchange(host.files, files), files);
    say(nullptr, fmt::format("apply {}{}{}", files->text, is_in_place ? " in place" : "",
                             command.rollout.confirm_within != Duration{} ? " with --confirm" : ""));
    last_apply_ = files->hash;
    const bool is_alone = open_applies_++ == 0;
    host.daemon->command(command, [=, this, &host](const dbus::Answer& answer) {
        --open_applies_;
        if (answer.error) {
            if (!is_in_place || is_alone) failed_.insert(files->hash);
            if (is_in_place) undo_edit(host);
            return;
        }
        if (is_in_place) host.before_edit.reset();
        const auto whole = boost::json::parse(answer.text);
        if (has_snapshots_ && !whole.as_object().contains("directors")) return;  // it knows no member
        if (!is_alone || last_apply_ != files->hash || command.rollout.confirm_within != Duration{} || had_partition_)
            return;
        for (const auto& each : whole.at("directors").as_array())
            if (const auto& other = hosts.at(static_cast<std::size_t>(each.at("name").as_string().back() - '0'));
                each.at("result") == "applied" && other.files->hash != files->hash)
                fail(other, "the apply is reported as done, but the files are not there");
    });
    if (random.chance(30))
        at(now + delay(random.chance(50) ? 100ms : 600ms), [this, seed = random.next()] { interrupt(Random(seed)); });
}

// At any step of an apply.
void World::interrupt(Random random) {
    constexpr std::array kKinds{Action::Kind::crash, Action::Kind::power_loss, Action::Kind::restart,
                                Action::Kind::partition, Action::Kind::reload};
    if (!is_healed_) act({pick(random, kKinds), random.next()});
}

void World::undo_edit(Host& host) {
    if (const auto edit = std::exchange(host.before_edit, {}); edit && host.files == edit->second)
        host.files = edit->first;
}

// Files that an operator leaves on the disk count at a start, unless lvsd knows that they are those of an open apply.
void World::before_start(Host& host, const cluster::Store& store) {
    const auto is_firm = [&](const auto& entry) { return serials_.at(entry.files->hash) == host.firm; };
    if (host.had_bad_disk && std::ranges::none_of(store.history, is_firm)) host.firm = 0;  // its disk never had it
    const auto has_them = [&host](const auto& entry) { return entry.files->hash == host.files->hash; };
    if (host.before_edit && store.disk.proposed != host.files->hash && std::ranges::none_of(store.history, has_them))
        undo_edit(host);
}

void World::command_cluster(Action::Kind kind, Host& host, Random& random) {
    if (kind == Action::Kind::rekey && has_snapshots_) return;  // it would lock a restored director out
    if (kind == Action::Kind::rekey) return host.daemon->command(dbus::ClusterRekey{});
    if (kind == Action::Kind::added_server) {
        const auto& services = host.daemon->desired().config->services;
        if (services.empty()) return;
        const auto address = server_address(random.between(20, 21));
        const auto target = fmt::format("{}/{}:80", pick(random, services).name, to_string(address));
        const bool adds = random.chance(60);
        say(nullptr, (adds ? "add " : "remove ") + target);
        forget_overrides([&address](const ServerName& name) { return name.second == to_string(address) + ":80"; });
        if (adds) return host.daemon->command(dbus::AddServer{target});
        return host.daemon->command(dbus::RemoveServer{target, true});
    }
    if (!uses_rollouts) return;
    unconfirmed_.clear();
    served_.clear();
    last_apply_ = 0;
    ++open_applies_;
    dbus::Command command = dbus::Rollback{.rollout = {.scope = Scope::partial, .user = "rollback"}, .force = true};
    if (kind == Action::Kind::confirm) command = dbus::Confirm{};
    host.daemon->command(command, [this](const dbus::Answer&) { --open_applies_; });
}

// ---- overrides --------------------------------------------------------------------------------------------

void World::forget_overrides(const std::function<bool(const ServerName&)>& fits) {
    ++order_count_;
    for (auto& host : hosts)
        std::erase_if(host.overrides, [&fits](const auto& entry) { return fits(entry.first); });
    std::erase_if(drains_, [&fits](const auto& entry) { return fits(entry.first); });
}

// An order ends a drain only if its director has one. Otherwise it has not heard of the drain, and the drain wins.
void World::order_everywhere(Host& host, const ServerName& name, dbus::OverrideServer command, bool takes_out) {
    const bool is_weight = command.action == dbus::ServerAction::weight;
    const auto known = drains_.extract(name);
    const auto own = host.daemon->desired().is_running() ? admin_of(host, name) : std::nullopt;
    const bool stays = is_weight || (host.daemon->is_idle() && !own && is_partitioned && !command.is_local && known &&
                                     known.mapped() > partition_changed_);
    forget_overrides([&name](const ServerName& each) { return each == name; });
    if (known && stays) drains_.emplace(name, known.mapped());
    if (command.is_local) has_local_overrides_ = true;
    if (!takes_out || command.expires != Duration{} || has_local_overrides_ || !host.daemon->is_idle())
        return host.daemon->command(std::move(command));
    if (has_snapshots_ && host.number == 0) command.expires = 3h;  // after the end of the history
    host.daemon->command(
        std::move(command), [this, name, given = now, count = order_count_](const dbus::Answer& answer) {
            if (!answer.error && count == order_count_ && boost::json::parse(answer.text).at("stored") == true)
                drains_.emplace(name, given);
        });
}

// A director that was away gets the drains before its routers start.
void World::check_returned(Host& host, Time started) {
    if (is_partitioned || partition_changed_ + 5s > started || is_slow_link_ || has_local_overrides_) return;
    if (host.is_clone) return;  // it must not talk to the members
    for (const auto& [name, given] : drains_)
        for (const auto& other : hosts)
            if (&other != &host && !other.is_clone && other.daemon && other.daemon->is_idle() &&
                other.daemon->started() < started && other.key == host.key && given + 1s < started &&
                admin_of(other, name) && !admin_of(host, name) &&
                other.daemon->desired().files->bundle->hash == host.daemon->desired().files->bundle->hash)
                fail(host, "it may become master without the drain of " + name.second);
}

// ---- configurations ---------------------------------------------------------------------------------------

void World::check_written(Host& host, const cluster::Blob& files) {
    if (failed_.contains(files->hash)) fail(host, "it writes " + files->text + ", although their apply has failed");
}

void World::check_agreement() {
    const auto& first = hosts.front();
    const bool may_have_lost_state = std::ranges::any_of(hosts, &Host::had_bad_disk);
    for (auto& host : hosts) {
        const auto& files = *host.daemon->desired().files->bundle;
        if (!uses_rollouts || may_have_lost_state) continue;
        if (files.hash != first.daemon->desired().files->bundle->hash)
            fail(host, "it has another configuration than d0");
        if (failed_.contains(files.hash))
            fail(host, "it runs with " + files.text + ", although their apply has failed");
        if (unconfirmed_.contains(files.hash))
            fail(host, "it runs with " + files.text + ", which nobody has confirmed");
        if (host.files->hash != files.hash && !host.before_edit) fail(host, "its disk does not have " + files.text);
    }
}

void World::check_same_overrides() {
    const auto& first = hosts.front();
    for (auto& host : hosts) {
        const auto members = host.daemon->status().cluster.members();
        if (std::ranges::count(members, true, &status::Member::is_connected) + 1 != std::ssize(hosts))
            fail(host, "a member is not connected");
        if (host.key != first.key) fail(host, "it has another key than d0");
        if (has_local_overrides_ || host.may_have_lost_state) continue;
        if (!first.may_have_lost_state && orders_of(host) != orders_of(first))
            fail(host, fmt::format("it has {{{}}}, but d0 has {{{}}}", fmt::join(orders_of(host), ", "),
                                   fmt::join(orders_of(first), ", ")));
        for (const auto& [name, given] : drains_)
            if (!admin_of(host, name)) fail(host, "the drain of " + name.second + " is lost");
    }
}

}  // namespace lvs::sim
