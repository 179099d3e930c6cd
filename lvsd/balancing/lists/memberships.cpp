// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/lists/memberships.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "lvsd/config/config.hpp"

namespace lvs::director {
namespace {

// Gives the service an entry for each of its own lists. Returns their usable servers by RealServer::host of the entry.
std::map<std::string, model::ListedServers> add_own_lists(model::VirtualService& service, const OwnLists& own,
                                                          std::vector<std::string>& notes) {
    if (own.empty()) return {};

    std::map<std::string, model::ListedServers> usable;
    const config::AddedServerRules rules(service);
    for (const auto& [route, servers] : own) {
        const auto added = config::add_own_list(service, route);
        auto& list = usable[model::own_list_name(route)];
        for (const auto& server : servers) {
            if (const auto valid = added ? rules.validate(server.address) : added; valid)
                list.push_back(server);
            else
                notes.push_back(fmt::format("{}/{} was added at run time, and is not used: {}", service.name,
                                            to_string(server.address), valid.error().context));
        }
    }
    return usable;
}

const OwnLists& own_lists_in(const AddedLists& added, const std::string& service) {
    static const OwnLists none;
    const auto found = added.by_service.find(service);
    return found != added.by_service.end() ? found->second : none;
}

}  // namespace

// Chooses the servers of one entry.
class Memberships::Selection {
public:
    // The engine has the service under `running_name`.
    Selection(Time now, const engine::Engine& engine, const std::string& running_name,
              const model::VirtualService& service, const model::RealServer& entry)
        : now_(now), engine_(engine), running_name_(running_name), service_(service), entry_(entry) {}

    // `before` is the last result for this entry.
    [[nodiscard]] std::vector<Member> of(const model::ListedServers& listed, const std::vector<Member>& before) const {
        std::vector<Member> members;
        for (const auto& server : listed)
            if (!server.is_terminating) members.push_back({server});
        if (are_enough(members)) return members;

        std::set<Endpoint> addresses;
        for (const auto& server : listed) {
            addresses.insert(server.address);
            if (server.is_terminating) members.push_back({server});
        }

        const bool is_replacement = gains_server(listed, before);
        for (auto member : before) {
            if (addresses.contains(member.server.address) || !may_stay(member, is_replacement)) continue;
            member.server.is_terminating = true;
            member.deadline = member.deadline.value_or(now_ + service_.drain_timeout);
            if (now_ < *member.deadline) members.push_back(std::move(member));
        }
        return members;
    }

private:
    [[nodiscard]] const engine::ServerStatus* status_of(const model::ListedServer& server) const {
        return engine_.server({running_name_, address_of(entry_, server)});
    }

    // If an operator has drained all ready servers, the leaving ones must not undo that.
    [[nodiscard]] bool are_enough(const std::vector<Member>& ready) const {
        if (ready.empty()) return false;
        if (service_.select == model::Select::one) return true;

        const auto is_drained = [this](const Member& each) {
            const auto* status = status_of(each.server);
            return status != nullptr && status->overrides.admin;
        };
        const auto can_serve = [&](const Member& each) {
            const auto* status = status_of(each.server);
            return status == nullptr ? entry_.checks.empty() : status->is_healthy && !is_drained(each);
        };
        return std::ranges::any_of(ready, can_serve) || std::ranges::all_of(ready, is_drained);
    }

    [[nodiscard]] static bool gains_server(const model::ListedServers& listed, const std::vector<Member>& before) {
        std::set<Endpoint> known;
        for (const auto& member : before)
            known.insert(member.server.address);
        return std::ranges::any_of(listed, [&known](const auto& each) { return !known.contains(each.address); });
    }

    // Judges a server that the list does not have.
    [[nodiscard]] bool may_stay(const Member& member, bool is_replacement) const {
        // After a restart the engine does not have the server yet, and then its health is unknown for a moment.
        const auto* status = status_of(member.server);
        if (status == nullptr) return member.deadline && engine_.config().services.empty();

        const auto has_failed = [this](model::CheckId id) { return engine_.is_in_transition(id); };
        if (status->overrides.admin || std::ranges::any_of(status->checks, has_failed)) return false;
        if (member.deadline) return status->is_healthy || status->state == engine::ServerState::starting;

        // The source has announced its end, or an operator has decided it by a command or by a reload.
        if (member.server.is_terminating) return false;
        if (entry_.source == model::ServerSource::command) return is_replacement && status->is_healthy;
        return entry_.resolve == model::Resolve::follow && status->is_healthy;
    }

