// SPDX-License-Identifier: GPL-2.0-or-later
//
// Dialogues of `tcp-check` with Redis and its Sentinels. Each step becomes a key of the check `redis`, or gets a LOOK.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

struct RedisDialogue {
    bool is_redis = false;
    const Statement* login = nullptr;
    std::string user, password;
    std::string role;         // as in lvsd; empty: any
    std::string master_name;  // not empty: it asks a Sentinel
    std::int64_t min_replicas = 0;
    bool needs_link = false;
    std::vector<const Statement*> unknown;
};

bool read_redis_command(const Statement& step, const Words& words, RedisDialogue& dialogue) {
    if (words.empty()) return true;
    const auto command = lower(words.front());
    if (command == "auth" && (words.size() == 2 || words.size() == 3)) {
        dialogue.login = &step;
        dialogue.user = words.size() == 3 ? words[1] : "";
        dialogue.password = words.back();
        return true;
    }

    if (command == "sentinel" && words.size() == 3 && is_among(lower(words[1]), "master get-master-addr-by-name"))
        dialogue.master_name = words[2];
    dialogue.is_redis |= command == "role" || (command == "info" && lower(words.back()) == "replication") ||
                         (command == "ping" && dialogue.login != nullptr);
    return is_among(command, "ping info role quit");
}

// "connected_slaves:[2-9]" asks for at least 2.
std::optional<std::int64_t> least_replicas(const std::string& regex) {
    for (std::int64_t least = 1; least <= 9; ++least)
        for (const auto* more_digits : {"", "+", "[0-9]*", "\\d*"})
            if (regex == fmt::format("connected_slaves:[{}-9]{}", least, more_digits)) return least;
    return std::nullopt;
}

bool read_redis_expectation(const Statement& step, RedisDialogue& dialogue) {
    std::size_t at = 2;
    while (step.peek(at) == "comment" || step.peek(at) == "min-recv")
        at += 2;
    const bool is_negated = step.peek(at) == "!";
    if (is_negated) ++at;
    const auto &kind = step.peek(at), &text = step.peek(at + 1);
    const bool ends_there = step.size() == at + 2 || (step.size() == at + 4 && step.peek(at + 2) == "comment");
    if (!is_among(kind, "string rstring") || !ends_there) return false;

    dialogue.is_redis |= is_among(text, "+PONG role:master role:slave");
    if (is_among(text, "role:master role:slave master slave")) {
        dialogue.role = text.ends_with("master") != is_negated ? "primary" : "replica";
        return true;
    }
    if (is_among(text, is_negated ? "master_link_status:down master_sync_in_progress:1"
                                  : "master_link_status:up master_sync_in_progress:0")) {
        if (dialogue.role.empty() && !is_negated) dialogue.role = "replica";  // only a replica has these fields
        dialogue.needs_link = true;
        return dialogue.role == "replica";
    }

    auto least = kind == "rstring" && !is_negated ? least_replicas(text) : std::nullopt;
    if (is_negated && text == "connected_slaves:0") least = 1;
    if (least) {
        dialogue.min_replicas = std::max(dialogue.min_replicas, *least);
        return true;
    }
    return is_among(text, is_negated ? "loading:1" : "+OK OK +PONG PONG loading:0");  // PING fails while it loads
}

RedisDialogue read_redis_dialogue(const Proxy& backend) {
    RedisDialogue out;
    for (const auto* step : backend.steps.dialogue) {
        bool is_known = step->peek() == "send" || read_redis_expectation(*step, out);
        if (step->peek() == "send")
            for (const auto line : lines_of(step->peek(2)))
                is_known &= read_redis_command(*step, split_command(trim(line)), out);
        if (!is_known) out.unknown.push_back(step);
    }
    return out;
}

// The import writes no file, and prints no password. `prefix` begins the names of the keys.
void add_redis_login(const RedisDialogue& dialogue, const std::string& prefix, Proxy& backend, const File& file,
                     const Scope& scope) {
    if (dialogue.login == nullptr) return;
    const auto path = fmt::format("/etc/lvsd/{}{}.password", prefix, Draft::valid_name(backend.name));
    backend.check.params[prefix + "password_file"] = FileText{path, nullptr};
    if (file.lines_in(path) != Words{dialogue.password})
        scope.warn(dialogue.login->place,
                   fmt::format("write the password of this line into {} on each director, with mode 600", path));

    if (dialogue.user.empty() || dialogue.user == "default") return;
    backend.check.params[prefix + "user"] = dialogue.user;
    scope.warn(dialogue.login->place,
               fmt::format("make sure that the ACL of this user has {}",
                           prefix.empty() ? "+ping +role" : "+sentinel|get-master-addr-by-name"));
}

