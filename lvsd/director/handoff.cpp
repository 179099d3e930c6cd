// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/handoff.hpp"

#include <fmt/format.h>
#include <boost/json.hpp>
#include <utility>

#include "lvsd/base/hash.hpp"
#include "lvsd/cluster/replication/replicated_set.hpp"
#include "lvsd/net/names/resolver.hpp"

namespace lvs::director {
namespace {

namespace json = boost::json;

constexpr int kVersion = 1;
constexpr std::uint8_t kHighestTier = 15;
constexpr std::int64_t kLatest = INT64_MAX / 2000;  // microseconds

void add_line(std::string& out, const json::object& record) {
    out.append(json::serialize(record)).push_back('\n');
}

void print_overrides(std::string& out, const engine::ServerId& server, const engine::Overrides& value,
                     const Machine& machine) {
    const auto wall_us = [&machine](const std::optional<Time>& time) -> std::int64_t {
        return time ? std::max<std::int64_t>(1, (time->time_since_epoch().count() + machine.wall_offset_ns) / 1000) : 0;
    };
    const auto record_for = [&](std::string_view kind, const auto& one, std::int64_t weight,
                                std::optional<Time> deadline) {
        return json::object{{"override", kind},
                            {"service", server.first},
                            {"server", to_string(server.second)},
                            {"host", value.host},
                            {"weight", weight},
                            {"expires_us", wall_us(one.expires)},
                            {"deadline_us", wall_us(deadline)},
                            {"reason", one.reason},
                            {"order", one.order}};
    };

    if (value.admin) {
        auto record = record_for("draining", *value.admin, 0, value.admin->deadline);
        if (value.admin->is_limited) record["limited"] = true;
        add_line(out, record);
    }
    if (value.weight) add_line(out, record_for("weight", *value.weight, value.weight->weight.value(), std::nullopt));
    if (value.returned)
        add_line(out, {{"returned", to_string(server.second)}, {"service", server.first}, {"host", value.host}});
}

// There can be 10,000 of these lines, and no name or address needs escaping.
void print_services(std::string& out, const Handoff& handoff) {
    for (const auto& key : handoff.owned)
        out.append(R"({"owned":")").append(ipvs::to_string(key)).append("\"}\n");
    for (const auto& [identity, drain_timeout, is_leaving] : handoff.services) {
        out.append(R"({"virtual_service":")").append(identity.name).append(R"(","addresses":[)");
        for (const auto& key : identity.keys)
            out.append(&key == identity.keys.data() ? "\"" : ",\"").append(ipvs::to_string(key)).push_back('"');
        out += fmt::format(R"(],"drain_timeout_ns":{},"leaving":{}}})", drain_timeout.count(), is_leaving) + '\n';
    }
}

// Boost.JSON throws if a member is missing or has another type.
class Reader {
public:
    Reader(Handoff& out, const Machine& machine) : out_(out), machine_(machine) {}

    bool read(std::string_view line) {
        try {
            record_ = std::move(json::parse(line).as_object());
            return read_commands() && read_orders() && read_services() && read_former_address() && read_machine();
        } catch (const std::exception&) {
            return false;
        }
    }

    std::string boot_id;
    int frames = 0;
    std::optional<std::uint64_t> checksum;  // it covers the text before its line

private:
    [[nodiscard]] bool has(const char* name) const { return record_.contains(name); }
    template <class T = std::string>
    [[nodiscard]] T get(const char* name) const {
        return json::value_to<T>(record_.at(name));
    }

    bool read_commands() {
        if (has("lvsd_handoff") || has("end")) {
            out_.serial = get<std::uint64_t>("serial");
            boot_id = get("boot");
            ++frames;
        }
        if (has("checksum")) checksum = get<std::uint64_t>("checksum");
        if (has("left")) out_.has_left = get<bool>("left");
        if (has("hold")) out_.held.insert(get("hold"));
        if (has("router")) {
            model::Election election{get("interface"), get<std::uint8_t>("vrid"),
                                     get<bool>("ipv6") ? Family::ipv6 : Family::ipv4};
            if (auto name = get("router"); out_.routers.empty() || out_.routers.back().name != name)
                out_.routers.push_back({std::move(name), {}});
            out_.routers.back().keys.push_back(std::move(election));
        }
        if (has("returned")) {
            auto& entry = out_.overrides[{get("service"), parse_endpoint(get("returned")).value()}];
            entry.host = get("host");
            entry.returned = Time::min();  // every run of the next lvsd begins after the return
        }
        return !has("override") || read_override();
    }

