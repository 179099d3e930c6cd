// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/requests.hpp"

#include <set>

namespace lvs::providers {

void Requests::configure(Time now, std::vector<model::Provider> providers,
                         const std::vector<model::ListRequest>& requests) {
    std::set<model::ListId> wanted;
    for (const auto& request : requests)
        wanted.insert(request.id);

    const auto is_unwanted = [&wanted](const auto& entry) { return !wanted.contains(entry.first); };
    for (const auto& entry : entries_)
        if (is_unwanted(entry)) commands_.emplace_back(wire::Forget{entry.first});
    std::erase_if(entries_, is_unwanted);
    std::erase_if(answers_, is_unwanted);
    if (entries_.empty()) deadline_.reset();

    // lvsd applies `networks` itself, so a change of them is no reason to connect again.
    for (auto& provider : providers)
        provider.networks = {};
    if (providers != providers_) commands_.emplace_back(wire::Providers{providers});
    providers_ = std::move(providers);

    for (const auto& request : requests)
        update(now, request);
}

void Requests::update(Time now, const model::ListRequest& request) {
    const auto [place, is_new] = entries_.try_emplace(request.id);
    auto& entry = place->second;
    const bool is_new_round = is_new || entry.round != request.round;
    const bool was_watched = !is_new_round && entry.is_watched();

    if (is_new_round) {
        entry = {.round = request.round, .due = now + kAnswerTimeout};
        answers_.erase(request.id);
        if (!deadline_) deadline_ = entry.due;
    }
    entry.follows = request.follows;

    if (!was_watched && entry.is_watched()) commands_.emplace_back(wire::Watch{request.id, request.round});
    if (was_watched && !entry.is_watched()) commands_.emplace_back(wire::Forget{request.id});
}

void Requests::on_new_worker() {
    partial_.reset();
    commands_ = {wire::Providers{providers_}};
    for (const auto& [id, entry] : entries_)
        if (entry.is_watched()) commands_.emplace_back(wire::Watch{id, entry.round});
}

Result<void> Requests::on_piece(wire::Piece piece) {
    auto& answer = piece.answer;
    if (partial_) {
        if (answer.id != partial_->id || answer.round != partial_->round || !answer.servers)
            return fail(std::errc::bad_message, "a piece of another answer");
        std::ranges::move(*answer.servers, std::back_inserter(*partial_->servers));
        answer.servers = std::move(partial_->servers);
        partial_.reset();
    }

    if (!piece.is_last) {
        if (!answer.servers || answer.servers->size() > model::kMaxListedServers)
            return fail(std::errc::bad_message, "an answer without an end");
        partial_ = std::move(answer);
        return {};
    }

    if (answer.servers && !is_tidy(*answer.servers, answer.id)) return fail(std::errc::bad_message, "an untidy list");
    accept(std::move(answer));
    return {};
}

void Requests::accept(model::ListAnswer answer) {
    const auto found = entries_.find(answer.id);
    if (found == entries_.end()) return;

    auto& [id, entry] = *found;
    const bool repeats_failure = !answer.servers && answer.problem == entry.failure;
    if (answer.round != entry.round || !entry.is_watched() || repeats_failure) return;

    entry.due.reset();
    entry.failure = answer.servers ? "" : answer.problem;
    if (answer.servers && !answer.servers->empty()) entry.had_servers = true;
    if (!entry.is_watched()) commands_.emplace_back(wire::Forget{id});
    answers_.insert_or_assign(id, std::move(answer));
}

void Requests::fail_all(const std::string& problem) {
    for (const auto& [id, entry] : entries_)
        accept({.id = id, .round = entry.round, .problem = problem});
}

void Requests::advance(Time now) {
    if (!deadline_ || now < *deadline_) return;

    deadline_.reset();
    for (const auto& [id, entry] : entries_) {
        if (!entry.due) continue;
        if (*entry.due <= now)
            accept({.id = id, .round = entry.round, .problem = "the source gave no answer in time"});
        else if (!deadline_ || *entry.due < *deadline_)
            deadline_ = entry.due;
    }
}

std::optional<model::ListAnswer> Requests::take_answer() {
    if (answers_.empty()) return std::nullopt;
    return std::move(answers_.extract(answers_.begin()).mapped());
}

}  // namespace lvs::providers
