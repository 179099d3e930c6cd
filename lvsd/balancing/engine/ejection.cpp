// SPDX-License-Identifier: GPL-2.0-or-later
//
// Handles our kernel module's reports of failed client connections. engine.hpp has the rules, under "Ejection".
#include <fmt/format.h>

#include <algorithm>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

std::string describe(Time now, const Failures& failures, ipvs::Failure failure) {
    const bool many = failures.streak > 1;
    const auto count = many ? fmt::format("{} connections", failures.streak) : std::string("a connection");
    const auto took = std::chrono::ceil<std::chrono::milliseconds>(now - failures.first);
    const auto time = many && took > Duration{} ? " in " + lvs::to_string(Duration(took)) : "";

    switch (failure) {
        case ipvs::Failure::refused:
            return "refused " + count + time;
        case ipvs::Failure::unanswered:
            return "did not answer " + count + time;
        case ipvs::Failure::unreachable:
            return "its address is not resolved (ARP, neighbour discovery)";
    }
    return "?";
}

void note(Time now, Failures& failures, const ipvs::FailureReport& report) {
    if (report.streak <= failures.streak || now - failures.last >= kStreakTimeout) failures.first = now;
    failures.streak = report.streak;
    failures.last = now;
    failures.reason = describe(now, failures, report.failure);
}

// With `require = "any"`, one check says too little. So does one port, if each has its own health.
bool may_eject_by_watch(const Service& service, std::size_t index) {
    const auto& server = service.servers[index];
    const bool has_other_checks = server.needs_any && service.status.servers[index].checks.size() > 1;
    return server.eligibility == Eligibility::ready && !has_other_checks && server.port_checks.empty() &&
           service.status.config->runs_on(model::Planes::ipvs) && !selects_one(service);
}

}  // namespace

// A server without a port of its own is known by the port of the service's first address.
std::pair<Service*, std::size_t> Engine::Impl::find_server(const ipvs::ServiceKey& key, const ipvs::DestKey& dest) {
    if (by_key.empty())
        for (const auto& service : services)
            for (const auto& each : service->status.keys)
                by_key.emplace(each, service.get());

    const auto service = by_key.find(key);
    if (service == by_key.end()) return {nullptr, 0};

    const auto& index = service->second->index;
    auto found = index.find(dest.address);
    if (const auto* first = std::get_if<ipvs::AddressKey>(&service->second->status.key);
        found == index.end() && first != nullptr)
        found = index.find({dest.address.address, first->address.port});
    if (found == index.end()) return {nullptr, 0};
    return {service->second, found->second};
}

std::vector<CheckId> Engine::Impl::on_failure(Time now, const ipvs::FailureReport& report, Changes& out) {
    const auto [service, index] = find_server(report.service, report.server);
    if (service == nullptr) return {};
    auto& status = service->status.servers[index];
    auto& server = service->servers[index];
    if (server.eligibility != Eligibility::ready) return {};

    const bool is_news = server.failures.streak == 0 || now - server.failures.last >= kStreakTimeout;
    note(now, server.failures, report);
    const auto& of = *service->status.config;
    if (is_news) out.emplace_back(ServerFailed{of.name, status.address, server.failures.reason});

    const bool is_believed = !server.failures.disproved || now - *server.failures.disproved >= kEjectionHoldOff;
    const bool comes_from_server = report.failure != ipvs::Failure::unanswered;
    const bool is_passive =
        of.passive_check && of.runs_on(model::Planes::ipvs) && !selects_one(*service);  // no effect there
    const bool has_one_health = !status.checks.empty() && server.port_checks.empty();
    const bool becomes_ejected =
        is_passive && comes_from_server && is_believed && has_one_health && !server.failures.ejection;
    if (becomes_ejected)
        selector().set_ejection(now, *service, index, Ejection{now, status.checks, false}, out);
    else if (server.failures.ejection)
        selector().update_server(now, *service, index, out);  // shows the new reason
    time_ramps(now, *service);

    std::vector<CheckId> urgent;
    for (const auto id : status.checks) {
        auto& slot = slots.at(id);
        if (!becomes_ejected && slot.hurried && now - *slot.hurried < kUrgentPause) continue;
        slot.hurried = now;
        urgent.push_back(id);
    }
    return urgent;
}

void Engine::Impl::on_run(Time now, CheckId id, const Run& run, Changes& out) {
    const auto found = slots.find(id);
    if (found == slots.end()) return;

    for (const auto& [user, service] : found->second.users) {
        auto& server = service->servers[user.second];
        auto& ejection = server.failures.ejection;
        if (!ejection && run.is_refused && !run.passed && may_eject_by_watch(*service, user.second)) {
            server.failures.reason = "refuses connections";
            out.emplace_back(ServerFailed{service->status.config->name, service->status.servers[user.second].address,
                                          server.failures.reason});
            selector().set_ejection(now, *service, user.second, Ejection{run.began, {id}, true}, out);
            time_ramps(now, *service);
        }

        if (!ejection || run.began < ejection->since) continue;
        if (!run.passed && !ejection->is_proved) {
            selector().set_ejection(now, *service, user.second, Ejection{ejection->since, ejection->open, true}, out);
            time_ramps(now, *service);
        }

        if (!run.passed) continue;
        std::erase(ejection->open, id);
        if (!ejection->open.empty() && !server.needs_any) continue;

        if (!ejection->is_proved) {
            server.failures.disproved = now;
            server.is_first = true;  // it was not really out, so it needs no slow start
        }
        selector().set_ejection(now, *service, user.second, std::nullopt, out);
        time_ramps(now, *service);
    }
}

}  // namespace lvs::engine
