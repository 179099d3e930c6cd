// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/flow_monitor.hpp"

#include <algorithm>
#include <functional>
#include <ranges>
#include <tuple>
#include <utility>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

constexpr Duration kSampleLength = 3s;
constexpr Duration kLongSampleLength = 9s;  // while clients stall; it tells a slow response from a lost one
constexpr Duration kBusyPause = 15s;
constexpr Duration kShortestSample = 10ms;
constexpr double kBusyRate = 5'000;  // packets a second

// A flood makes servers suspect all the time, and each new path check changes the kernel's table.
constexpr Duration kBetweenSuspicions = 15s;

constexpr std::size_t kMaxVirtualAddresses = 16;

bool answers_pass_director(const model::VirtualService& service) {
    const auto is_nat = [](const model::RealServer& server) { return model::is_nat(server.forward); };
    return std::ranges::all_of(service.servers, is_nat);
}

// Returns the first addresses of the virtual routers. They stand in for `*`, and for the addresses of a firewall mark.
std::vector<IpAddress> virtual_addresses(const model::Config& config, Family family) {
    std::vector<IpAddress> addresses;
    for (const auto& router : config.routers)
        for (const auto& each : router.addresses) {
            if (each.address.family() == family) addresses.push_back(each.address);
            if (addresses.size() == kMaxVirtualAddresses) return addresses;
        }
    return addresses;
}

// A sample can judge TCP, and UDP if it sees the answers. Media on a range of UDP ports need none.
std::vector<flows::Target> targets_of(const model::Config& config, const model::VirtualService& service) {
    std::vector<flows::Target> targets;
    const auto add_virtual_addresses = [&](Family family, std::uint16_t port, bool is_udp) {
        for (const auto& address : virtual_addresses(config, family))
            targets.push_back({{address, port}, is_udp});
    };

    if (service.fwmark) add_virtual_addresses(service.family, 0, false);

    const bool sees_udp_answers = service.has(model::Protocol::udp) && answers_pass_director(service);
    for (const auto& entry : entries_of(service)) {
        const bool is_udp = entry.protocol == model::Protocol::udp;
        if (is_udp ? !sees_udp_answers || entry.is_range() : entry.protocol != model::Protocol::tcp) continue;

        if (entry.first.address.is_unspecified())
            add_virtual_addresses(entry.first.address.family(), entry.first.port, is_udp);
        else
            targets.push_back({entry.first, is_udp});
    }
    return targets;
}

// Returns the sparsity with which a target would have used up most of its `share` of packets.
std::uint8_t fitting_sparsity(std::uint8_t sparsity, std::uint64_t packets, std::uint64_t share) {
    for (packets = std::max<std::uint64_t>(packets, 1); packets < share / 4 && sparsity > 0; packets *= 2)
        --sparsity;
    for (; packets > share && sparsity < flows::kMaxSparsity; packets /= 2)
        ++sparsity;
    return sparsity;
}

// All packets of the host count, because the filter also runs for those that no sample wants, such as media.
bool is_busy(const FlowsSampled& sampled) {
    const std::chrono::duration<double> length = std::max(sampled.sample.length, kShortestSample);
    return static_cast<double>(sampled.received_packets) >= kBusyRate * length.count();
}

// Returns the server to which IPVS sends a flow for `address`, or null.
const engine::ServerStatus* server_at(const engine::ServiceStatus& service, const Endpoint& address) {
    const auto is_it = [&address](const engine::ServerStatus& server) {
        const bool keeps_port = server.follows_port || server.address.port == 0 || !model::is_nat(server.forward);
        return server.address == address || (keeps_port && server.address.address == address.address);
    };
    const auto found = std::ranges::find_if(service.servers, is_it);
    return found != service.servers.end() ? &*found : nullptr;
}

bool is_in_use(const engine::ServiceStatus& service, const Endpoint& address) {
    const auto* server = server_at(service, address);
    return server != nullptr && server->effective_weight != 0;
}

}  // namespace

