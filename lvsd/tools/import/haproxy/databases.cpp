// SPDX-License-Identifier: GPL-2.0-or-later
//
// HAProxy knows no roles. Its users say "the one server that takes writes" with a check that only the primary passes,
// with `stick on dst`, or with `backup`. The services of docs/databases.md are safer, but they refuse some clients that
// HAProxy serves. So the import only offers them in comments.
#include <algorithm>

#include "lvsd/config/model/wanted_role.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

constexpr std::uint16_t kPatroniPort = 8008, kClustercheckPort = 9200;
constexpr std::string_view kPrimaryPaths = "/primary /master /leader /read-write /standby-leader /standby_leader";
constexpr std::string_view kReplicaPaths = "/replica /sync /synchronous /async /asynchronous /read-only-sync";

// Returns a key of the HTTP check. `http-check` counts more than `option httpchk`.
template <class T>
T check_value(const Proxy& backend, std::string_view key) {
    const auto* value = param<T>(backend.steps.params, key);
    if (value == nullptr) value = param<T>(backend.check.params, key);
    return value == nullptr ? T() : *value;
}

// Returns whether the check asks a program on this port, beside the server.
bool asks_agent(const Proxy& backend, std::uint16_t port) {
    return backend.check.kind == "http" && std::ranges::any_of(backend.servers, [&](const Server& each) {
               const auto checked = backend.steps.port ? backend.steps.port : each.check.port;
               return each.is_checked && checked == port && each.server.address.port != port;
           });
}

// The key `role` changes neither the request nor the servers that get clients. It makes a server with the other role a
// standby, which raises no alert. Patroni answers / like /primary.
void name_patroni_role(Proxy& backend) {
    const auto target = check_value<std::string>(backend, "path");
    const auto path = target.substr(0, target.find('?'));
    const auto statuses = check_value<std::vector<StatusRange>>(backend, "status");
    const bool is_plain = !statuses.empty() && statuses.front().first == 200 && statuses.back().last < 503;

    auto& params = backend.steps.params;
    if (!is_plain)
        params["role"] = std::string("none");
    else if (path == "/" || is_among(path, kPrimaryPaths))
        params["role"] = std::string("primary");
    else if (is_among(path, kReplicaPaths))
        params["role"] = std::string("replica");
}

// Returns the advice for a check that lvsd can do better. Empty: there is none.
std::string_view better_check(const Proxy& backend) {
    if (backend.check_option == "pgsql-check")
        return "this check sends the first packet of `pgsql-check`; the check `postgres` logs in, and knows the role";
    if (backend.check_option == "mysql-check" && backend.check.kind == "tcp")
        return "like `mysql-check`, this check only reads the greeting; the check `mysql` logs in, and knows the role";
    if (asks_agent(backend, kClustercheckPort)) return "the check `mysql` with `galera = true` needs no clustercheck";
    if (asks_agent(backend, kPatroniPort)) return "lvsd has faster checks for Patroni, and one that logs in";
    return {};
}

// `on-marked-up shutdown-backup-sessions` moves all clients back to the one server that is no backup. Without
// `option allbackups`, HAProxy uses only the first backup that is up.
bool fails_back(const Proxy& backend) {
    const auto backups = std::ranges::count_if(backend.servers, &Server::is_backup);
    const bool has_one_active = std::ssize(backend.servers) == backups + 1;
    return has_one_active && (backups == 1 || (backups > 1 && !backend.uses_all_backups)) &&
           std::ranges::any_of(backend.servers, &Server::closes_backup_sessions);
}

bool asks_for_primary(const model::RealServer& server) {
    return std::ranges::any_of(server.checks, model::asks_for_primary);
}

}  // namespace

Proxy with_database_check(Proxy backend, const File& file, const Scope& scope) {
    translate_redis(backend, file, scope);
    if (!backend.is_http && asks_agent(backend, kPatroniPort)) name_patroni_role(backend);
    if (const auto advice = better_check(backend); !advice.empty())
        scope.note(backend.head->place, std::string(advice) + "; see the guide databases.md");
    return backend;
}

void settle_select(const Proxy& backend, const Scope& scope, model::VirtualService& service) {
    const auto place = backend.head->place;

    // With `select`, lvsd would serve nobody while two servers pass, and would lock a former primary out.
    if (std::ranges::any_of(service.servers, asks_for_primary)) {
        scope.note(place,
                   "as in HAProxy, every server that claims to be the primary gets clients; `select = \"one\"` allows "
                   "only one, see the guide databases.md");
        return;
    }

    const bool sticks = backend.sticks_to_address != nullptr;
    if (!(sticks || fails_back(backend)) || !std::ranges::all_of(backend.servers, &Server::is_checked)) return;

    if (sticks) take_from(*backend.sticks_to_address, 0);
    service.select = model::Select::one;
    service.failback = !sticks;
    service.on_failure = model::OnFailure::remove;
    service.scheduler = model::VirtualService().scheduler;
    if (std::ranges::is_sorted(service.servers, {}, &model::RealServer::tier))
        for (auto& server : service.servers)
            server.tier = 0;

    // HAProxy closes no session on a failed server unless it is told to, and none when one backup replaces another.
    const bool closes_as_haproxy =
        std::ranges::all_of(backend.servers, &Server::closes_sessions) && (sticks || backend.servers.size() == 2);
    const std::string text = "one server gets all clients; when another takes its place, its sessions are closed";
    if (closes_as_haproxy)
        scope.at("select").note(place, text);
    else
        scope.at("select").warn(place, text + ", which HAProxy did not always do");
}

}  // namespace lvs::import_from::haproxy
