// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/clients/block_commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "lvsd/api/commands/replies.hpp"

namespace lvs::director {
namespace {

constexpr const char* kNoClient =
    " is no address; expected one such as 203.0.113.7, or a network such as 203.0.113.0/24";

bool share_addresses(const Prefix& a, const Prefix& b) {
    return contains(a, b.address) || contains(b, a.address);
}

std::vector<std::string> overlapping_blocks(const Blocks& blocks, const Prefix& network) {
    std::vector<std::string> out;
    for (const auto& [other, block] : blocks.in_force())
        if (other != network && share_addresses(other, network)) out.push_back(client_text(other));
    return out;
}

}  // namespace

std::string BlockCommands::danger_of(const Prefix& network) const {
    const int widest = network.address.is_v4() ? 16 : 32;
    if (network.length < widest) return fmt::format("is wider than a /{}", widest);

    const auto is_hit = [&network](const Prefix& other) { return share_addresses(network, other); };
    const model::Networks blocked{{}, {network}};
    for (const auto& service : engine_.config().services) {
        const auto& settings = service.proxy;
        if (std::ranges::any_of(settings.trusted_proxies.sorted, is_hit) ||
            std::ranges::any_of(settings.proxy_protocol_from, is_hit))
            return fmt::format("has a proxy through which other clients reach service {}", service.name);
        if (!settings.rules.allow.sorted.empty() && blocked.contains(settings.rules.allow))
            return fmt::format("has all clients that service {} allows", service.name);
        for (const auto& server : service.servers)
            if (contains(network, server.address.address))
                return fmt::format("has the server {}/{}", service.name, to_string(server.address));
    }
    return {};
}

void BlockCommands::run(Time now, const Call& call, const dbus::BlockClient& command) {
    const auto network = parse_client_network(command.network);
    if (!network) {
        out_.refuse(call.id, ErrorName::invalid_argument, command.network + kNoClient);
        return;
    }

    const auto client = client_text(*network);
    const auto known = blocks_.in_force().find(*network);
    const bool is_new = known == blocks_.in_force().end();
    if (is_new && blocks_.in_force().size() >= kMaxBlocks) {
        out_.refuse(call.id, ErrorName::limits_exceeded,
                    fmt::format("there are {} blocks already; put a longer list into a file for `deny`", kMaxBlocks));
        return;
    }

    const bool changes = is_new || command.expires != Duration{} || known->second.ends != Time::max() ||
                         known->second.item.reason != command.reason;
    const auto danger = danger_of(*network);
    const bool is_refused = !danger.empty() && !command.force;
    const auto refusal = fmt::format("{} {}; use --force to block it anyway", client, danger);

    if (command.is_dry_run) {
        const auto end = command.expires == Duration{} ? "until lvsctl unblock" : "for " + to_string(command.expires);
        const auto effect =
            fmt::format("{} would reach no service {}, and its open connections would stop", client, end);
        reply_with_plan(call.id, changes ? effect : "", is_refused ? refusal : "");
        return;
    }
    if (is_refused) {
        out_.refuse(call.id, ErrorName::guarded, refusal);
        return;
    }

    // Also without a change: the new item outlives an unblock that another member has not sent yet.
    blocks_.add(now, {client, command.expires, command.reason, call.caller.user, replica_.name(), !danger.empty()});
    reply_when_arrived(now, call.id, *network, changes);
}

void BlockCommands::run(Time now, const Call& call, const dbus::UnblockClient& command) {
    const auto network = parse_client_network(command.network);
    if (!network) {
        out_.refuse(call.id, ErrorName::invalid_argument, command.network + kNoClient);
        return;
    }

    const bool changes = blocks_.in_force().contains(*network);
    if (const auto others = overlapping_blocks(blocks_, *network); !changes && !others.empty()) {
        out_.refuse(call.id, ErrorName::invalid_argument,
                    fmt::format("the block is for {0}, not for {1}: lvsctl unblock {0}", others.front(),
                                client_text(*network)));
        return;
    }
    if (command.is_dry_run) {
        reply_with_plan(call.id, changes ? "unblock " + client_text(*network) : "", "");
        return;
    }

    blocks_.remove(now, *network);
    reply_when_arrived(now, call.id, *network, changes);
}

void BlockCommands::reply_with_plan(RequestId id, const std::string& line, const std::string& refusal) {
    std::vector<std::string> lines;
    if (!line.empty()) lines.push_back(line);
    std::vector<Refusal> refusals;
    if (!refusal.empty()) refusals.push_back({replica_.name(), refusal});
    out_.add(Reply{id, dry_run_answer(lines_answer(lines), refusals)});
}

void BlockCommands::reply_when_arrived(Time now, RequestId id, const Prefix& network, bool has_changed) {
    const auto others = overlapping_blocks(blocks_, network);
    const boost::json::object answer{{"client", client_text(network)},
                                     {"changes", has_changed},
                                     {"overlapping", boost::json::array(others.begin(), others.end())}};
    requests_.await_blocks(now, id, boost::json::serialize(answer));
}

}  // namespace lvs::director
