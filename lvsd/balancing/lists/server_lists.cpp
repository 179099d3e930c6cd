// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/lists/server_lists.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::director {
namespace {

constexpr Duration kShortestStorePause = std::chrono::milliseconds(100);
constexpr Duration kUnnoticedFailure = std::chrono::seconds(45);
constexpr Duration kComparisonPause = std::chrono::seconds(5);

// "192.0.2.11, 192.0.2.12 and 3 more"
std::string servers_text(const model::ListedServers& servers) {
    constexpr std::size_t kShown = 5;
    if (servers.empty()) return "empty";

    std::vector<std::string> shown;
    for (const auto& each : std::span(servers).first(std::min(servers.size(), kShown)))
        shown.push_back(each.address.port == 0 ? to_string(each.address.address) : to_string(each.address));
    return fmt::format("{}{}", fmt::join(shown, ", "), and_more(servers.size() - shown.size()));
}

model::ListedServers without(const model::ListedServers& servers, const model::ListedServers& others) {
    model::ListedServers rest;
    std::ranges::set_difference(servers, others, std::back_inserter(rest));
    return rest;
}

// A server is on both sides of the sentence if it differs in its weight, its priority or its name.
std::string difference_text(const model::ListedServers& own, const StoredList& theirs) {
    const auto text = [](const model::ListedServers& only) { return only.empty() ? "nothing" : servers_text(only); };
    return fmt::format("{} differs between the directors: this one has {} where {} has {}", to_string(theirs.id),
                       text(without(own, theirs.servers)), theirs.director, text(without(theirs.servers, own)));
}

// "cannot be looked up at 192.0.2.1:53"
std::string failure_text(const model::ListId& id) {
    if (!id.provider.empty()) return "cannot be read";
    return id.name_servers.empty() ? "cannot be looked up" : "cannot be looked up at " + id.name_servers;
}

// Returns the servers of a list that differs from `id` only in its name servers, and is not among `staying`; or null.
const model::ListedServers* find_twin(const auto& lists, const model::ListId& id,
                                      const std::map<model::ListId, model::Resolve>& staying) {
    for (auto each = lists.lower_bound({id.name}); each != lists.end() && each->first.name == id.name; ++each) {
        auto moved = each->first;
        moved.name_servers = id.name_servers;
        if (moved == id && each->second.servers && !staying.contains(each->first)) return &*each->second.servers;
    }
    return nullptr;
}

}  // namespace

void ServerLists::configure(Time now, const model::Config& written) {
    const auto round = static_cast<std::uint32_t>(own_.lists.generation + 1);
    ListsWanted wanted{written.global.checker_user, written.providers};
    std::map<model::ListId, List> next;
    const auto named = lists_in(written);
    for (const auto& [id, resolve] : named) {
        wanted.requests.push_back({id, resolve == model::Resolve::follow, round});
        if (lists_.contains(id)) continue;

        unanswered_.insert(id);
        auto& list = next[id];
        if (const auto* inherited = find_twin(lists_, id, named)) list = {.servers = *inherited, .changed = now};
    }
    for (const auto& request : wanted.requests)
        next.insert(lists_.extract(request.id));
    lists_ = std::move(next);
    own_.lists.replace(std::move(wanted));
    next_comparison_ = written.providers.empty() ? std::nullopt : Deadline(next_comparison_.value_or(now));

    const auto is_gone = [this](const model::ListId& id) { return !lists_.contains(id); };
    std::erase_if(unanswered_, is_gone);
    std::erase_if(problems_.edit(), [&is_gone](const auto& entry) { return is_gone(entry.first); });

    (void)read_stored();
    std::set<model::ListId> unnamed;
    std::ranges::copy_if(stored_ | std::views::keys, std::inserter(unnamed, unnamed.end()), is_gone);
    for (const auto& id : unnamed)
        erase_stored(id);
    for (auto& [id, list] : lists_)
        take_stored(now, id, list);
}

const model::ListedServers* ServerLists::find(const model::ListId& id) const {
    if (const auto found = lists_.find(id); found != lists_.end())
        return found->second.servers ? &*found->second.servers : nullptr;

    return find_twin(lists_, id, {});
}

Time ServerLists::last_change(const model::VirtualService& written) const {
    auto last = Time::min();
    for (const auto& [id, resolve] : lists_in(written))
        last = std::max(last, lists_.at(id).changed);
    return last;
}

bool ServerLists::follows(const model::ListId& id) const {
    const auto& requests = own_.lists.value.requests;
    const auto found = std::ranges::lower_bound(requests, id, {}, &model::ListRequest::id);
    return found != requests.end() && found->id == id && found->follows;
}

bool ServerLists::is_waiting() const {
    return std::ranges::any_of(unanswered_, [this](const model::ListId& id) { return !lists_.at(id).servers; });
}

// ---- answers ----------------------------------------------------------------------------------------------

