// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/flow_monitor.hpp"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

constexpr Duration kSampleLength = 3s;
constexpr Duration kBusyPause = 15s;
constexpr std::uint64_t kBusyPackets = 15'000;  // for all targets together, within kSampleLength

constexpr std::size_t kEnoughClients = 3;
constexpr std::size_t kEnoughStrangers = 8;  // for a service that has served nobody yet

// A change of the doubted servers costs as much as a reload.
constexpr Duration kShortestDoubt = 15s, kBetweenDoubts = 30s;

constexpr std::uint16_t kDnsPort = 53;

bool answers_pass_director(const model::VirtualService& service) {
    const auto is_nat = [](const model::RealServer& server) { return model::is_nat(server.forward); };
    return std::ranges::all_of(service.servers, is_nat);
}

// A sample can judge TCP, and UDP if it sees the answers. It needs an address and a port.
std::vector<flows::Target> targets_of(const model::VirtualService& service) {
    const bool is_udp = service.protocol == model::Protocol::udp;
    if (is_udp ? !answers_pass_director(service) : service.protocol != model::Protocol::tcp) return {};

    std::vector<flows::Target> targets;
    for (const auto& address : addresses_of(service))
        if (address.port != 0 && !address.address.is_unspecified()) targets.push_back({address, is_udp});
    return targets;
}

// Returns the sparsity with which a target would have used up most of its `share` of packets.
std::uint8_t fitting_sparsity(std::uint8_t sparsity, std::uint64_t packets, std::uint64_t share) {
    if (packets < share / 4 && sparsity > 0) return sparsity - 1;
    for (; packets > share && sparsity < flows::kMaxSparsity; packets /= 2)
        ++sparsity;
    return sparsity;
}

const engine::ServerStatus* server_at(const engine::ServiceStatus& service, const Endpoint& address) {
    const auto is_it = [&address](const engine::ServerStatus& server) {
        const bool keeps_port = server.follows_port || !model::is_nat(server.forward);
        return server.address == address || (keeps_port && server.address.address == address.address);
    };
    const auto found = std::ranges::find_if(service.servers, is_it);
    return found != service.servers.end() ? &*found : nullptr;
}

status::Stall::Packet packet_of(const flows::Target& target, flows::Size size) {
    using enum status::Stall::Packet;
    if (target.is_udp) return datagram;
    if (size == flows::kOpening) return syn;
    return size == flows::kSmall ? segment : large_segment;
}

}  // namespace

// ---- the samples ------------------------------------------------------------------------------------------

void FlowMonitor::update(Time now) {
    if (resolution_.catch_up(config_.resolutions())) follow_config();
    if (!has_come(deadline(), now)) return;

    auto effect = next_sample(now);
    running_ = effect.request;
    next_sample_ = now + kSampleLength;
    out_.add(std::move(effect));
}

Deadline FlowMonitor::deadline() const {
    if (running_ || watched_.empty() || !out_.desired().is_serving()) return std::nullopt;
    return next_sample_;
}

void FlowMonitor::follow_config() {
    auto before = std::exchange(watched_, {});
    for (const auto& service : engine_.config().services)
        for (const auto& target : targets_of(service)) {
            auto& watched = watched_[target];
            if (before.contains(target)) watched = std::move(before.at(target));
            watched.service = service.name;
        }

    if (watched_.empty()) {
        stalls_.set({});
        doubted_since_.clear();
        config_.set_doubted({});
    }
}

// One stalled client among many servers is usual.
bool FlowMonitor::Watched::has_failing_clients() const {
    const auto fails = [](const auto& entry) { return entry.second.stalled.clients() > 1; };
    return stalled.clients() != 0 || std::ranges::any_of(servers, fails);
}

// Targets with failing clients come first, and then those that have waited longest.
SampleFlows FlowMonitor::next_sample(Time now) {
    std::vector<std::tuple<bool, Time, flows::Target>> order;
    for (const auto& [target, watched] : watched_)
        order.emplace_back(!watched.has_failing_clients(), watched.last_requested, target);
    std::ranges::sort(order);
    order.resize(std::min(order.size(), flows::kMaxTargets));

    SampleFlows effect{.request = {.salt = ++samples_, .length = kSampleLength}};
    for (const auto& [is_well, requested, target] : order) {
        auto& watched = watched_.at(target);
        watched.last_requested = now;
        effect.request.targets.push_back({target, watched.sparsity});
        effect.needs_servers |= !watched.servers.empty();
    }
    return effect;
}

