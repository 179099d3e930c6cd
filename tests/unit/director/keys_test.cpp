// SPDX-License-Identifier: GPL-2.0-or-later
//
// No key is ignored by a reload. The test sets each key of the rows alone, and the plan must show it. Then the derived
// fields of Desired must change, at once or while servers fail and recover. Otherwise the reload must warn, or a list
// here must name the key. The tests of KeysOnPlane try the keys of services, servers and routes on each data plane.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "lvsd/config/model/keys.hpp"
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
                                       "global.expire_addresses",
                                       "global.garp_burst",
                                       "global.garp_rate",
                                       "global.proxy_restart_lease",
                                       "global.reconcile_interval",
                                       "global.script_sandbox",
                                       "metrics.hosts",
                                       "metrics.listen",
                                       "metrics.page",
                                       "notify.command",
                                       "notify.events",
                                       "notify.timeout",
                                       "notify.user",
                                       "service.notify"};
// These act only in other situations: a stop or a leave, a removal, a check through the service, a host name, our module,
// an address that flaps, a server that is added while lvsd runs, a command, several ports.
const std::set<std::string> kOfSituations{
    "global.on_stop",        "announce.leave_timeout", "global.max_removed_percent",
    "service.drain_timeout", "global.check_mark",      "server.resolve",
    "service.resolve",       "service.late_binding",   "service.passive_check",
    "announce.hold_down",    "service.added_servers",  "server.name_servers",
    "service.name_servers",  "service.may_drain",      "service.check_paths",
    "service.networks",      "service.check_ports"};
// These cannot change alone: they name other sections, or need other servers.
const std::set<std::string> kNotAlone{"route.group", "server.family",  "server.srv",
                                      "server.from", "service.family", "service.groups"};