void ServerLists::retain_unresolved_hosts(model::ListAnswer& answer) const {
    if (!answer.servers || answer.unresolved_hosts.empty()) return;

    auto& servers = *answer.servers;
    const auto is_unresolved = [&answer](const model::ListedServer& server) {
        return std::ranges::count(answer.unresolved_hosts, server.host) != 0;
    };
    if (const auto* before = find(answer.id)) std::ranges::copy_if(*before, std::back_inserter(servers), is_unresolved);

    // The new holder of an address comes first, and stays.
    std::ranges::stable_sort(servers, {}, &model::ListedServer::address);
    const auto repeated = std::ranges::unique(servers, {}, &model::ListedServer::address);
    servers.erase(repeated.begin(), repeated.end());

    if (servers.empty() || servers.size() > model::kMaxListedServers) answer.servers.reset();
}

void ServerLists::on_answer(Time now, model::ListAnswer answer) {
    const auto found = lists_.find(answer.id);
    if (found == lists_.end()) return;

    auto& [id, list] = *found;
    unanswered_.erase(id);
    retain_unresolved_hosts(answer);

    const bool has_other_problem = list.problem != answer.problem;
    const bool has_other_servers = answer.servers && answer.servers != list.servers;
    if (list.has_answer && !answer.servers) list.confirmed = now - longest_silence(id);
    list.problem = std::move(answer.problem);
    list.has_answer = answer.servers.has_value();

    if (has_other_servers) {
        set_servers(id, list, *std::move(answer.servers));
        list.changed = now;
        list.director.clear();
        list.is_stored = false;
        has_unstored_ = true;
    }

    // No later answer may come, and a member may know more.
    if (!list.has_answer) {
        if (!list.is_stored) next_store_ = now;
        take_stored(now, id, list);
    }

    if (list.has_answer && (has_other_servers || has_other_problem)) {
        const auto why = list.problem.empty() ? "" : ": " + list.problem;
        emit(now, id, list.problem.empty() ? Level::notice : Level::warning,
             fmt::format("{} is {}{}", to_string(id), servers_text(*list.servers), why));
    }
    set_problem(now, id, list);
    if (!list.has_answer && has_other_problem) emit(now, id, Level::warning, problems_.value.at(id));
}

// Returns how long the failure of a source can go unnoticed. A server on the network may just stop answering.
Duration ServerLists::longest_silence(const model::ListId& id) const {
    const auto* provider = find_provider(own_.lists.value.providers, id.provider);
    return provider != nullptr && provider->kind == model::ProviderKind::file ? Duration::zero() : kUnnoticedFailure;
}

void ServerLists::set_servers(const model::ListId& id, List& list, model::ListedServers servers) {
    list.servers = std::move(servers);
    list.differs_since.reset();
    list.difference.clear();
    changed_.insert(id);
}

// Consul and CoreDNS deny the name of a service that has no ready instance. That is no fault of the list.
void ServerLists::set_problem(Time now, const model::ListId& id, const List& list) {
    const bool is_scaled_to_zero = id.is_srv && list.has_answer && list.servers->empty();
    if ((list.problem.empty() && list.difference.empty()) || is_scaled_to_zero) {
        if (problems_.value.contains(id)) problems_.edit().erase(id);
        return;
    }

    auto sentence = list.problem.empty() ? list.difference : fmt::format("{}: {}", to_string(id), list.problem);
    if (!list.has_answer) {
        const bool has_servers = list.servers && !list.servers->empty();
        const auto result = has_servers ? "keeping " + servers_text(*list.servers) : "so it gives no server";
        sentence = fmt::format("{} {}, {}: {}", to_string(id), failure_text(id), result, list.problem);
        if (has_servers && !list.director.empty())
            sentence += fmt::format("; {} got that list {} earlier", list.director,
                                    in_words(std::chrono::ceil<std::chrono::seconds>(now - list.changed)));
    }
    problems_.edit()[id] = std::move(sentence);
}

void ServerLists::emit(Time now, const model::ListId& id, Level level, std::string message) {
    if (id.provider.empty())
        out_.emit(now, events::daemon_event(ev::host_name, level, std::move(message), {{"host", id.name}}));
    else
        out_.emit(now, events::daemon_event(ev::server_list, level, std::move(message), {{"list", to_string(id)}}));
}

// ---- the stored lists -------------------------------------------------------------------------------------

void ServerLists::update(Time now) {
    if (read_stored())
        for (auto& [id, list] : lists_)
            take_stored(now, id, list);
    if (has_unstored_ && now >= next_store_) store(now);
    if (has_come(next_comparison_, now)) compare_with_members(now);
}

void ServerLists::on_phase(Time now, Phase phase) {
    if (phase != Phase::stopping) return;
    next_store_ = now;
    update(now);
}

Deadline ServerLists::deadline() const {
    return earliest({has_unstored_ ? Deadline(next_store_) : std::nullopt, next_comparison_});
}