void FlowMonitor::on_sampled(Time now, const FlowsSampled& sampled) {
    const auto& [request, sample, servers, has_failed] = sampled;
    const auto requested = std::exchange(running_, std::nullopt).value_or(flows::Request{});
    if (resolution_.catch_up(config_.resolutions())) follow_config();

    // The clients of an address that this director does not have are another one's concern.
    for (const auto& [target, sparsity] : requested.targets) {
        const bool was_sampled = std::ranges::count(request.targets, target, &flows::Request::Entry::target) != 0;
        if (was_sampled || has_failed || !watched_.contains(target)) continue;
        auto& watched = watched_.at(target);
        watched = {.service = watched.service, .last_requested = watched.last_requested, .audience = watched.audience};
    }

    // The successes come last, because they outweigh the failures.
    for (const auto add : {&FlowMonitor::add_failure, &FlowMonitor::add_success})
        for (const auto& flow : sample.flows) {
            const auto& target = request.targets.at(flow.target).target;
            const auto server = servers.find({target, flow.client});
            if (!watched_.contains(target)) continue;
            (this->*add)(now, target, flow, server != servers.end() ? std::optional(server->second) : std::nullopt);
        }

    std::map<std::string, status::Stall> stalls;
    for (auto& [target, watched] : watched_) {
        forget_outdated(now, watched);
        if (const auto stall = stall_of(target, watched)) stalls.emplace(watched.service, *stall);
    }
    stalls_.set(std::move(stalls));
    update_doubts(now);
    fit_to_budget(request, sample);
}

void FlowMonitor::fit_to_budget(const flows::Request& request, const flows::Sample& sample) {
    const auto length = std::clamp<Duration>(sample.length, 10ms, kSampleLength);
    const auto active = std::ranges::count_if(sample.packets, [](auto packets) { return packets != 0; });
    const auto share = flows::kMaxPackets / 2 / static_cast<std::size_t>(std::max<std::ptrdiff_t>(active, 1));

    std::uint64_t all_packets = 0;
    for (std::size_t i = 0; i < sample.packets.size(); ++i) {
        const auto& [target, sparsity] = request.targets.at(i);
        const auto counted = std::min<std::uint64_t>(sample.packets[i], flows::kMaxPackets);
        const std::uint64_t packets = counted * kSampleLength / length;
        all_packets += packets << sparsity;
        if (watched_.contains(target)) watched_.at(target).sparsity = fitting_sparsity(sparsity, packets, share);
    }

    const bool has_failing_clients = std::ranges::any_of(watched_ | std::views::values, &Watched::has_failing_clients);
    if (all_packets >= kBusyPackets && !has_failing_clients) next_sample_ += kBusyPause;
}

// ---- the evidence -----------------------------------------------------------------------------------------

void FlowMonitor::add_failure(Time now, const flows::Target& target, const flows::Flow& flow,
                              std::optional<Endpoint> server) {
    auto& watched = watched_.at(target);
    const auto& client = flow.client.address;
    if (server && !flow.passed && !target.is_udp) watched.servers[*server].unopened.add(now, client, flows::kOpening);
    if (!flow.stalled) return;

    // A filter may keep this client out on purpose, unless its SYN has got as far as IPVS. A server may ignore any
    // datagram.
    const auto& rules = engine_.service(watched.service)->config->proxy.rules;
    const bool is_refused = !rules.admits(client) || out_.desired().blocked.value.networks.contains(client);
    const bool is_stranger = !watched.audience.is_unknown() && !watched.audience.includes(client);
    const bool has_entered = flow.passed || (server && !target.is_udp);
    if (is_refused || (is_stranger && !has_entered)) return;

    watched.stalled.add(now, client, *flow.stalled);
    watched.last_server = server;
    if (server) watched.servers[*server].stalled.add(now, client, *flow.stalled);
}

