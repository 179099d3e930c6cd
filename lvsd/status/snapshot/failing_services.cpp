// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/failing_services.hpp"

#include <fmt/core.h>
#include <fnmatch.h>

#include <algorithm>
#include <utility>

namespace lvs::director {
namespace {

bool uses_certificate(const model::VirtualService& service, const status::Certificate& certificate) {
    const auto names_file = [&certificate](const std::string& pattern) {
        return ::fnmatch(pattern.c_str(), certificate.file.c_str(), FNM_PATHNAME | FNM_PERIOD) == 0;
    };
    const auto names_host = [&certificate](const model::HttpRoute& route) {
        return std::ranges::find_first_of(route.match.hosts, certificate.names) != route.match.hosts.end();
    };
    if (!certificate.file.empty()) return std::ranges::any_of(service.certificates, names_file);
    return service.acme && std::ranges::any_of(service.routes, names_host);
}

// Null: the service has no expired certificate, or a valid one for each of its names.
const status::Certificate* expired_certificate(const model::VirtualService& service, const status::Snapshot& snapshot) {
    const auto is_covered = [&](const std::string& name) {
        return std::ranges::any_of(snapshot.certificates, [&](const status::Certificate& other) {
            return other.expires > snapshot.taken && std::ranges::count(other.names, name) != 0 &&
                   uses_certificate(service, other);
        });
    };

    for (const auto& each : snapshot.certificates)
        if (each.expires != status::WallTime{} && each.expires <= snapshot.taken && uses_certificate(service, each) &&
            !std::ranges::all_of(each.names, is_covered))
            return &each;
    return nullptr;
}

// A director without others has no self-check, but it can lack IPVS, too.
void mark_if_kernel_fails(const Readings& readings, status::Service& service) {
    if (readings.lacks_ipvs) status::mark_as_failing(service, "the kernel has no IPVS");
    if (readings.daemon.self_check_fault == status::SelfCheckFault::forwarding && service.forward == "nat")
        status::mark_as_failing(service, readings.daemon.self_check_error);
}

void mark_if_path_checks_fail(const status::Problems& problems, status::Service& service) {
    for (const auto& problem : problems)
        if (problem.cause == status::Cause::path_checks && problem.subject == service.name)
            status::mark_as_failing(service, "none passes a check through the service");
}

void mark_if_ipsec_drops(const Readings& readings, const engine::Engine& engine, status::Service& service,
                         status::Problems& problems) {
    if (readings.failed_clients == nullptr || service.is_leaving) return;

    for (const auto& key : engine.service(service.name)->keys) {
        const auto server = readings.failed_clients->stopped_by_ipsec(key);
        if (!server) continue;
        problems.push_back({status::Cause::ipsec, to_string(*server), service.name});
        status::mark_as_failing(service, "IPsec drops its packets");
        return;
    }
}

}  // namespace

void mark_failing_services(const Readings& readings, const engine::Engine& engine, status::Snapshot& snapshot,
                           status::Problems& problems) {
    for (auto& service : snapshot.services) {
        mark_if_ipsec_drops(readings, engine, service, problems);
        mark_if_path_checks_fail(problems, service);
        if (service.mode == status::ServiceMode::ipvs) mark_if_kernel_fails(readings, service);
        if (service.mode == status::ServiceMode::ipvs || service.is_leaving) continue;

        if (readings.is_proxy_down) status::mark_as_failing(service, "lvsd-proxy does not run");
        if (std::ranges::count(problems, status::Problem{status::Cause::max_connections, "", service.name}) != 0)
            status::mark_as_failing(service, "it is at `max_connections`");
        for (const auto& address : service.addresses)
            if (readings.without_listener.contains(address))
                status::mark_as_failing(service, "lvsd cannot listen on " + to_string(address));

        const auto& config = *engine.service(service.name)->config;
        const auto* expired = config.ends_tls() ? expired_certificate(config, snapshot) : nullptr;
        if (expired == nullptr && !readings.without_certificate.contains(service.name)) continue;

        std::string why = "its certificates are missing, damaged or expired";
        if (expired != nullptr)
            why = fmt::format("the certificate for {} from {} has expired", expired->names.front(),
                              expired->file.empty() ? "ACME" : expired->file);
        problems.push_back({status::Cause::no_certificate, why, service.name});
        status::mark_as_failing(service, why);
    }
}

void FailingSince::fill(status::Snapshot& snapshot) {
    auto before = std::exchange(last_, {});
    for (auto& service : snapshot.services) {
        const bool is_failing = service.state == status::ServiceState::failing;
        if (!is_failing && !before.contains(service.name)) continue;

        auto& last = last_[service.name];
        last = before[service.name];
        if (last.is_failing != is_failing) last = {is_failing, snapshot.taken};
        service.since = is_failing ? last.time : std::max(service.since, last.time);
    }
}

}  // namespace lvs::director