    // Its times are microseconds since 1970; 0: never.
    bool read_override() {
        const auto kind = get("override"), reason = get("reason"), host = get("host");
        const auto expires = get<std::int64_t>("expires_us"), deadline = get<std::int64_t>("deadline_us");
        const auto order = get<std::uint64_t>("order");
        const auto weight = Weight::make(get<std::int64_t>("weight")).value();
        if (kind != "draining" && kind != "weight") return false;
        if (std::min(expires, deadline) < 0 || std::max(expires, deadline) > kLatest) return false;
        const auto time = [this](std::int64_t us) {
            return us == 0 ? std::nullopt : std::optional(Time(Duration(us * 1000 - machine_.wall_offset_ns)));
        };
        auto& entry = out_.overrides[{get("service"), parse_endpoint(get("server")).value()}];
        entry.host = host;
        if (kind == "weight")
            entry.weight = {weight, reason, time(expires), order};
        else
            entry.admin = {reason, time(expires), time(deadline), order, has("limited") && get<bool>("limited")};
        return true;
    }

    bool read_orders() {
        if (!has("orders")) return true;
        const auto taken = get<std::int64_t>("taken_us");
        const auto bytes = cluster::from_hex(get("orders")).value();
        if (taken < 0 || taken > kLatest || hash_of(bytes) != get<std::uint64_t>("hash")) return false;
        if (!cluster::decode<cluster::SetState>(bytes)) return false;
        for (const auto& id : record_.at("passed_over").as_array())
            out_.passed_over.insert(json::value_to<std::uint64_t>(id));
        out_.orders = bytes;
        out_.orders_taken = Time(Duration(taken * 1000 - machine_.wall_offset_ns));
        return true;
    }

    void read_choice() {
        engine::KnownChoice known{get("service"),
                                  ipvs::parse_service_key(get("address")).value(),
                                  {parse_endpoint(get("choice")).value(), get("host")}};
        known.is_healthy = has("healthy") && get<bool>("healthy");
        known.is_in_doubt = has("in_doubt") && get<bool>("in_doubt");
        if (has("primary")) known.primary = engine::Choice{parse_endpoint(get("primary")).value(), get("primary_host")};
        out_.choices.push_back(std::move(known));
    }

    bool read_services() {
        if (has("owned")) out_.owned.insert(out_.owned.end(), ipvs::parse_service_key(get("owned")).value());
        if (has("choice")) read_choice();
        if (has("timer")) {
            const Duration time(get<std::int64_t>("monotonic_ns"));
            if (time < Duration{} || time > std::chrono::years(100)) return false;
            out_.timers.push_back({ipvs::parse_service_key(get("address")).value(),
                                   parse_endpoint(get("server")).value(), get("timer") == "drain", Time(time)});
        }
        if (!has("virtual_service")) return true;
        engine::KnownService service{
            {get("virtual_service"), {}}, Duration(get<std::int64_t>("drain_timeout_ns")), get<bool>("leaving")};
        for (const auto& address : record_.at("addresses").as_array())
            service.identity.keys.push_back(ipvs::parse_service_key(address.as_string()).value());
        const auto needs_escape = [](unsigned char c) { return c < ' ' || c == '"' || c == '\\'; };
        if (std::ranges::any_of(service.identity.name, needs_escape) || service.drain_timeout > std::chrono::years(1) ||
            service.drain_timeout < Duration{})
            return false;
        out_.services.push_back(std::move(service));
        return true;
    }

    bool read_former_address() {
        if (!has("former_address")) return true;
        const Duration deadline(get<std::int64_t>("monotonic_ns"));
        if (deadline < Duration{} || deadline > std::chrono::years(100)) return false;
        FormerAddress former{get("service"),
                             get("name"),
                             get<std::uint16_t>("port"),
                             parse_endpoint(get("former_address")).value(),
                             get("target"),
                             Weight::make(get<std::int64_t>("weight")).value(),
                             get<std::uint8_t>("tier"),
                             get<bool>("siblings"),
                             Time(deadline)};
        if (!resolver::is_server_address(former.server.address) || former.tier > kHighestTier) return false;
        for (const auto& each : record_.at("successors").as_array())
            former.successors.insert(parse_endpoint(each.as_string()).value());
        out_.former_addresses.push_back(std::move(former));
        return true;
    }