// `use-server A if { srv_is_up(A) } { nbsrv(B) ge 2 }`: the servers of B are the Sentinels, and are up if they name A.
struct SentinelRule {
    const Proxy* sentinels = nullptr;
    std::uint64_t votes = 0;
};

std::optional<SentinelRule> read_sentinel_rule(const Statement& line, const File& file) {
    Words words;
    for (std::size_t at = 2; at < line.size(); ++at)
        if (!is_among(line.peek(at), "{ }") && line.peek(at) != fmt::format("srv_is_up({})", line.peek()))
            words.push_back(line.peek(at));

    constexpr std::string_view kCount = "nbsrv(";
    if (words.size() != 4 || words[0] != "if" || !words[1].starts_with(kCount) || !is_among(words[2], "ge gt"))
        return std::nullopt;

    const auto* sentinels = file.backend(words[1].substr(kCount.size(), words[1].size() - kCount.size() - 1));
    const auto number = parse_number(words[3]);
    if (sentinels == nullptr || !number) return std::nullopt;
    return SentinelRule{sentinels, *number + (words[2] == "gt" ? 1U : 0U)};
}

// Each server needs a rule, and all must ask for the same master. Otherwise the rules are left out, which is unsafe.
void add_sentinels(Proxy& backend, const File& file, const Scope& scope) {
    std::set<std::string> servers, names, addresses;
    std::set<std::uint64_t> votes;
    RedisDialogue dialogue;
    bool has_host_names = false;
    for (const auto* line : backend.server_rules) {
        const auto rule = read_sentinel_rule(*line, file);
        if (!rule) return;

        dialogue = read_redis_dialogue(*rule->sentinels);
        servers.insert(line->peek());
        names.insert(dialogue.master_name);
        votes.insert(rule->votes);
        for (const auto& each : rule->sentinels->servers) {
            auto address = each.server.address;
            address.port = rule->sentinels->steps.port.value_or(each.check.port.value_or(address.port));
            has_host_names |= !each.server.host.empty();
            addresses.insert(each.server.host.empty() ? to_string(address)
                                                      : fmt::format("{}:{}", each.server.host, address.port));
        }
    }
    if (servers.size() != backend.servers.size() || names.size() != 1 || dialogue.master_name.empty()) return;

    for (const auto* line : backend.server_rules)
        take_from(*line, 0);
    backend.check.kind = "redis";
    backend.check.params["role"] = std::string("primary");
    backend.check.params["sentinels"] = Words(addresses.begin(), addresses.end());
    backend.check.params["master_name"] = dialogue.master_name;
    add_redis_login(dialogue, "sentinel_", backend, file, scope);

    const auto place = backend.server_rules.front()->place;
    if (has_host_names) scope.warn(place, "replace the host names in `sentinels` by their addresses");
    if (const auto majority = addresses.size() / 2 + 1; votes != std::set<std::uint64_t>{majority})
        scope.warn(place,
                   fmt::format("in lvsd, {} of the {} Sentinels must name the primary", majority, addresses.size()));
}

void add_redis_keys(const RedisDialogue& dialogue, Proxy& backend, const File& file, const Scope& scope) {
    auto& params = backend.check.params;
    const auto place = backend.head->place;
    add_redis_login(dialogue, "", backend, file, scope);
    if (!dialogue.role.empty()) params["role"] = dialogue.role;

    const auto* role = param<std::string>(params, "role");
    const bool is_primary = role != nullptr && *role == "primary";
    if (dialogue.min_replicas != 0 && is_primary) params["min_replicas"] = dialogue.min_replicas;
    if (dialogue.min_replicas != 0 && !is_primary)
        scope.warn(place, "`connected_slaves` is left out: `min_replicas` needs `role = \"primary\"`");
    if (is_primary && !params.contains("sentinels"))
        scope.note(place, "with `sentinels` in the check, a failover loses fewer writes; see the guide databases.md");

    if (dialogue.role == "replica" && !dialogue.needs_link) {
        params["require_replication"] = false;
        scope.note(place, "as in HAProxy, a replica without data is up; remove `require_replication` to stop that");
    }
    for (const auto* step : dialogue.unknown)
        scope.warn(step->place, "this step of `tcp-check` is left out: the check `redis` has no key for it");
}

}  // namespace

void translate_redis(Proxy& backend, const File& file, const Scope& scope) {
    if (!is_among(backend.check.kind, "tcp redis")) return;
    const auto dialogue = read_redis_dialogue(backend);
    if (dialogue.is_redis) backend.check.kind = "redis";
    add_sentinels(backend, file, scope);
    if (backend.check.kind == "redis") add_redis_keys(dialogue, backend, file, scope);
}

}  // namespace lvs::import_from::haproxy
