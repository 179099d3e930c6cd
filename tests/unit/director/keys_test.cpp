// SPDX-License-Identifier: GPL-2.0-or-later
//
// No key is ignored by a reload. The test sets each key of the rows alone, and the plan must show it. Then the derived
// fields of Desired must change, at once or while servers fail and recover. Otherwise the reload must warn, or a list
// here must name the key.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "lvsd/model/keys.hpp"
#include "lvsd/proxy/wire.hpp"
#include "tests/unit/director/rig.hpp"

namespace lvs::director {
namespace {

// A driver takes these from Desired::config.
const std::set<std::string> kOfDrivers{"cluster.channel",
                                       "cluster.key_file",
                                       "cluster.name",
                                       "cluster.peers",
                                       "cluster.port",
                                       "global.checker_user",
                                       "global.checker_workers",
                                       "global.garp_burst",
                                       "global.garp_rate",
                                       "global.proxy_restart_lease",
                                       "global.reconcile_interval",
                                       "metrics.listen",
                                       "notify.command",
                                       "notify.events",
                                       "notify.timeout",
                                       "notify.user",
                                       "service.notify"};
// These act only in other situations: a stop or a leave, a removal, a check through the service, a host name, our module,
// an address that flaps, a server that is added while lvsd runs.
const std::set<std::string> kOfSituations{
    "global.on_stop",        "announce.leave_timeout", "global.max_removed_percent",
    "service.drain_timeout", "global.check_mark",      "server.resolve",
    "service.resolve",       "service.late_binding",   "service.passive_check",
    "announce.hold_down",    "service.added_servers"};
// These cannot change alone: they name other sections, or need other servers.
const std::set<std::string> kNotAlone{"route.group", "server.srv", "server.template", "service.family",
                                      "service.groups"};

struct Section {
    std::string name;
    const model::Members& members;
    std::vector<std::string> texts;  // "@" is the place of the key; the first text that takes the key counts
};

std::vector<Section> sections() {
    const std::string router = "[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\naddresses = ['192.0.2.1/24']\n";
    const std::string router6 =
        "[virtual_router.other]\ninterface = 'eth0'\nvrid = 2\naddresses = ['2001:db8::1/64']\n";
    const std::string second = "[virtual_router.other]\ninterface = 'eth0'\nvrid = 2\naddresses = ['192.0.2.2/24']\n";
    const std::string name = "[virtual_service.s]\n", service = name + "address = '192.0.2.1:80'\n";
    const std::string
        servers = "servers = [{ address = '10.0.0.1:80', weight = 10 }, { address = '10.0.0.2:80', weight = 10 }]\n",
        routes = "routes = [{ servers = ['10.0.0.1:80'] }]\n";
    const std::string check = "check = { kind = 'tcp' }\n", checks = "checks = [{ kind = 'tcp' }, { kind = 'http' }]\n";
    const std::string server =
        "[[virtual_service.s.servers]]\naddress = '10.0.0.2:80'\n[[virtual_service.s.servers]]\naddress = "
        "'10.0.0.1:80'\n";
    const std::string tunnel = "forward = 'tun'\ntunnel = 'gue'\ntunnel_port = 9\nupper_threshold = 5000\n";
    const auto all = router + service + servers + check, route = service + "[[virtual_service.s.routes]]\n";
    const std::string clients = "certificates = ['/a.pem']\nclient_ca = '/ca.pem'\n";
    const std::string rules =
        "scheduler = 'mh'\nrate_limit = '1/s'\nserver_tls = true\nserver_client_certificate = '/a.pem'\n";
    const auto with = [&](const std::string& keys) {
        return router + second + "[announce]\ntable = 9\n" + keys + "\n@";
    };
    return {
        {"global", model::global_members(), {all + "[global]\n@"}},
        {"notify", model::notify_members(), {all + "[notify]\n@"}},
        {"metrics", model::metrics_members(), {all + "[metrics]\n@"}},
        {"cluster", model::cluster_members(), {all + "[cluster]\n@"}},
        {"sync", model::sync_members(), {all + "[sync]\n@"}},
        {"announce",
         model::announce_members(),
         {service + servers + check + "announce = 'any'\nforward = 'dr'\nscheduler = 'mh'\n[announce]\ntable = 9\n@"}},
        {"router",
         model::router_members(),
         {"cluster.name = 'lb-a'\n[tracker.other]\ninterface = 'eth1'\n" + router + "@", router + "version = 2\n@",
          router6 + "@"}},
        {"service",
         model::service_members(),
         {with(service + servers + check + "quorum = 10\nsorry_server = '10.0.0.9:80'"),
          with(service + servers + tunnel + check), with(service + servers + checks), with(service + routes + check),
          with(service + servers + "scheduler = 'mh'"), with(service + servers + "forward = 'fullnat'"),
          with(service + servers + "forward = 'fullnat'\nproxy_protocol = 'v2'"),
          with(service + servers + "persistence = '1m'"), with(service + servers + "protocol = 'udp'"),
          with(service + servers + "active = 'master'\nrouter = 'r'"), with(service + routes + clients + rules),
          with(service + routes + "certificates = ['/a.pem']\naccess_log = 'text'\naccess_log_file = '/var/log/a'"),
          "[acme]\naccept_terms = true\n" + service +
              "routes = [{ host = 'a.example.org', servers = ['10.0.0.1:80'] }]\n@",
          with(service + check + "select = 'one'\nservers = [{ address = '10.0.0.1:80', tier = 1 }, '10.0.0.2:80']"),
          with(name + servers + "fwmark = 99"), with(name + servers + "addresses = ['192.0.2.1:80']")}},
        {"server",
         model::server_members(),
         {service + checks + server + tunnel + "@",
          route + "sticky_cookie = 's'\n[[virtual_service.s.routes.servers]]\naddress = '10.0.0.1:80'\n@"}},
        {"group",
         model::group_members(),
         {service + "routes = [{ group = 'g' }]\n" + check + "[server_group.g]\n" + servers + "@"}},
        {"check", model::check_members(), {service + servers + "[virtual_service.s.check]\nkind = 'tcp'\n@"}},
        {"route",
         model::http_route_members(),
         {route + "servers = ['10.0.0.1:80']\n@", route + "path = '/a/'\nredirect = 'https'\n@",
          route + "path = '/a/'\nwebroot = '/www'\n@", route + "respond = 200\n@",
          route + "host = 'a'\npath = '/a/'\nservers = ['10.0.0.1:80']\n" + rules + "@",
          service + clients + "[[virtual_service.s.routes]]\nrespond = 200\n@",
          service + check + "[[virtual_service.s.routes]]\nservers = ['10.0.0.1:80']\n@"}}};
}

// The text with this value of the key, in place of another one.
std::string with_key(std::string text, std::string_view key, std::string_view value) {
    const auto place = text.find('@'), start = text.rfind(fmt::format("\n{} = ", key), place);
    const auto section = text.rfind("\n[", place);
    if (start == std::string::npos || (section != std::string::npos && start < section))
        return text.replace(place, 1, fmt::format("{} = {}\n", key, value));
    text.erase(place, 1);
    return text.replace(start, text.find('\n', start + 1) - start, fmt::format("\n{} = {}", key, value));
}

auto derived(const Desired& desired) {
    std::vector<std::vector<std::uint8_t>> proxied;
    for (const auto& each : desired.proxy.value)
        proxied.push_back(proxy::wire::encode(proxy::wire::Put{.service = each.is_encrypted,
                                                               .name = each.name,
                                                               .mode = each.mode,
                                                               .settings = each.settings,
                                                               .tls = each.tls,
                                                               .routes = each.routes,
                                                               .pools = each.pools,
                                                               .late = each.addresses}));
    std::vector<std::tuple<ipvs::ServiceKey, ipvs::ServiceSettings, ipvs::DestKey, ipvs::DestSettings>> table;
    for (const auto& [key, service] : *desired.table)
        for (const auto& [at, dest] : service.dests)
            table.emplace_back(key, service.settings, at, dest.settings);
    std::vector<model::CheckId> checks;  // a check with other settings has another id
    for (const auto& check : desired.checks.value)
        checks.push_back(check.id);
    return std::tuple(table, checks, desired.kernel.value, proxied, desired.routers.value.config.routers,
                      desired.exports.value, desired.warden.value);
}

// The derived fields after a reload, while the checks fail one after another and then recover.
auto history(Rig& rig) {
    rig.director.handle(rig.now, RoleRead{"r", Family::ipv4, true});
    rig.wait(std::chrono::minutes(1));
    std::vector out{derived(rig.desired())};
    for (const bool up : {false, true})
        for (const auto& check : std::vector(rig.desired().checks.value)) {
            rig.director.handle(rig.now, CheckResult{check.id, {up, "as the test says"}});
            for (const auto seconds : {1, 40}) {
                rig.wait(std::chrono::seconds(seconds));
                out.push_back(derived(rig.desired()));
            }
        }
    return out;
}

void warm_up(Rig& rig) {
    rig.host.full_nat.module = FullNatFacts::Module::ours;
    rig.host.full_nat.has_idle_timeout = true;
    rig.wait(std::chrono::seconds(2));
}

// Many keys share a text.
const auto& history_without_reload(const std::string& text) {
    static std::map<std::string, decltype(history(std::declval<Rig&>()))> known;
    if (!known.contains(text)) {
        Rig rig(text);
        warm_up(rig);
        known.emplace(text, history(rig));
    }
    return known.at(text);
}

bool has_effect(const std::string& before, const std::string& after, bool needs_restart) {
    Rig changed(before);
    warm_up(changed);
    const auto answer = changed.apply(after);
    EXPECT_THAT(answer.text, testing::HasSubstr(R"("keys":[{)")) << after << answer.error_text;
    const auto warns = [](const std::string& line) { return line.contains("only after a restart"); };
    EXPECT_EQ(std::ranges::any_of(changed.warnings, warns), needs_restart) << after;
    return needs_restart || history_without_reload(before) != history(changed);
}

enum class Found : std::uint8_t { no_valid_change, no_effect, effect };

// Changes the key in the texts of its section, until a change has an effect.
Found try_key(const Section& section, const KeySpec& key) {
    constexpr int kEnough = 10;
    std::vector<std::string> values{std::string(key.example), "true", "false", "0", "1", "21", "'other'", "['other']"};
    for (const auto choice : key.choices)
        values.push_back(fmt::format("'{}'", choice));
    int changes = 0;
    for (const auto& text : section.texts) {
        const auto before = std::string(text).erase(text.find('@'), 1);
        const auto former = parsed(before).config.value();
        for (const auto& value : values) {
            const auto after = with_key(text, key.key, value);
            if (const auto next = parsed(after).config; !next || *next == former) continue;
            if (has_effect(before, after, section.members.access(key).needs_restart)) return Found::effect;
            ++changes;
        }
        if (changes >= kEnough) break;
    }
    return changes == 0 ? Found::no_valid_change : Found::no_effect;
}

TEST(Keys, AReloadAppliesEachKeyOrWarns) {
    for (const auto& section : sections())
        for (const auto& key : section.members.keys()) {
            const auto name = fmt::format("{}.{}", section.name, key.key);
            const auto found = try_key(section, key);
            EXPECT_EQ(found == Found::no_valid_change, kNotAlone.contains(name))
                << name << ": give it a valid text in sections()";
            EXPECT_EQ(found == Found::no_effect, kOfDrivers.contains(name) || kOfSituations.contains(name)) << name;
        }
}

}  // namespace
}  // namespace lvs::director