    bool read_machine() {
        if (has("sync_daemon"))
            out_.sync_daemons.insert({get("sync_daemon") == "master" ? ipvs::SyncRole::master : ipvs::SyncRole::backup,
                                      {.interface = get("interface"), .id = get<std::uint32_t>("id")}});
        if (has("sysctl") && get("sysctl").contains('/')) return false;
        if (has("sysctl")) out_.sysctls.emplace(get("sysctl"), get("was"));
        if (has("proxy")) out_.proxies.push_back({get<std::uint32_t>("proxy"), get<std::uint64_t>("started")});
        if (has("notified")) out_.notified.emplace(get("notified"), get("transition"));
        out_.is_forced |= has("forced");
        out_.filters_clients |= has("client_filter");
        if (has("proxied")) {
            const auto address = parse_endpoint(get("proxied"));
            if (!address) return false;
            out_.proxied.insert(*address);
        }
        const bool is_srv = has("srv_name");
        if (!has("host_name") && !is_srv) return true;
        const auto address = IpAddress::parse(get("address"));
        if (!address || !resolver::is_server_address(*address)) return false;
        const auto field = [this](const char* key) {
            return static_cast<std::uint16_t>(parse_number(get(key)).value_or(0));
        };
        model::HostRecord record{*address};
        if (is_srv) record = {*address, field("port"), field("priority"), field("weight"), get("target")};
        if (is_srv && record.port == 0) return false;
        const auto name_servers = has("name_servers") ? get("name_servers") : std::string();
        out_.hosts[{get(is_srv ? "srv_name" : "host_name"), address->family(), is_srv, name_servers}].push_back(record);
        return true;
    }

    Handoff& out_;
    const Machine& machine_;
    json::object record_;
};

json::object record_of(const engine::KnownChoice& known) {
    json::object out{{"choice", to_string(known.choice.server)},
                     {"host", known.choice.host},
                     {"service", known.service},
                     {"address", ipvs::to_string(known.key)}};
    if (known.is_healthy) out["healthy"] = true;
    if (known.is_in_doubt) out["in_doubt"] = true;
    if (known.primary) {
        out["primary"] = to_string(known.primary->server);
        out["primary_host"] = known.primary->host;
    }
    return out;
}

json::object record_of(const FormerAddress& former) {
    json::array successors;
    for (const auto& each : former.successors)
        successors.emplace_back(to_string(each));
    return {{"former_address", to_string(former.server)},
            {"service", former.service},
            {"name", former.name},
            {"port", former.port},
            {"target", former.target},
            {"weight", former.weight.value()},
            {"tier", former.tier},
            {"siblings", former.had_siblings},
            {"monotonic_ns", former.deadline.time_since_epoch().count()},
            {"successors", successors}};
}

json::object record_of(const model::HostKey& key, const model::HostRecord& record) {
    json::object out{{key.is_srv ? "srv_name" : "host_name", key.name}, {"address", to_string(record.address)}};
    if (!key.name_servers.empty()) out["name_servers"] = key.name_servers;
    if (!key.is_srv) return out;
    out["port"] = std::to_string(record.port);
    out["priority"] = std::to_string(record.priority);
    out["weight"] = std::to_string(record.weight);
    out["target"] = record.target;
    return out;
}

}  // namespace

void Handoff::forget_commands() {
    overrides.clear();
    orders.clear();
    passed_over.clear();
    held.clear();
    has_left = false;
    is_forced = false;
}