const std::string kWithNat = "[service_defaults]\nforward = 'nat'\n";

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
    const std::string name = kWithNat + "[virtual_service.s]\n", service = name + "address = '192.0.2.1:80'\n";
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
        "basic_auth = '/users'\n"
        "scheduler = 'mh'\nrate_limit = '1/s'\nserver_tls = true\nserver_client_certificate = '/a.pem'\n";
    const auto with = [&](const std::string& keys) {
        return router + second + "[announce]\ntable = 9\n" + keys + "\n@";
    };
    return {
        {"global", model::global_members(), {all + "[global]\n@"}},
        {"notify", model::notify_members(), {all + "[notify]\n@"}},
        {"metrics", model::metrics_members(), {all + "[metrics]\n@", all + "[metrics]\nlisten = '/run/m'\n@"}},
        {"cluster", model::cluster_members(), {all + "[cluster]\n@"}},
        {"sync", model::sync_members(), {all + "[sync]\n@"}},
        {"announce",
         model::announce_members(),
         {service + servers + check + "announce = 'any'\nforward = 'dr'\nscheduler = 'mh'\n[announce]\ntable = 9\n@"}},
        {"router",
         model::router_members(),
         {"cluster.name = 'lb-a'\n[tracker.other]\ninterface = 'eth1'\n" + router + "@", router + "version = 2\n@",
          router6 + "@", router + "virtual_mac = true\n@", router + "claim = ['/claim']\n@"}},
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
          route + "name = 'main'\nhost = 'a'\npath = '/a/'\nservers = ['10.0.0.1:80']\n" + rules + "@",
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
        proxied.push_back(proxy::wire::Protocol::encode(proxy::wire::Put{.service = each.is_encrypted,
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
    std::vector<decltype(proxy::Service::deadlines)> deadlines;
    for (const auto& each : desired.proxy.value)
        deadlines.push_back(each.deadlines);
    std::vector<model::CheckId> checks;  // a check with other settings has another id
    for (const auto& [id, check] : desired.checks.value)
        checks.push_back(check.id);
    return std::tuple(table, checks, desired.kernel.value, proxied, deadlines, desired.routers.value.config.routers,
                      desired.exports.value, desired.warden.value);
}

// The derived fields after a reload, while the checks fail one after another and then recover.
auto history(Rig& rig) {
    rig.director.handle(rig.now, RoleRead{"r", Family::ipv4, true});
    rig.wait(std::chrono::minutes(1));
    std::vector out{derived(rig.desired())};
    for (const bool up : {false, true})
        for (const auto& check : rig.checks()) {
            rig.director.handle(rig.now, CheckResult{check.id, {up, "as the test says"}});
            for (const auto seconds : {1, 40}) {
                rig.wait(std::chrono::seconds(seconds));
                out.push_back(derived(rig.desired()));
            }
        }
    return out;
}

const std::string kOnStockModule = "# the host has the kernel's own module\n";

void warm_up(Rig& rig, const std::string& text) {
    rig.host.full_nat.module = text.contains(kOnStockModule) ? FullNatFacts::Module::stock : FullNatFacts::Module::ours;
    rig.paths[*IpAddress::parse("10.0.0.1")] = {"eth1", {}, *IpAddress::parse("10.0.0.254"), 24};
    rig.host.full_nat.has_idle_timeout = true;
    rig.wait(std::chrono::seconds(2));
}

// Many keys share a text.
const auto& history_without_reload(const std::string& text) {
    static std::map<std::string, decltype(history(std::declval<Rig&>()))> known;
    if (!known.contains(text)) {
        Rig rig(text);
        warm_up(rig, text);
        known.emplace(text, history(rig));
    }
    return known.at(text);
}

bool has_effect(const std::string& before, const std::string& after, bool needs_restart) {
    Rig changed(before);
    warm_up(changed, before);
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

// ---- each data plane --------------------------------------------------------------------------------------

struct PlaneCase {
    std::string name;
    model::DataPlane plane;
    std::string service{}, route{};  // their keys; without `route` there is none
    std::string other_server = "10.0.0.2:80";
};

void PrintTo(const PlaneCase& each, std::ostream* out) {
    *out << each.name;
}

std::vector<PlaneCase> plane_cases() {
    using model::Fallback;
    using model::TcpPlane;
    const std::string full_nat = "forward = 'fullnat'\n";
    const auto header = full_nat + "proxy_protocol = 'v2'\n";
    const auto in_kernel = header + "proxy_protocol_in_kernel = true\n";
    return {{"ipvs", model::IpvsPlane{}},
            {"tcp", TcpPlane{}, "forward = 'proxy'\n"},
            {"tls", model::TlsPlane{}, "late_binding = 'off'\n", "sni = 'a.example.org'\n"},
            {"http", model::HttpPlane{}, "", "host = 'a.example.org'\npath = '/a/'\n"},
            {"fallback_for_family", TcpPlane{Fallback::other_family}, full_nat, "", "[2001:db8::2]:80"},
            {"fallback_for_header", TcpPlane{Fallback::proxy_protocol}, header},
            {"fallback_for_module", TcpPlane{Fallback::stock_module}, in_kernel + kOnStockModule}};
}

class KeysOnPlane : public testing::TestWithParam<PlaneCase> {
protected:
    // `more` are further keys of the service.
    static std::string file_for(std::string_view table, std::string_view more) {
        const auto& plane = GetParam();
        const auto place = [table](std::string_view name) { return name == table ? "@" : ""; };
        auto out = fmt::format("[virtual_service.s]\naddress = '192.0.2.1:80'\nchecks = ['tcp', 'http']\n{}{}\n{}",
                               plane.service, more, place("service"));
        if (!plane.route.empty()) out += "[[virtual_service.s.routes]]\n" + plane.route + place("route");
        for (const auto& address : {plane.other_server, std::string("10.0.0.1:80")})
            out += fmt::format("[[virtual_service.s.{}servers]]\naddress = '{}'\nweight = 10\n",
                               plane.route.empty() ? "" : "routes.", address);
        return kWithNat + out + place("server") +
               "[announce]\ntable = 9\n[virtual_router.web]\ninterface = 'eth0'\nvrid = 1\naddresses = "
               "['192.0.2.1/24']\n";
    }

    static std::string without_key(std::string text) { return text.erase(text.find('@'), 1); }
    static bool is_clean(const config::Loaded& loaded) { return loaded.config && loaded.warnings.empty(); }

    // Many keys act only beside others. Each table gets all such texts that are valid on this plane.
    static std::vector<Section> tables() {
        std::vector<Section> out{{"service", model::service_members(), {}}, {"server", model::server_members(), {}}};
        if (!GetParam().route.empty()) out.push_back({"route", model::http_route_members(), {}});
        for (const auto* more :
             {"",
              "scheduler = 'mh'\npersistence = '1m'\nupper_threshold = 9000\nquorum = 11\nsorry_server = '10.0.0.9:80'",
              "forward = 'tun'\ntunnel = 'gue'\ntunnel_port = 9", "forward = 'tun'\ntunnel_port = 9",
              "rate_limit = '1/s'\naccess_log = 'text'",
              "certificates = ['/a.pem']\nclient_ca = '/ca.pem'\nserver_tls = true\nserver_client_certificate = "
              "'/a.pem'"}) {
            if (!is_clean(parsed(without_key(file_for("service", more))))) continue;
            for (auto& table : out)
                table.texts.push_back(file_for(table.name, more));
        }
        return out;
    }

    static auto at_start(const std::string& text) {
        Rig rig(text);
        warm_up(rig, text);
        return derived(rig.desired());
    }

    // Whether lvsd takes the value without a diagnostic, and it never has an effect.
    static bool is_ignored(const Section& table, const KeySpec& key, std::string_view value) {
        static std::map<std::string, std::pair<model::Config, decltype(at_start(""))>> known;
        bool is_taken = false;
        for (const auto& text : table.texts) {
            const auto before = without_key(text);
            if (!known.contains(before)) known.try_emplace(before, parsed(before).config.value(), at_start(before));
            // A choice that silently acts as the default would differ from another choice, too.
            const bool has_key = text.contains(fmt::format("\n{} = ", key.key));
            if (key.type == ValueType::choice && has_key && text != table.texts.front()) continue;
            const auto after = with_key(text, key.key, value);
            const auto loaded = parsed(after);
            if (!is_clean(loaded) || loaded.config == known.at(before).first) continue;
            if (at_start(after) != known.at(before).second || has_effect(before, after, false)) return false;
            is_taken = true;
        }
        return is_taken;
    }
};

// For a setting that lvsd-proxy gets as it is, the effect ends with the message to the workers.
TEST_P(KeysOnPlane, EachHasAnEffectOrGetsADiagnostic) {
    const auto text = without_key(file_for("service", ""));
    Rig rig(text);
    warm_up(rig, text);
    ASSERT_TRUE(is_clean(parsed(text)));
    ASSERT_TRUE(rig.desired().config->services.at(0).plane == GetParam().plane);
    for (const auto& table : tables())
        for (const auto& key : table.members.keys()) {
            const auto name = fmt::format("{}.{}", table.name, key.key);
            if (kOfDrivers.contains(name) || kOfSituations.contains(name)) continue;
            if (name == "server.name") continue;  // the next test finds it in the status
            if (name == "service.forward" && fallback_of(GetParam().plane) != model::Fallback::none)
                continue;  // "proxy" is the same
            if (key.type != ValueType::choice) {
                EXPECT_FALSE(is_ignored(table, key, key.example)) << name;
                continue;
            }
            for (const auto choice : key.choices)
                EXPECT_FALSE(is_ignored(table, key, fmt::format("'{}'", choice))) << name << " = " << choice;
        }
}

// tests/netns/status/test_secrets.py does the same for all sections and all outputs of a running lvsd.
TEST_P(KeysOnPlane, OnlyPublicTextsReachThePlanOrTheStatus) {
    for (const auto& table : tables())
        for (const auto& key : table.members.keys()) {
            const bool is_public = key.audience() == Audience::everybody;
            if (is_public && key.key != "name") continue;  // a name proves that the search works
            auto text = table.texts.front();
            if (key.key == "redirect" || key.key == "body")  // they need a route without servers
                text = without_key(text) + "[[virtual_service.s.routes]]\n" +
                       (key.key == "body" ? "respond = 200\n@" : "@");
            std::string marked;
            for (const auto* value : {"'zqxj'", "'/zqxj/'", "['zqxj']", "['/zqxj']", "['503: zqxj']",
                                      "['A ~ b => zqxj']", "['zqxj:$6$a$bbbbbbbbbbbbbbbbbbbbbb']"})
                if (marked.empty() && parsed(with_key(text, key.key, value)).config)
                    marked = with_key(text, key.key, value);
            if (marked.empty()) {
                EXPECT_FALSE(intersect(table.members.access(key).scope.planes, kind_of(GetParam().plane)))
                    << key.key << ": give it a valid value";
                continue;
            }
            Rig rig(without_key(table.texts.front()));
            warm_up(rig, text);
            EXPECT_EQ(rig.plan(marked, false).text.contains("zqxj"), is_public) << table.name << '.' << key.key;
            ASSERT_EQ(rig.apply(marked).error_text, "");
            Readings readings{};
            readings.proxy_totals = [](const std::string&, std::uint64_t) { return proxy::StatsTable::Total{}; };
            const auto output = status::to_json(rig.director.status(readings));
            EXPECT_EQ(output.contains("zqxj"), is_public) << table.name << '.' << key.key;
        }
}

INSTANTIATE_TEST_SUITE_P(All, KeysOnPlane, testing::ValuesIn(plane_cases()), testing::PrintToStringParamName());

}  // namespace
}  // namespace lvs::director