    const Time now_;
    const engine::Engine& engine_;
    const std::string& running_name_;
    const model::VirtualService& service_;
    const model::RealServer& entry_;
};

Memberships::Memberships(const ServerLists& lists, const engine::Engine& engine,
                         const std::vector<DepartedServer>& departed)
    : lists_(lists), engine_(engine) {
    for (const auto& each : departed)
        services_[each.service].entries[{each.entry, each.entry_address}].push_back({each.server, each.deadline});
}

// ---- the servers of a service -----------------------------------------------------------------------------

// Returns the name under which the engine has each service. It is empty for a new one.
std::vector<std::string> Memberships::former_names(const model::Config& config) const {
    std::vector<std::string> names;
    const auto& running = engine_.config().services;
    if (running.empty() || services_.empty()) {
        std::ranges::transform(config.services, std::back_inserter(names), &model::VirtualService::name);
        return names;
    }

    for (const auto position :
         model::predecessors(engine::identities_of(running), engine::identities_of(config.services)))
        names.push_back(position ? running[*position].name : "");
    return names;
}

Memberships::Membership Memberships::fill(Time now, model::VirtualService& service, const std::string& former_name,
                                          const Sources& sources) const {
    Membership next;
    const auto own = add_own_lists(service, own_lists_in(sources.added, service.name), next.notes);
    if (!has_lists(service)) return next;

    const model::ListedServers none;
    const auto listed_for = [&](const model::RealServer& entry) -> const model::ListedServers& {
        if (entry.source == model::ServerSource::command) return own.at(entry.host);

        const auto id = list_of(entry);
        const auto* servers = sources.tried.contains(id) ? &sources.tried.at(id) : lists_.find(id);
        return servers != nullptr ? *servers : none;
    };

    const auto former = services_.find(former_name);
    const auto servers_of = [&](const model::RealServer& entry) {
        const std::pair key(entry.host, entry.address);
        const auto& listed = listed_for(entry);
        auto& members = next.entries[key];
        if (former != services_.end() && former->second.entries.contains(key)) members = former->second.entries.at(key);
        if (!is_up_to_date_) std::erase_if(members, [](const Member& each) { return !each.deadline; });

        members = Selection(now, engine_, former_name, service, entry).of(listed, members);
        next.has_leaving |= std::ranges::any_of(listed, &model::ListedServer::is_terminating);

        model::ListedServers servers;
        for (const auto& member : members) {
            servers.push_back(member.server);
            next.has_leaving |= member.deadline.has_value();
            next.deadline = earliest({next.deadline, member.deadline});
        }
        return servers;
    };

    service = with_servers(service, sources.providers, servers_of, next.faults);
    return next;
}

void Memberships::record(const std::string& service, Membership membership) {
    if (membership.has_leaving || unsettled_.contains(service)) ++departures_;
    if (membership.has_leaving)
        unsettled_.try_emplace(service);
    else
        unsettled_.erase(service);

    faulty_.erase(service);
    services_.erase(service);
    if (membership.entries.empty() && membership.notes.empty()) return;

    if (!membership.faults.empty() || !membership.notes.empty()) faulty_.insert(service);
    services_.emplace(service, std::move(membership));
}

void Memberships::update(Time now, model::VirtualService& service, const std::vector<model::Provider>& providers) {
    const auto name = service.name;
    record(name, fill(now, service, name, {providers, added_, {}}));
}

void Memberships::configure(Time now, model::Config& config, AddedLists added) {
    added_ = std::move(added);
    users_.clear();

    const auto names = former_names(config);
    std::vector<Membership> memberships;
    for (auto& service : config.services) {
        for (const auto& [list, resolve] : lists_in(service))
            users_[list].insert(service.name);
        memberships.push_back(fill(now, service, names[memberships.size()], {config.providers, added_, {}}));
    }

    ++departures_;
    services_.clear();
    unsettled_.clear();
    faulty_.clear();
    for (std::size_t i = 0; i < memberships.size(); ++i)
        record(config.services[i].name, std::move(memberships[i]));
}

void Memberships::preview(Time now, model::Config& config, const AddedLists& added,
                          const model::ListContents& tried) const {
    const auto names = former_names(config);
    for (std::size_t i = 0; i < names.size(); ++i)
        (void)fill(now, config.services[i], names[i], {config.providers, added, tried});
}

// ---- the services that need an update ---------------------------------------------------------------------

std::set<std::string> Memberships::set_added(AddedLists added) {
    std::set<std::string> changed;
    for (const auto* lists : {&added_, &added})
        for (const auto& [service, own] : lists->by_service)
            if (own_lists_in(added_, service) != own_lists_in(added, service)) changed.insert(service);

    added_ = std::move(added);
    return changed;
}

const OwnLists& Memberships::own_lists(const std::string& service) const {
    return own_lists_in(added_, service);
}

std::set<std::string> Memberships::users_of(const model::ListId& list) const {
    const auto found = users_.find(list);
    return found != users_.end() ? found->second : std::set<std::string>();
}

// A single failed run changes no generation of a service, but ends a server that its list has lost.
std::set<std::string> Memberships::take_unsettled(Time now) {
    const bool has_new_runs = runs_.catch_up(engine_.run_generation());

    std::set<std::string> names;
    for (auto& [name, seen] : unsettled_) {
        const auto& deadline = services_.at(name).deadline;
        const bool has_other_health = seen.catch_up(engine_.service(name)->generation);
        if (has_other_health || (deadline && has_new_runs) || has_come(deadline, now)) names.insert(name);
    }
    return names;
}

Deadline Memberships::deadline() const {
    Deadline due;
    for (const auto& [name, seen] : unsettled_)
        due = earliest({due, services_.at(name).deadline});
    return due && runs_.is_behind(engine_.run_generation()) ? kAtOnce : due;
}

// ---- the handoff and the status ---------------------------------------------------------------------------

std::vector<DepartedServer> Memberships::departed() const {
    std::vector<DepartedServer> servers;
    for (const auto& [name, seen] : unsettled_)
        for (const auto& [entry, members] : services_.at(name).entries)
            for (const auto& member : members)
                if (member.deadline)
                    servers.push_back({name, entry.first, entry.second, member.server, *member.deadline});
    return servers;
}

void Memberships::describe(Readings& readings) const {
    std::ranges::copy(added_.notes, std::back_inserter(readings.daemon.notes));
    for (const auto& name : faulty_) {
        const auto& membership = services_.at(name);
        std::ranges::copy(membership.notes, std::back_inserter(readings.daemon.notes));
        for (const auto& sentence : membership.faults.refused)
            readings.problems.push_back({status::Cause::server_refused, sentence, name});
        for (const auto& sentence : membership.faults.conflicts)
            readings.problems.push_back({status::Cause::name_conflict, sentence});
    }
}

}  // namespace lvs::director