// The operator's commands come first: a file that is cut short then loses them last.
std::string print_handoff(const Handoff& handoff, const Machine& machine) {
    std::string out;
    const auto frame = [&](const char* which) {
        add_line(out, {{which, kVersion}, {"serial", handoff.serial}, {"boot", machine.boot_id}});
    };
    frame("lvsd_handoff");
    if (handoff.has_left) add_line(out, {{"left", true}});
    for (const auto& router : handoff.held)
        add_line(out, {{"hold", router}});
    for (const auto& [server, value] : handoff.overrides)
        print_overrides(out, server, value, machine);
    // One line has all of the set, because a part of it would erase the rest on the other directors.
    if (!handoff.orders.empty())
        add_line(out, {{"orders", to_hex(handoff.orders)},
                       {"hash", hash_of(handoff.orders)},
                       {"taken_us",
                        std::max<std::int64_t>(
                            0, (handoff.orders_taken.time_since_epoch().count() + machine.wall_offset_ns) / 1000)},
                       {"passed_over", json::array(handoff.passed_over.begin(), handoff.passed_over.end())}});
    for (const auto& known : handoff.choices)
        add_line(out, record_of(known));
    for (const auto& [name, elections] : handoff.routers)
        for (const auto& [interface, vrid, family] : elections)
            add_line(out,
                     {{"router", name}, {"interface", interface}, {"vrid", vrid}, {"ipv6", family == Family::ipv6}});
    for (const auto& [role, daemon] : handoff.sync_daemons)
        add_line(out, {{"sync_daemon", role == ipvs::SyncRole::master ? "master" : "backup"},
                       {"interface", daemon.interface},
                       {"id", daemon.id}});
    for (const auto& [name, value] : handoff.sysctls)
        add_line(out, {{"sysctl", name}, {"was", value}});
    for (const auto& [pid, started] : handoff.proxies)
        add_line(out, {{"proxy", pid}, {"started", started}});
    for (const auto& [object, transition] : handoff.notified)
        add_line(out, {{"notified", object}, {"transition", transition}});
    if (handoff.is_forced) add_line(out, {{"forced", true}});
    if (handoff.filters_clients) add_line(out, {{"client_filter", true}});
    for (const auto& address : handoff.proxied)
        add_line(out, {{"proxied", to_string(address)}});
    for (const auto& [key, records] : handoff.hosts)
        for (const auto& each : records)
            add_line(out, record_of(key, each));
    for (const auto& former : handoff.former_addresses)
        add_line(out, record_of(former));
    for (const auto& [service, server, is_drain, time] : handoff.timers)
        add_line(out, {{"timer", is_drain ? "drain" : "slow_start"},
                       {"address", ipvs::to_string(service)},
                       {"server", to_string(server)},
                       {"monotonic_ns", time.time_since_epoch().count()}});
    print_services(out, handoff);
    add_line(out, {{"checksum", hash_of(out)}});
    frame("end");
    return out;
}

Recovered parse_handoff(std::string_view text, const Machine& machine) {
    Recovered out;
    Reader reader(out.handoff, machine);
    std::size_t number = 0;
    for (const auto line : lines_of(text)) {
        ++number;
        if (!line.empty() && !reader.read(line) && out.damage.empty())
            out.damage = fmt::format("line {} is damaged", number);
        const auto before = text.substr(0, static_cast<std::size_t>(line.data() - text.data()));
        const auto sum = std::exchange(reader.checksum, {});
        if (sum && sum != hash_of(before) && out.damage.empty()) out.damage = "it was changed after lvsd wrote it";
    }
    if (reader.frames != 2 && out.damage.empty()) out.damage = "it is not complete";
    if (reader.boot_id != machine.boot_id) {
        auto& handoff = out.handoff;
        handoff.owned.clear();
        handoff.timers.clear();
        handoff.former_addresses.clear();
        handoff.sync_daemons.clear();
        handoff.sysctls.clear();
        handoff.proxies.clear();
        handoff.notified.clear();
    }
    out.is_stored = out.damage.empty();
    return out;
}

Recovered recover(const Copies& copies, const Machine& machine) {
    auto out =
        copies.file ? parse_handoff(*copies.file, machine) : Recovered{.handoff = {}, .damage = {}, .is_stored = true};
    if (auto spare = parse_handoff(copies.spare.value_or(""), machine).handoff; spare.serial > out.handoff.serial) {
        out.handoff = std::move(spare);
        out.is_stored = false;
    }
    out.handoff.hosts.clear();
    out.handoff.proxied.clear();
    if (!copies.warden) return out;
    auto wardens = parse_handoff(*copies.warden, machine).handoff;
    out.handoff.hosts = wardens.hosts;
    out.handoff.proxied = wardens.proxied;
    if (wardens.serial < out.handoff.serial) return out;
    out.is_stored = out.is_stored && wardens.serial == out.handoff.serial;
    out.handoff = std::move(wardens);
    return out;
}

}  // namespace lvs::director