// ---- the samples ------------------------------------------------------------------------------------------

void FlowMonitor::update(Time now) {
    if (resolution_.catch_up(config_.resolutions())) follow_config();
    if (resolution_.has_seen_any())
        answering_.update(now, config_.resolutions(), std::bind_front(&FlowMonitor::watches, this));
    if (!has_come(deadline(), now)) return;

    auto effect = next_sample(now);
    running_ = effect.request;
    next_sample_ = now + effect.request.length;
    out_.add(std::move(effect));
}

Deadline FlowMonitor::deadline() const {
    if (running_ || watched_.empty() || !out_.desired().is_serving()) return std::nullopt;
    return next_sample_;
}

void FlowMonitor::follow_config() {
    auto before = std::exchange(watched_, {});
    for (const auto& service : engine_.config().services)
        for (const auto& target : targets_of(engine_.config(), service)) {
            auto& former = before[target];
            auto& watched = watched_[target];
            watched.sparsity = former.sparsity;
            watched.last_requested = former.last_requested;
            watched.services.insert(former.services.extract(service.name));
            watched.services.try_emplace(service.name, target);
        }

    if (watched_.empty()) stalls_.set({});
}

bool FlowMonitor::watches(const flows::ServiceTarget& target) const {
    const auto found = watched_.find(target.second);
    return found != watched_.end() && found->second.services.contains(target.first);
}

bool FlowMonitor::Watched::may_stall() const {
    return std::ranges::any_of(services | std::views::values, &flows::Evidence::may_stall);
}

bool FlowMonitor::has_stalled_clients() const {
    return std::ranges::any_of(watched_ | std::views::values, &Watched::may_stall);
}

// Targets with failing clients come first, and then those that have waited longest.
SampleFlows FlowMonitor::next_sample(Time now) {
    std::vector<std::tuple<bool, Time, flows::Target>> order;
    for (const auto& [target, watched] : watched_)
        order.emplace_back(!watched.may_stall(), watched.last_requested, target);
    const auto count = std::min(order.size(), flows::kMaxTargets);
    std::ranges::partial_sort(order, order.begin() + static_cast<std::ptrdiff_t>(count));
    order.resize(count);

    SampleFlows effect{
        .request = {.salt = ++samples_, .length = has_stalled_clients() ? kLongSampleLength : kSampleLength}};
    for (const auto& [is_well, requested, target] : order) {
        auto& watched = watched_.at(target);
        watched.last_requested = now;
        effect.request.targets.push_back({target, watched.sparsity});
        for (auto& [service, evidence] : watched.services) {
            evidence.expect_answers(answering_.contains({service, target}));
            effect.needs_servers |= evidence.has_failing_servers() || paths_.is_checking(service);
        }
    }
    return effect;
}

void FlowMonitor::on_sampled(Time now, const FlowsSampled& sampled) {
    const auto requested = std::exchange(running_, std::nullopt).value_or(flows::Request{});
    if (resolution_.catch_up(config_.resolutions())) follow_config();

    if (!sampled.has_failed) forget_foreign_targets(requested, sampled.request);
    add_evidence(now, attribute(sampled));
    judge(now);
    fit_to_budget(sampled.request, sampled.sample);
    if (is_busy(sampled) && !has_stalled_clients()) next_sample_ += kBusyPause;
}

void FlowMonitor::fit_to_budget(const flows::Request& request, const flows::Sample& sample) {
    const auto length = std::clamp<Duration>(sample.length, kShortestSample, kLongSampleLength);
    const auto next_length = has_stalled_clients() ? kLongSampleLength : kSampleLength;
    const auto active = std::ranges::count_if(sample.packets, [](auto packets) { return packets != 0; });
    const auto share = flows::kMaxPackets / 2 / static_cast<std::size_t>(std::max<std::ptrdiff_t>(active, 1));

    for (std::size_t i = 0; i < sample.packets.size(); ++i) {
        const auto& [target, sparsity] = request.targets.at(i);
        const auto counted = std::min<std::uint64_t>(sample.packets[i], flows::kMaxPackets);
        const std::uint64_t packets = counted * next_length / length;
        if (watched_.contains(target)) watched_.at(target).sparsity = fitting_sparsity(sparsity, packets, share);
    }
}

