// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/member.hpp"

#include <algorithm>

#include "lvsd/config/model/limits.hpp"

namespace lvs::heartbeat {
namespace {

constexpr Duration kForget = std::chrono::minutes(1);  // paths and roles expire after this much silence

}  // namespace

bool Window::accept(std::uint64_t counter) {
    if (counter == 0) return false;

    if (counter > highest_) {
        const auto step = counter - highest_;
        seen_ = (step < 64 ? seen_ << step : 0) | 1U;
        highest_ = counter;
        return true;
    }

    const auto back = highest_ - counter;
    if (back >= 64 || (seen_ >> back & 1U) != 0) return false;
    seen_ |= std::uint64_t{1} << back;
    return true;
}

bool RemoteStates::learn(Time now, std::uint64_t counter, std::span<const ElectionState> states) {
    last_seen_ = now;

    bool has_changed = false;
    for (const auto& state : states) {
        if (entries_.size() == kMaxRoles && !entries_.contains(state.group)) continue;
        auto& entry = entries_[state.group];
        if (counter <= entry.counter) continue;

        has_changed |= entry.counter == 0 || entry.state != state;
        entry = {state, now, counter};
    }
    return has_changed;
}

void RemoteStates::confirm(Time now, std::uint64_t counter) {
    for (auto& [group, entry] : entries_) {
        entry.last_seen = now;
        entry.counter = counter;
    }
}

bool RemoteStates::forget_old(Time last_word) {
    const auto is_old = [last_word](const auto& each) { return last_word - each.second.last_seen > kSilence; };
    return std::erase_if(entries_, is_old) != 0;
}

const ElectionState* RemoteStates::find(std::uint64_t group) const {
    const auto found = entries_.find(group);
    return found == entries_.end() ? nullptr : &found->second.state;
}

std::map<std::uint64_t, ElectionState> RemoteStates::all() const {
    std::map<std::uint64_t, ElectionState> states;
    for (const auto& [group, entry] : entries_)
        states.emplace(group, entry.state);
    return states;
}

void Known::begin(std::uint64_t with_session, std::uint64_t with_nonce) {
    session = with_session;
    nonce = with_nonce;
    window = {};
    roles.clear();
    choices.clear();
    sources.clear();
    election_states = {};
    held.reset();
    has_our_tables.reset();
    ours = 0;
    theirs = 0;
}

void Known::record_arrival(Time now, const Arrival& arrival, bool is_answer) {
    auto& paths = member.paths;
    auto path = std::ranges::find_if(paths, [&arrival](const Path& known) {
        return known.address == arrival.source && known.interface == arrival.interface;
    });

    member.last_seen = now;
    if (path == paths.end()) {
        if (paths.size() == kMaxPaths) paths.erase(std::ranges::min_element(paths, {}, &Path::last_seen));
        path = paths.insert(paths.end(), {arrival.source, arrival.interface, {}, {}, now});
    }

    path->last_seen = now;
    if (is_answer) path->answered = now;
}

bool Known::learn(Time now, const Report& report) {
    const auto number = [](const RemoteRole& known) { return known.role.router; };
    for (const auto& role : report.roles) {
        const auto place = std::ranges::lower_bound(roles, role.router, {}, number);
        if (place == roles.end() || place->role != role) held.reset();

        if (place != roles.end() && place->role.router == role.router)
            *place = {role, now};
        else if (roles.size() < kMaxRoles)
            roles.insert(place, {role, now});
    }

    member.config_since = now - report.config_age;
    auto said = report;
    said.config_age = {};
    said.roles.clear();
    if (said == member.last_report) return false;
    member.last_report = std::move(said);
    return true;
}

bool Known::learn(Time now, std::span<const Choice> reported) {
    bool has_changed = false;
    for (const auto& choice : reported) {
        const auto known = choices.find(choice.service);
        if (known == choices.end() && choices.size() == model::kMaxChoices) continue;
        has_changed |= known == choices.end() || known->second.first != choice;
        choices[choice.service] = {choice, now};
    }

    if (has_changed) held.reset();
    return has_changed;
}

bool Known::learn(Time now, std::span<const AdvertSource> reported) {
    bool has_changed = false;
    for (const auto& source : reported) {
        const auto known = sources.find(source.router);
        if (known == sources.end() && sources.size() == kMaxRoles) continue;
        has_changed |= known == sources.end() || known->second.first != source;
        sources[source.router] = {source, now};
    }

    if (has_changed) held.reset();
    return has_changed;
}

Tables Known::tables() const {
    Tables tables;
    for (const auto& each : roles)
        tables.roles.push_back(each.role);
    for (const auto& [service, entry] : choices)
        tables.choices.push_back(entry.first);
    for (const auto& [router, entry] : sources)
        tables.sources.push_back(entry.first);
    for (auto& [group, state] : election_states.all())
        tables.election_states.push_back(std::move(state));
    return tables;
}

std::uint64_t Known::held_digest() {
    if (!held) held = digest_of(tables());
    return *held;
}

void Known::confirm(Time now, std::uint64_t counter) {
    for (auto& each : roles)
        each.last_seen = now;
    for (auto& [service, entry] : choices)
        entry.second = now;
    for (auto& [router, entry] : sources)
        entry.second = now;
    election_states.confirm(now, counter);
}

bool Known::lacks_hellos(const std::string& interface) const {
    const auto last = hellos.find(interface);
    return last == hellos.end() || member.last_seen - std::max(last->second, member.since) > kSilence;
}

// The last report of a master that has died says "master", too.
bool Known::is_second_master(std::uint64_t router) const {
    const auto both = std::ranges::find(contests, router, &Contest::router);
    if (both == contests.end()) return false;
    const auto found =
        std::ranges::lower_bound(roles, router, {}, [](const RemoteRole& known) { return known.role.router; });
    return found != roles.end() && found->last_seen > both->since;
}

bool Known::forget_choices(Time now) {
    const auto count =
        std::erase_if(choices, [now](const auto& entry) { return now - entry.second.second > kSilence; });
    if (count != 0) held.reset();
    return count != 0;
}

void Known::forget_old(Time now, std::span<const Network> networks) {
    auto count = std::erase_if(roles, [now](const RemoteRole& role) { return now - role.last_seen > kForget; });
    count += std::erase_if(sources, [now](const auto& entry) { return now - entry.second.second > kSilence; });
    if (election_states.forget_old(member.last_seen) || count != 0) held.reset();

    const auto newest = best_path();
    std::erase_if(member.paths, [&](const Path& path) {
        const bool is_configured = std::ranges::count(addresses, path.address) != 0 &&
                                   std::ranges::count(networks, path.interface, &Network::interface) != 0;
        return now - path.last_seen > kForget && path != newest && !is_configured;
    });
}

const Path& Known::best_path() const {
    return *std::ranges::max_element(member.paths, {}, &Path::last_seen);
}

bool Known::contest(Time now, std::span<const std::uint64_t> mastered) {
    std::vector<Contest> found;
    member.contested.clear();
    for (const auto& [role, last_seen] : roles) {
        const bool is_master =
            role.role == RouterRole::master && now - last_seen <= kSilence && member.state == PeerState::present;
        if (!is_master || !std::ranges::binary_search(mastered, role.router)) continue;

        const auto before = std::ranges::find(contests, role.router, &Contest::router);
        found.push_back(before != contests.end() ? *before : Contest{role.router, now});
        if (last_seen - found.back().since >= kContest) member.contested.push_back(role.router);
    }

    contests = std::move(found);
    return !member.contested.empty();
}

}  // namespace lvs::heartbeat
