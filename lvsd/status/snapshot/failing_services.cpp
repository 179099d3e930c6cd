// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/failing_services.hpp"

#include <fmt/core.h>
#include <fnmatch.h>

#include <algorithm>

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
const status::Certificate* expired_certificate(const model::VirtualService& service, const Readings& readings) {
    const auto is_covered = [&](const std::string& name) {
        return std::ranges::any_of(readings.certificates, [&](const status::Certificate& other) {
            return other.expires > readings.taken && std::ranges::count(other.names, name) != 0 &&
                   uses_certificate(service, other);
        });
    };

    for (const auto& each : readings.certificates)
        if (each.expires != status::WallTime{} && each.expires <= readings.taken && uses_certificate(service, each) &&
            !std::ranges::all_of(each.names, is_covered))
            return &each;
    return nullptr;
}

using Failure = std::optional<std::string>;

bool has_problem(const Readings& readings, status::Cause cause, const std::string& service) {
    return std::ranges::any_of(readings.problems, [&](const status::Problem& problem) {
        return problem.cause == cause && problem.subject == service;
    });
}

Failure failure_of_ipsec(const engine::ServiceStatus& service, const Readings& readings, status::Problems& problems) {
    if (readings.failed_clients == nullptr) return std::nullopt;

    for (const auto& key : service.keys) {
        const auto server = readings.failed_clients->stopped_by_ipsec(key);
        if (!server) continue;
        problems.push_back({status::Cause::ipsec, to_string(*server), service.config->name});
        return "IPsec drops its packets";
    }
    return std::nullopt;
}

Failure failure_of_certificates(const model::VirtualService& service, const Readings& readings,
                                status::Problems& problems) {
    const auto* expired = service.ends_tls() ? expired_certificate(service, readings) : nullptr;
    if (expired == nullptr && !readings.without_certificate.contains(service.name)) return std::nullopt;

    std::string why = "its certificates are missing, damaged or expired";
    if (expired != nullptr)
        why = fmt::format("the certificate for {} from {} has expired", expired->names.front(),
                          expired->file.empty() ? "ACME" : expired->file);
    problems.push_back({status::Cause::no_certificate, why, service.name});
    return why;
}

std::string describe(const engine::DeadPort& dead) {
    if (!dead.family) return fmt::format("port {} is down on all servers", dead.port);
    return fmt::format("port {} is down on all {} servers", dead.port, to_string(*dead.family));
}

// The engine judges a service by all its servers, but IPVS gives a client only those of its family.
Failure failure_of_family(const engine::ServiceStatus& service) {
    if (!service.config->is_dual_stack() || service.state == engine::ServiceState::down) return std::nullopt;

    for (const auto family : model::kBothFamilies) {
        const auto may_serve = [family](const engine::ServerStatus& server) {
            const bool is_in_use = server.effective_weight != 0 || server.state == engine::ServerState::starting;
            return is_in_use && server.address.address.family() == family;
        };
        if (std::ranges::none_of(service.servers, may_serve))
            return fmt::format("no {} server is in use", to_string(family));
    }
    return std::nullopt;
}

// A director without others has no self-check, but it can lack IPVS, too.
Failure failure_in_kernel(const model::VirtualService& service, const Readings& readings) {
    if (readings.lacks_ipvs) return "the kernel has no IPVS";
    if (service.port_set.lacks_marks && service.has_range() && count_ports(service) > model::kMaxEntries)
        return "its range of ports needs nft, or lvsd's module";

    const bool forwards = readings.daemon.self_check_fault != status::SelfCheckFault::forwarding;
    if (!forwards && forward_of(service) == model::Forward::nat) return readings.daemon.self_check_error;
    return std::nullopt;
}

Failure failure_in_proxy(const model::VirtualService& service, const Readings& readings) {
    if (readings.is_proxy_down) return "lvsd-proxy does not run";
    if (has_problem(readings, status::Cause::max_connections, service.name)) return "it is at `max_connections`";

    for (const auto& address : addresses_of(service))
        if (readings.without_listener.contains(address)) return "lvsd cannot listen on " + to_string(address);
    return std::nullopt;
}

}  // namespace

std::optional<std::string> find_failure(const engine::ServiceStatus& service, const Readings& readings,
                                        status::Problems& problems) {
    if (service.is_leaving) return std::nullopt;

    // These two also add their problems, so they always run.
    const auto& config = *service.config;
    const bool is_proxied = config.runs_on(model::Planes::proxy);
    auto of_ipsec = failure_of_ipsec(service, readings, problems);
    auto of_certificates = is_proxied ? failure_of_certificates(config, readings, problems) : std::nullopt;

    if (of_ipsec) return of_ipsec;
    if (!service.dead_ports.empty()) return describe(service.dead_ports.front());
    if (has_problem(readings, status::Cause::path_checks, config.name))
        return "none passes a check through the service";
    if (!is_proxied)
        return failure_in_kernel(config, readings).or_else([&service] { return failure_of_family(service); });
    if (auto failure = failure_in_proxy(config, readings)) return failure;
    return of_certificates;
}

void FailingSince::fill(status::WallTime now, status::Service& service) {
    const bool is_failing = service.state == status::ServiceState::failing;
    if (is_failing != is_failing_) changed_ = now;
    is_failing_ = is_failing;

    service.since = is_failing ? changed_ : std::max(service.since, changed_);
}

}  // namespace lvs::director
