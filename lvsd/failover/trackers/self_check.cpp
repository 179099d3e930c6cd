// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/trackers/self_check.hpp"

#include <fmt/core.h>
#include <algorithm>

#include "vrrp/vrrp.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

constexpr std::array<Duration, 5> kFaultDelays{3s, 10s, 3s, 3s, 0s};

}  // namespace

model::Config with_balancing(const model::Config& config, bool tracks_self_check) {
    model::Config result;
    result.routers = config.routers;
    result.sync_groups = config.sync_groups;
    result.trackers = config.trackers;
    if (!tracks_self_check) return result;

    auto& tracker = result.trackers.emplace_back();
    tracker.name = kBalancing;
    tracker.target = kBalancing;
    tracker.kind = model::TrackerKind::service;

    for (auto& router : result.routers) {
        if (router.priority.value() == vrrp::kOwner) continue;  // its priority never changes
        auto weight = vrrp::priority_penalty(router.priority);
        for (const auto& track : router.track)  // positive weights must not make up for it
            weight -= std::max<std::int32_t>(track.weight, 0);
        const bool shows_penalty = router.priority.value() > vrrp::kMaxPenalizedPriority;
        router.track.push_back({kBalancing, shows_penalty ? weight : 0});  // 0: a fault
    }
    return result;
}

void SelfCheck::configure(const model::Config& config, bool is_stock) {
    const bool has_others = !config.routers.empty() || config.announcing.table;
    has_services_ = !config.services.empty() && has_others && config.global.track_self_check;
    needs_ipvs_ = has_services_ && config.uses(model::Planes::ipvs);
    needs_checks_ = false;
    needs_forwarding4_ = false;
    needs_forwarding6_ = false;
    if (!has_services_) return;

    for (const auto& service : config.services)
        for (const auto& server : service.servers) {
            needs_checks_ = needs_checks_ || !server.checks.empty();
            const bool is_forwarded = is_stock ? is_nat(server.forward) : server.forward == model::Forward::nat;
            if (service.runs_on(model::Planes::proxy) || !is_forwarded || server.address.address.is_loopback())
                continue;
            (server.address.address.is_v4() ? needs_forwarding4_ : needs_forwarding6_) = true;
        }
}

bool SelfCheck::update(Time now, const Inputs& inputs) {
    const std::array<bool, kFaults> is_there{
        needs_ipvs_ && !inputs.ipvs_error.empty(), needs_checks_ && !inputs.checks_run,
        needs_forwarding4_ && !inputs.forwards4, needs_forwarding6_ && !inputs.forwards6,
        has_services_ && !inputs.proxy_error.empty()};
    const std::array<std::string, kFaults> words{"IPVS: " + inputs.ipvs_error, "the health checks cannot run",
                                                 "net.ipv4.ip_forward is 0, but a service uses NAT",
                                                 "net.ipv6.conf.all.forwarding is 0, but a service uses NAT",
                                                 inputs.proxy_error};
    using Fault = status::SelfCheckFault;
    constexpr std::array kKinds{Fault::ipvs, Fault::checks, Fault::forwarding, Fault::forwarding, Fault::proxy};

    fault_ = Fault::none;
    std::string why;
    for (std::size_t i = 0; i < kFaults; ++i) {
        if (!is_there[i]) {
            since_[i].reset();
            continue;
        }
        if (!since_[i]) since_[i] = has_updated_ ? now : now - kFaultDelays[i];
        if (now - *since_[i] < kFaultDelays[i]) continue;
        if (fault_ == Fault::none) fault_ = kKinds[i];
        why += (why.empty() ? "" : "; ") + words[i];
    }

    has_updated_ = true;
    const bool changed = why.empty() != why_.empty();
    if (changed || !why.empty()) why_ = std::move(why);
    return changed;
}

void SkippedChecks::on_skipped(const engine::Engine& engine, model::CheckId id, const std::string& reason) {
    const auto* wanted = engine.check(id);
    // With `missing = "unchecked"`, the configuration asks that a file check keeps the last health.
    if (wanted == nullptr || (wanted->check->kind == "file" && engine.has_verdict(id))) return;
    if (once_.insert(id).second) return;
    const auto text = fmt::format("{} check of {}: {}", wanted->check->kind, to_string(wanted->target), reason);
    const auto known = lasting_.value.find(id);
    if (known == lasting_.value.end() || known->second != text) lasting_.edit()[id] = text;
}

void SkippedChecks::on_run(model::CheckId id) {
    once_.erase(id);
    if (lasting_.value.contains(id)) lasting_.edit().erase(id);
}

void SkippedChecks::forget_removed(const engine::Engine& engine) {
    std::erase_if(once_, [&engine](model::CheckId id) { return engine.check(id) == nullptr; });
    std::erase_if(lasting_.edit(), [this](const auto& entry) { return !once_.contains(entry.first); });
}

std::string SkippedChecks::failure() const {
    if (lasting_.value.empty()) return {};
    return lasting_.value.begin()->second +
           (lasting_.value.size() == 1 ? "" : fmt::format("; and {} more", lasting_.value.size() - 1));
}

bool SkippedChecks::leave_service_unserved(const engine::Engine& engine) const {
    const auto waits = [this](const engine::ServerStatus& server) {
        return server.state == engine::ServerState::starting &&
               std::ranges::any_of(server.checks, [this](model::CheckId id) { return lasting_.value.contains(id); });
    };
    return !lasting_.value.empty() && std::ranges::any_of(engine.service_list(), [&waits](const auto* service) {
        return service->state >= engine::ServiceState::sorry && std::ranges::any_of(service->servers, waits);
    });
}

}  // namespace lvs::director
