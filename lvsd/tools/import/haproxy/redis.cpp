// SPDX-License-Identifier: GPL-2.0-or-later
//
// Dialogues of `tcp-check` with Redis and its Sentinels. They become checks of the kind tcp, which send the same
// commands. Only the kind redis can read a password from a file or ask Sentinels, but it has commands of its own.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

struct RedisDialogue {
    bool is_redis = false;
    bool pings = false;
    const Statement* login = nullptr;
    std::string user, password;
    std::string role;                       // as in lvsd; empty: any
    std::string master_name;                // not empty: it asks a Sentinel
    std::vector<const Statement*> unknown;  // the steps that the kind redis does not have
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
    dialogue.pings |= command == "ping";
    dialogue.is_redis |= command == "role" || (command == "info" && lower(words.back()) == "replication") ||
                         (command == "ping" && dialogue.login != nullptr);
    return is_among(command, "ping info role quit");
}

bool read_redis_expectation(const Statement& step, RedisDialogue& dialogue) {
    const auto text = expected_text(step).value_or("");
    dialogue.is_redis |= is_among(text, "+PONG role:master role:slave");
    if (is_among(text, "role:master master")) dialogue.role = "primary";
    if (is_among(text, "role:slave slave")) dialogue.role = "replica";
    return is_among(text, "role:master master role:slave slave +OK OK +PONG PONG");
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
    backend.check = {.kind = "redis"};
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

void use_redis_kind(const RedisDialogue& dialogue, Proxy& backend, const File& file, const Scope& scope) {
    auto& params = backend.check.params;
    backend.check.kind = "redis";
    add_redis_login(dialogue, "", backend, file, scope);
    if (!dialogue.role.empty()) params["role"] = dialogue.role;
    if (dialogue.role == "replica") params["require_replication"] = false;

    if (!dialogue.pings && backend.check_option != "redis-check")
        scope.warn(backend.head->place, "the check `redis` also sends PING, which fails while Redis cannot save");
    for (const auto* step : dialogue.unknown)
        scope.warn(step->place,
                   "this step of `tcp-check` is left out; see `min_replicas` and `require_replication` of the check "
                   "`redis`");
}

// Redis takes several commands at once. So each `expect` becomes a check that sends all commands before it. The answer
// to QUIT says nothing about the server.
void split_dialogue(Proxy& backend) {
    auto commands = backend.steps;
    commands.dialogue.clear();

    std::vector<CheckSteps> checks;
    for (const auto* step : backend.steps.dialogue) {
        if (lower(step->peek(2)).starts_with("quit")) break;
        if (step->peek().starts_with("send"))
            commands.dialogue.push_back(step);
        else
            checks.emplace_back(commands).dialogue.push_back(step);
    }
    if (checks.empty()) return;

    backend.steps = checks.back();
    backend.earlier_steps.insert(backend.earlier_steps.end(), checks.begin(), checks.end() - 1);
}

}  // namespace

void translate_redis(Proxy& backend, const File& file, const Scope& scope) {
    if (backend.check.kind != "tcp") return;
    const auto dialogue = read_redis_dialogue(backend);
    add_sentinels(backend, file, scope);

    if (backend.check.kind == "redis" || (dialogue.is_redis && dialogue.login != nullptr))
        use_redis_kind(dialogue, backend, file, scope);
    else if (dialogue.is_redis)
        split_dialogue(backend);
}

}  // namespace lvs::import_from::haproxy
