// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/clients/blocks.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/base/mapped_address.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/model/late_binding.hpp"

namespace lvs::director {
namespace {

events::Event block_event(const BlockedClient& block, const std::string& action, const std::string& text) {
    return events::daemon_event(ev::override_changed, Level::notice, fmt::format("client {} {}", block.network, text),
                                {{"client", block.network}, {"override", action}});
}

}  // namespace

std::optional<Prefix> parse_client_network(std::string_view text) {
    auto out = parse_prefix(text);
    if (!out) return std::nullopt;
    if (const auto plain = unmapped(out->address); plain != out->address && out->length >= 96)
        out = Prefix{plain, static_cast<std::uint8_t>(out->length - 96)};
    out->address = model::network_of(out->address, out->length);
    return out;
}

std::string client_text(const Prefix& network) {
    return network.length == network.address.max_prefix_length() ? to_string(network.address) : to_string(network);
}

void Blocks::erase_items(const std::string& network) {
    replica_.overrides().erase_if<BlockedClient>(
        [&network](const auto& item) { return item.value.network == network; });
}

void Blocks::add(Time now, const BlockedClient& block) {
    erase_items(block.network);
    replica_.overrides().add(now, block);
    read_items(now, parse_client_network(block.network));
}

void Blocks::remove(Time now, const Prefix& network) {
    erase_items(client_text(network));
    read_items(now, network);
}

void Blocks::update(Time now) {
    if (read_ != replica_.overrides().generation<BlockedClient>() || now >= next_end_) read_items(now);

    if (doubtful_.empty() || !replica_.is_settled()) return;
    if (!std::ranges::all_of(replica_.members(), &cluster::MemberStatus::is_connected)) return;
    for (const auto id : std::exchange(doubtful_, {}))
        replica_.overrides().erase(id);
}

// `commanded`: an operator has just blocked or unblocked it on this director.
void Blocks::read_items(Time now, std::optional<Prefix> commanded) {
    auto& items = replica_.overrides();
    std::map<Prefix, Block> next;
    next_end_ = Time::max();
    doubtful_.clear();

    for (const auto& item : items.all<BlockedClient>()) {
        const Block block{item.value, item.value.expires == Duration{} ? Time::max() : item.added + item.value.expires,
                          item.id};
        if (block.ends <= now && items.is_estimated(item.id)) {
            doubtful_.push_back(item.id);
        } else if (block.ends <= now) {
            items.erase(item.id);
        } else if (const auto network = parse_client_network(item.value.network)) {
            auto& longest = next.try_emplace(*network, block).first->second;
            if (longest.ends < block.ends) longest = block;
            next_end_ = std::min(next_end_, block.ends);
        }
    }

    if (read_) emit_changes(now, next, commanded);
    read_ = items.generation<BlockedClient>();
    if (!next.empty() || !in_force().empty()) in_force_.replace(std::move(next));
}

void Blocks::emit_changes(Time now, const std::map<Prefix, Block>& next, std::optional<Prefix> commanded) {
    for (const auto& [network, block] : next) {
        if (const auto known = in_force().find(network); known != in_force().end() && known->second.id == block.id)
            continue;

        const auto& item = block.item;
        auto event = block_event(
            item, "block", item.expires == Duration{} ? "is blocked" : "is blocked for " + in_words(item.expires));
        event.reason = item.reason;
        if (network != commanded) event.details.emplace_back("repeat", "yes");
        event.details.emplace_back("director", item.director);
        if (item.is_forced) event.details.emplace_back("forced", "yes");
        out_.emit(now, by_user(std::move(event), item.user));
    }

    for (const auto& [network, block] : in_force()) {
        if (next.contains(network)) continue;
        auto event = block_event(block.item, "unblock", "is no longer blocked");
        if (network != commanded && now < block.ends) event.details.emplace_back("repeat", "yes");
        out_.emit(now, std::move(event));
    }
}

void Blocks::derive(Time now) {
    update(now);  // the first step has had no other
    const auto& desired = out_.desired();
    if (!derived_.catch_up(in_force_.generation + config_.resolutions() + desired.kernel.generation)) return;

    std::vector<Prefix> networks;
    for (const auto& [network, block] : in_force())
        networks.push_back(network);
    ipvs::BlockedClients next;
    next.networks.add(std::move(networks));
    if (!in_force().empty())
        for (const auto* service : config_.engine().service_list()) {
            const auto& config = *service->config;
            if (config.runs_on(model::Planes::ipvs) || (desired.kernel.value.is_used && may_bind_late(config)))
                std::ranges::copy(engine::service_matches(config, service->keys), std::back_inserter(next.matches));
        }

    // The first value is always new, because the former lvsd may have left other blocks.
    if (own_.blocked.generation == 0 || own_.blocked.value != next) own_.blocked.replace(std::move(next));
}

void Blocks::describe(Readings& readings) const {
    if (in_force().empty()) return;
    const auto more = and_more(in_force().size() - 1);
    readings.daemon.notes.push_back(
        fmt::format("blocked: {}{}; see lvsctl clients", client_text(in_force().begin()->first), more));
}

}  // namespace lvs::director