// Returns true if the items have changed.
bool ServerLists::read_stored() {
    if (!read_.catch_up(replica_.shared().generation<StoredList>())) return false;

    stored_.clear();
    for (const auto& item : replica_.shared().all<StoredList>())
        stored_.emplace(item.value.id, item);
    return true;
}

// Two directors can have stored a list at the same time. Returns null if none has.
const cluster::Item<StoredList>* ServerLists::newest_stored(const model::ListId& id) const {
    const cluster::Item<StoredList>* newest = nullptr;
    for (auto [each, end] = stored_.equal_range(id); each != end; ++each)
        if (newest == nullptr || each->second.added > newest->added) newest = &each->second;
    return newest;
}

void ServerLists::erase_stored(const model::ListId& id) {
    for (auto [each, end] = stored_.equal_range(id); each != end; ++each)
        replica_.shared().erase(each->second.id);
    stored_.erase(id);
}

// A member erases a list when its own configuration drops it, and a join empties the set. This director then stores
// the list again. It never overwrites a list only because that differs: members may get different answers for ever.
void ServerLists::take_stored(Time now, const model::ListId& id, List& list) {
    const auto* newest = newest_stored(id);
    if (newest == nullptr && list.servers) {
        list.is_stored = false;
        has_unstored_ = true;
    }
    if (newest == nullptr || list.has_answer || newest->added <= std::max(list.changed, list.confirmed)) return;

    list.changed = newest->added;
    list.is_stored = true;
    if (list.servers == newest->value.servers) return;

    set_servers(id, list, newest->value.servers);
    list.director = newest->value.director;
    set_problem(now, id, list);
}

void ServerLists::store(Time now) {
    for (auto& [id, list] : lists_) {
        if (!list.servers || list.is_stored) continue;
        list.is_stored = true;

        const auto* newest = newest_stored(id);
        if (newest != nullptr && (newest->added > list.changed || newest->value.servers == list.servers)) continue;

        erase_stored(id);
        const StoredList value{id, *list.servers, list.director.empty() ? replica_.name() : list.director};
        stored_.emplace(
            id, cluster::Item<StoredList>{replica_.shared().add(list.changed, value), list.changed, value, nullptr});
    }

    has_unstored_ = false;
    read_.catch_up(replica_.shared().generation<StoredList>());
    next_store_ = now + store_pause();
}

Duration ServerLists::store_pause() const {
    std::size_t servers = 0;
    for (const auto& [id, list] : lists_)
        if (list.servers) servers += list.servers->size();
    return std::max(kShortestStorePause, kStorePausePerServer * static_cast<std::int64_t>(servers));
}

// ---- the lists of the members -----------------------------------------------------------------------------

void ServerLists::compare_with_members(Time now) {
    next_comparison_ = now + kComparisonPause;

    // An absent member could not store that its list has changed back.
    std::set<std::string> connected;
    for (const auto& member : replica_.members())
        if (member.is_connected) connected.insert(member.name);

    const auto until_stored = store_pause();
    for (auto& [id, list] : lists_) {
        const auto* provider = find_provider(own_.lists.value.providers, id.provider);
        if (provider == nullptr) continue;

        const bool is_current = list.has_answer && list.is_stored && follows(id);
        const auto* theirs = is_current ? newest_stored(id) : nullptr;
        const bool differs =
            theirs != nullptr && connected.contains(theirs->value.director) && theirs->value.servers != list.servers;
        list.differs_since = differs ? Deadline(list.differs_since.value_or(now)) : std::nullopt;

        const auto until_read = provider->kind == model::ProviderKind::http ? provider->interval : Duration::zero();
        const auto patience = longest_silence(id) + until_read + until_stored + kComparisonPause;
        const bool has_lasted = differs && now - *list.differs_since > patience;
        set_difference(now, id, list, has_lasted ? difference_text(*list.servers, theirs->value) : "");
    }
}

void ServerLists::set_difference(Time now, const model::ListId& id, List& list, std::string difference) {
    if (difference == list.difference) return;

    if (!difference.empty()) emit(now, id, Level::warning, difference);
    list.difference = std::move(difference);
    set_problem(now, id, list);
}

// ---- the status -------------------------------------------------------------------------------------------

void ServerLists::describe(Readings& readings) const {
    struct Failure {
        const std::string* first = nullptr;
        std::size_t lists = 0;
    };
    std::map<std::string, Failure> by_provider;
    for (const auto& [id, sentence] : problems_.value) {
        auto& failure = by_provider[id.provider];
        if (failure.first == nullptr) failure.first = &sentence;
        ++failure.lists;
    }

    for (const auto& [provider, failure] : by_provider) {
        const auto more = failure.lists == 1 ? "" : fmt::format("; and {} more", failure.lists - 1);
        readings.problems.push_back(
            {provider.empty() ? status::Cause::lookup : status::Cause::provider, *failure.first + more, provider});
    }
}

}  // namespace lvs::director