// ---- the evidence -----------------------------------------------------------------------------------------

// The clients of an address that this director does not have are another one's concern.
void FlowMonitor::forget_foreign_targets(const flows::Request& requested, const flows::Request& sampled) {
    for (const auto& [target, sparsity] : requested.targets) {
        const bool was_sampled = std::ranges::count(sampled.targets, target, &flows::Request::Entry::target) != 0;
        if (was_sampled || !watched_.contains(target)) continue;

        for (auto& [service, evidence] : watched_.at(target).services)
            evidence.forget_failures();
    }
}

// A target without a port also gets the flows of other programs. There only the server shows whose a flow is.
std::vector<FlowMonitor::ServiceFlow> FlowMonitor::attribute(const FlowsSampled& sampled) {
    std::vector<ServiceFlow> attributed;
    for (const auto& flow : sampled.sample.flows) {
        const auto& target = sampled.request.targets.at(flow.target).target;
        if (!watched_.contains(target)) continue;

        const auto found = sampled.servers.find(key_of(sampled.request, flow));
        const auto server = found != sampled.servers.end() ? std::optional(found->second) : std::nullopt;
        for (auto& [name, evidence] : watched_.at(target).services) {
            const auto& service = *engine_.service(name);
            const bool is_its_flow = target.address.port != 0 || (server && server_at(service, *server) != nullptr);
            if (is_its_flow) attributed.push_back({flow, *service.config, server, evidence});
        }
    }
    return attributed;
}

void FlowMonitor::add_evidence(Time now, const std::vector<ServiceFlow>& flows) {
    const auto& blocked = out_.desired().blocked.value.networks;
    for (const auto& [flow, service, server, evidence] : flows) {
        const bool is_kept_out =
            !service.proxy.rules.admits(flow.client.address) || blocked.contains(flow.client.address);
        if (!is_kept_out) evidence.add_failure(now, flow, server);
    }

    for (const auto& [flow, service, server, evidence] : flows) {
        evidence.add_success(now, flow, server);
        if (evidence.has_many_answers()) answering_.learn({service.name, evidence.target()}, evidence.owes_answers());
        if (!flow.request.passed) continue;

        paths_.on_served(service.name);
        if (!server || !paths_.is_checking(service.name)) continue;
        if (const auto* known = server_at(*engine_.service(service.name), *server))
            paths_.on_served(engine::ServerId{service.name, known->address});
    }
}

void FlowMonitor::judge(Time now) {
    const bool may_suspect = now >= next_suspicion_;
    std::map<std::string, status::Stall> stalls;

    for (auto& [target, watched] : watched_)
        for (auto& [name, evidence] : watched.services) {
            const auto& service = *engine_.service(name);

            // If the checks have found the fault, its clients are no news.
            if (service.state == engine::ServiceState::down) evidence.forget_failures();
            evidence.expire(now, [&service](const Endpoint& server) { return is_in_use(service, server); });

            const bool has_certain_stall = stalls.contains(name) && stalls.at(name).is_certain;
            if (const auto stall = evidence.stall(); stall && !has_certain_stall) stalls.insert_or_assign(name, *stall);

            if (!may_suspect) continue;
            for (const auto& server : evidence.take_suspects()) {
                paths_.suspect({name, server_at(service, server)->address});
                next_suspicion_ = now + kBetweenSuspicions;
            }
        }
    stalls_.set(std::move(stalls));
}

}  // namespace lvs::director
