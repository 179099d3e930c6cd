// SPDX-License-Identifier: GPL-2.0-or-later
//
// HAProxy knows no roles. Its users say "the one server that takes writes" with a check that only the primary passes,
// with `stick on dst`, or with `backup`. These become the services of docs/databases.md.
#include <algorithm>

#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

constexpr std::uint16_t kPatroniPort = 8008, kClustercheckPort = 9200, kMysqlPort = 3306;
constexpr std::string_view kPrimaryPaths = "/primary /master /leader /read-write /standby-leader /standby_leader";
constexpr std::string_view kReplicaPaths = "/replica /sync /synchronous /async /asynchronous /read-only-sync";

// `http-check` counts more than `option httpchk`.
template <class T>
T check_value(const Proxy& backend, std::string_view key) {
    const auto* value = backend.check.kind == "http" ? param<T>(backend.steps.params, key) : nullptr;
    if (value == nullptr) value = param<T>(backend.check.params, key);
    return value == nullptr ? T() : *value;
}

// Whether the check asks a program beside the server over HTTP. Without `port`, any other port counts.
bool asks_agent(const Proxy& backend, std::optional<std::uint16_t> port = std::nullopt) {
    return backend.check.kind == "http" && std::ranges::any_of(backend.servers, [&](const Server& each) {
               const auto checked = backend.steps.port ? backend.steps.port : each.check.port;
               return each.is_checked && checked && checked != each.server.address.port && (!port || checked == port);
           });
}

bool has_server_port(const Proxy& backend, std::uint16_t first, std::uint16_t last) {
    return std::ranges::any_of(backend.servers, [first, last](const Server& each) {
        return each.server.address.port >= first && each.server.address.port <= last;
    });
}

// PgBouncer has port 6432.
bool is_postgres(const Proxy& backend) {
    const auto name = lower(backend.name);
    return has_server_port(backend, 5432, 5439) || has_server_port(backend, 6432, 6439) || name.contains("postgres") ||
           name.contains("patroni");
}

bool is_mysql(const Proxy& backend) {
    return backend.check.kind == "mysql" || has_server_port(backend, kMysqlPort, kMysqlPort) ||
           asks_agent(backend, kClustercheckPort);
}

// Patroni answers / like /primary. Only its answer to GET says whether PostgreSQL runs.
void translate_agent(Proxy& backend, const Scope& scope) {
    if (backend.is_http || !asks_agent(backend)) return;

    const bool has_patroni_port = asks_agent(backend, kPatroniPort);
    const bool may_be_patroni = has_patroni_port || is_postgres(backend);
    const auto place = backend.head->place;
    auto& params = backend.steps.params;

    auto path = check_value<std::string>(backend, "path");
    const auto statuses = check_value<std::vector<StatusRange>>(backend, "status");
    const bool is_plain = !statuses.empty() && statuses.front().first == 200 && statuses.back().last < 503;
    if (is_plain && path == "/" && has_patroni_port && is_postgres(backend)) {
        path = "/primary";
        params["path"] = path;
    }

    path = path.substr(0, path.find('?'));
    const bool wants_primary = is_among(path, kPrimaryPaths);
    const bool wants_role = wants_primary || is_among(path, kReplicaPaths);
    if (is_plain && wants_role && (may_be_patroni || is_mysql(backend))) {
        params["role"] = std::string(wants_primary ? "primary" : "replica");
        if (!may_be_patroni) return;
        params.erase("method");
        backend.check.params.erase("method");
        scope.note(place, "the guide databases.md has faster checks for Patroni, and one that logs in");
    } else if (may_be_patroni && (wants_role || path == "/")) {
        params["role"] = std::string("none");
        scope.warn(
            place,
            "if this check tells the primary from its replicas, a healthy cluster has servers that are down; see "
            "`role` and `select` in the guide databases.md");
    } else if (asks_agent(backend, kClustercheckPort)) {
        scope.note(place, "the check `mysql` with `galera = true` needs no clustercheck; see the guide databases.md");
    }
}

// Some sites let pg_hba.conf reject one user on the primary and another on the replicas.
void explain_login(const Proxy& backend, const Scope& scope) {
    const auto user = lower(check_value<std::string>(backend, "user"));
    const auto place = backend.head->place;
    if (backend.check.kind == "mysql" && user.empty())
        scope.warn(place,
                   "the check `mysql` logs in, so every server is down until it has the account lvsd; see the guide "
                   "databases.md");
    if (backend.check.kind != "postgres") return;

    const std::string text =
        "the check `postgres` needs the database postgres, and a server that begins to reject its user stays up; to "
        "find the primary, see `role` in the guide databases.md";
    for (const auto* role : {"primary", "master", "standby", "replica", "slave"}) {
        if (!user.contains(role)) continue;
        scope.warn(place, text);
        return;
    }
    scope.note(place, text);
}

// Without `option allbackups`, HAProxy uses only the first backup that is up. Without `maxconn`, `balance first` uses
// only the first server.
bool uses_one_at_a_time(const Proxy& backend) {
    const auto has_limit = [](const Server& each) { return each.server.upper_threshold != 0; };
    if (backend.balances_first != nullptr && std::ranges::none_of(backend.servers, has_limit)) return true;
    const auto backups = std::ranges::count_if(backend.servers, &Server::is_backup);
    const auto others = std::ssize(backend.servers) - backups;
    return backups != 0 && others <= 1 && (backups == 1 || !backend.uses_all_backups);
}

}  // namespace

Proxy with_database_check(Proxy backend, const File& file, const Scope& scope) {
    const auto names_role = [](const Statement* step) { return step->peek(3).contains("role:"); };
    for (const auto& steps : backend.earlier_steps)
        if (std::ranges::any_of(steps.dialogue, names_role))
            scope.warn(backend.head->place,
                       "the import finds a role only after the last `connect`; see `select` in the guide databases.md");

    translate_redis(backend, file, scope);
    translate_agent(backend, scope);
    explain_login(backend, scope);
    return backend;
}

void settle_select(const Proxy& backend, const Scope& scope, model::VirtualService& service) {
    const bool wants_primary = check_value<std::string>(backend, "role") == "primary";
    const bool sticks = backend.sticks_to_address != nullptr;
    const bool closes_backups = std::ranges::any_of(backend.servers, &Server::closes_backup_sessions);
    const bool has_one_writer = uses_one_at_a_time(backend) && (is_mysql(backend) || closes_backups);
    if (!(wants_primary || sticks || has_one_writer) || !std::ranges::all_of(backend.servers, &Server::is_checked))
        return;

    for (const auto* line : {backend.sticks_to_address, backend.balances_first})
        if (line != nullptr) take_from(*line, 0);
    service.select = model::Select::one;
    service.failback = !wants_primary && !sticks;
    service.on_failure = model::OnFailure::remove;
    service.scheduler = model::VirtualService().scheduler;
    if (std::ranges::is_sorted(service.servers, {}, &model::RealServer::tier))
        for (auto& server : service.servers)
            server.tier = 0;

    const auto place = backend.head->place;
    scope.at("select").note(place,
                            "one server gets all clients; when another takes its place, its sessions are closed");
    if (service.failback && !closes_backups)
        scope.at("failback")
            .warn(place,
                  "when the first server returns, lvsd closes the sessions on the backup, where HAProxy "
                  "had two writers; without `failback`, all clients stay on the backup");
}

}  // namespace lvs::import_from::haproxy