void FlowMonitor::add_success(Time now, const flows::Target& target, const flows::Flow& flow,
                              std::optional<Endpoint> server) {
    if (!flow.passed) return;

    auto& watched = watched_.at(target);
    watched.audience.add(flow.client.address);
    watched.last_passed = now;

    const auto own = server ? watched.servers.find(*server) : watched.servers.end();
    if (own != watched.servers.end()) {
        watched.answers.add(now, own->second.stalled.clients() >= kEnoughClients);
        own->second.stalled.on_passed(*flow.passed);
        own->second.unopened.on_passed(*flow.passed);
    } else {
        watched.answers.add(now, !server && watched.stalled.clients() >= kEnoughClients);
    }
    watched.stalled.on_passed(*flow.passed);
}

// If the checks have found the fault, its clients are no news.
void FlowMonitor::forget_outdated(Time now, Watched& watched) const {
    const auto& service = *engine_.service(watched.service);
    watched.stalled.expire(now);
    if (service.state == engine::ServiceState::down) watched.stalled = {};

    for (auto& [address, evidence] : watched.servers) {
        evidence.stalled.expire(now);
        evidence.unopened.expire(now);
    }
    std::erase_if(watched.servers, [&service](const auto& entry) {
        const auto& [address, evidence] = entry;
        const auto* server = server_at(service, address);
        const bool is_in_use = server != nullptr && server->effective_weight != 0;
        return !is_in_use || evidence.stalled.clients() + evidence.unopened.clients() == 0;
    });
}

// ---- the verdicts -----------------------------------------------------------------------------------------

std::optional<status::Stall> FlowMonitor::stall_of(const flows::Target& target, const Watched& watched) {
    const bool owes_answers = !target.is_udp || target.address.port == kDnsPort || watched.answers.usually_answers();
    if (!owes_answers) return std::nullopt;

    const auto stall = [&target](const flows::Failures& failures, std::optional<Endpoint> server) {
        return status::Stall{target.address, packet_of(target, failures.smallest()), failures.clients(), server};
    };

    const bool may_be_closed = watched.audience.is_unknown() && (!watched.last_server || target.is_udp);
    const auto enough = may_be_closed ? kEnoughStrangers : kEnoughClients;
    if (watched.stalled.clients() >= enough && watched.stalled.has_lasted())
        return stall(watched.stalled, watched.last_server);

    for (const auto& [address, evidence] : watched.servers)
        if (evidence.stalled.clients() >= enough && evidence.stalled.has_lasted())
            return stall(evidence.stalled, address);

    // An operator who tries a new service has only one client.
    if (may_be_closed || !watched.audience.is_unknown() || watched.stalled.clients() == 0) return std::nullopt;
    auto hint = stall(watched.stalled, watched.last_server);
    hint.is_certain = false;
    return hint;
}

// The check itself may be at fault, so a service always keeps a server without it.
bool FlowMonitor::has_undoubted_sibling(const engine::ServerId& id) const {
    const auto is_sibling = [&](const engine::ServerStatus& other) {
        const bool is_doubted = other.address == id.second || doubted_since_.contains({id.first, other.address});
        return !is_doubted && !other.is_sorry && other.effective_weight != 0;
    };
    return std::ranges::any_of(engine_.service(id.first)->servers, is_sibling);
}

// A doubt lasts while the server is down. Otherwise its check has passed by now, or cannot run.
bool FlowMonitor::is_doubt_over(Time now, const engine::ServerId& id) const {
    const auto* service = engine_.service(id.first);
    const auto* server = service != nullptr ? server_at(*service, id.second) : nullptr;
    if (server == nullptr || !has_undoubted_sibling(id)) return true;
    return server->state != engine::ServerState::down && now - doubted_since_.at(id) >= kShortestDoubt;
}

void FlowMonitor::update_doubts(Time now) {
    std::erase_if(doubted_since_, [&](const auto& entry) { return is_doubt_over(now, entry.first); });

    const bool may_begin = now >= next_doubt_;
    for (auto& [target, watched] : watched_) {
        const bool serves_others = watched.last_passed > now - kShortestDoubt;
        for (auto& [address, evidence] : watched.servers) {
            if (!may_begin || !serves_others || evidence.unopened.clients() < kEnoughClients) continue;

            const engine::ServerId id{watched.service, server_at(*engine_.service(watched.service), address)->address};
            if (!has_undoubted_sibling(id)) continue;

            doubted_since_.try_emplace(id, now);
            evidence.unopened = {};
            next_doubt_ = now + kBetweenDoubts;
        }
    }

    const auto servers = doubted_since_ | std::views::keys;
    config_.set_doubted({servers.begin(), servers.end()});
}

}  // namespace lvs::director
