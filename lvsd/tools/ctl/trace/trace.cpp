// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/trace/trace.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>

#include <boost/json/serialize.hpp>
#include "lvsd/tools/ctl/cells.hpp"

namespace lvs::ctl {
namespace {

using namespace status;
using ipvs::proc::endpoint_of;
using ipvs::proc::fields_of;
using ipvs::proc::from_hex;

// ---- lines of the kernel ----------------------------------------------------------------------------------

bool is_protocol(std::string_view upper, std::string_view lower) {
    return std::ranges::equal(upper, lower, {}, [](char c) { return c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c; });
}

// Whether a line begins this service: "TCP  0A4D0064:0050 wlc persistent 300 FFFFFFFF".
bool is_line_of(const std::vector<std::string_view>& fields, const Service& service) {
    if (fields.size() < 3) return false;
    if (!service.first_address()) return fields[0] == "FWM" && from_hex<std::uint32_t>(fields[1]) == service.fwmark;
    return is_protocol(fields[0], service.protocol) && endpoint_of(fields[1]) == service.first_address();
}

std::optional<std::uint8_t> persistence_of(const std::vector<std::string_view>& fields, Family family) {
    const auto word = std::ranges::find(fields, "persistent");
    if (fields.end() - word < 3) return std::nullopt;
    const auto mask = from_hex<std::uint32_t>(word[2]).value_or(0);
    // For IPv6 the field is the prefix length, which the kernel prints byte-swapped like an IPv4 mask.
    return family == Family::ipv6 ? static_cast<std::uint8_t>(htonl(mask))
                                  : static_cast<std::uint8_t>(std::popcount(mask));
}

// "-> 0A4E000B:0050 Masq 1 0 0"
std::optional<Entry::Server> server_of(const std::vector<std::string_view>& fields) {
    if (fields.size() < 6 || fields[0] != "->") return std::nullopt;
    const auto address = endpoint_of(fields[1]);
    const auto weight = parse_number(fields[3]), active = parse_number(fields[4]), inactive = parse_number(fields[5]);
    if (!address || !weight || !active || !inactive) return std::nullopt;
    return Entry::Server{*address, *weight, *active, *inactive};
}

// The table does not show the IP family of an fwmark service, so use the family of its servers.
bool is_family(const Entry& entry, const Service& service) {
    return service.first_address() || entry.servers.empty() ||
           entry.servers.front().address.address.family() == service.family;
}

// ---- the decision -----------------------------------------------------------------------------------------

// In a persistence template for all ports, the server's port is 0 too.
const Entry::Server* find(const Entry& entry, const Endpoint& address) {
    const auto found = std::ranges::find_if(entry.servers, [&address](const Entry::Server& server) {
        return server.address == address || (address.port == 0 && server.address.address == address.address);
    });
    return found == entry.servers.end() ? nullptr : &*found;
}

// A persistence template has port 0 if it is for all ports. For an fwmark service it has the mark as its address.
bool is_persistence_of(const ConnectionRow& row, const Service& service) {
    if (row.client.port != 0) return false;
    if (!service.first_address())
        return row.service.port == 0 && row.client.address.family() == service.family &&
               IpAddress::from_bytes(row.service.address.bytes().first(4)) == IpAddress::from_v4(service.fwmark);

    constexpr std::uint16_t kFtp = 21;
    return is_protocol(row.protocol, service.protocol) && row.service.address == service.first_address()->address &&
           row.service.port == (service.first_address()->port == kFtp ? 0 : service.first_address()->port);
}

// The kernel does not show the firewall mark of a connection, so match by its server.
bool is_connection_to(const ConnectionRow& row, const Service& service, const Entry& entry) {
    if (row.client.port == 0) return false;
    if (!service.first_address()) return find(entry, row.server) != nullptr;
    return is_protocol(row.protocol, service.protocol) && row.service.address == service.first_address()->address &&
           (row.service.port == service.first_address()->port || service.first_address()->port == 0);
}

struct Rule {
    std::string_view scheduler;
    std::string_view text;
    double (*load)(const Entry::Server& server);  // the lowest load wins; null: the choice cannot be predicted
};

double overhead(const Entry::Server& server) {
    return static_cast<double>(server.active * 256 + server.inactive);
}

double delay(const Entry::Server& server) {
    return static_cast<double>(server.active + 1) / static_cast<double>(server.weight);
}

constexpr std::array kRules{
    Rule{"wlc", "the server with the fewest connections for its weight",
         [](const Entry::Server& server) { return overhead(server) / static_cast<double>(server.weight); }},
    Rule{"lc", "the server with the fewest connections", overhead},
    Rule{"sed", "the server with the shortest expected delay", delay},
    Rule{"nq", "an idle server, or else the one with the shortest expected delay",
         [](const Entry::Server& server) { return server.active == 0 ? 0 : delay(server); }},
    Rule{"fo", "the server with the highest weight",
         [](const Entry::Server& server) { return -static_cast<double>(server.weight); }},
    Rule{"rr", "each server in turn", nullptr},
    Rule{"wrr", "each server in turn, as often as its weight says", nullptr},
    Rule{"sh", "the same server for this client each time, by a hash of its address", nullptr},
    Rule{"mh", "the same server for this client each time, by a hash of its address", nullptr},
    Rule{"dh", "the same server for this virtual address each time", nullptr},
};

std::string load_text(const Entry::Server& server) {
    return fmt::format("{} active and {} inactive connections, weight {}", server.active, server.inactive,
                       server.weight);
}

// Between its thresholds a server stays full if it was full, and the kernel does not show that.
enum class Vacancy : std::uint8_t { some, unknown, none };

Vacancy vacancy_of(const Entry::Server& server, const Service& service) {
    const auto found = std::ranges::find(service.servers, server.address, &Server::address);
    if (found == service.servers.end() || found->upper_threshold == 0) return Vacancy::some;

    const std::uint64_t total = server.active + server.inactive, upper = found->upper_threshold;
    if (total >= upper) return Vacancy::none;
    const bool is_below_lower = found->lower_threshold != 0 ? total < found->lower_threshold : total * 4 < upper * 3;
    return is_below_lower ? Vacancy::some : Vacancy::unknown;
}

void schedule(Traced& traced, const Service& service, const Entry& entry) {
    std::vector<const Entry::Server*> ready;
    const auto rule = std::ranges::find(kRules, std::string_view(entry.scheduler), &Rule::scheduler);
    const bool has_load = rule != kRules.end() && rule->load != nullptr;
    double least = 0;
    for (const auto& server : entry.servers) {
        if (server.weight == 0) continue;
        if (vacancy_of(server, service) == Vacancy::none) {
            traced.others.emplace_back(server.address, "at its `upper_threshold`: " + load_text(server));
            continue;
        }

        ready.push_back(&server);
        const auto load = has_load ? rule->load(server) : 0;
        if (ready.size() > 1 && load >= least) continue;
        std::swap(ready.front(), ready.back());
        least = load;
    }

    for (const auto& server : service.servers)
        if (const auto* in_kernel = find(entry, server.address); in_kernel == nullptr || in_kernel->weight == 0)
            traced.others.emplace_back(server.address, why_not(server));
    if (ready.empty()) {
        traced.why = "no server takes new connections";
        return;
    }

    const auto choice = rule == kRules.end() ? "one of these" : rule->text;
    traced.why = ready.size() == 1 ? "no other server takes new connections"
                                   : fmt::format("scheduler {} takes {}", entry.scheduler, choice);
    if (has_load || ready.size() == 1) traced.server = ready.front()->address;
    if (traced.server && vacancy_of(*ready.front(), service) == Vacancy::unknown)
        traced.why += ", unless it has reached its `upper_threshold` and waits for the lower one";

    for (const auto* server : ready)
        if (server->address != traced.server) traced.others.emplace_back(server->address, load_text(*server));
}

// Empty: `allow` and `deny` admit the client.
std::string why_refused(const IpAddress& client, const Access& access, const ReadText& read) {
    std::vector<std::string> unread;
    const model::Rules rules{read_networks(access.allow, read, unread), read_networks(access.deny, read, unread)};
    if (rules.deny.contains(client)) return "it is refused, because the client is in `deny`";
    if (!unread.empty()) return fmt::format("it may be refused by {}, which cannot be read now", unread.front());
    return rules.admits(client) ? "" : "it is refused, because the client is not in `allow`";
}

}  // namespace

model::Networks read_networks(const std::vector<std::string>& written, const ReadText& read,
                              std::vector<std::string>& unread) {
    model::Networks networks{written, {}};
    std::vector<Prefix> all;
    for (const auto& item : written) {
        const auto text = item.starts_with('/') && read ? read(item) : std::optional(item);
        if (const auto more = text ? model::parse_networks(*text) : Result<std::vector<Prefix>>(); more && text)
            all.insert(all.end(), more->begin(), more->end());
        else
            unread.push_back(item);
    }

    networks.add(std::move(all));
    return networks;
}

std::optional<Entry> parse_entry(std::string_view table, const Service& service) {
    std::optional<Entry> entry;
    for (const auto line : lines_of(table)) {
        const auto fields = fields_of(line);
        if (auto server = server_of(fields); server && entry) {
            entry->servers.push_back(*server);
        } else if (!server) {
            if (entry && is_family(*entry, service)) return entry;
            entry.reset();
            if (is_line_of(fields, service))
                entry = Entry{std::string(fields[2]), persistence_of(fields, service.family), {}};
        }
    }
    return entry && is_family(*entry, service) ? entry : std::nullopt;
}

std::optional<Client> parse_client(std::string_view text) {
    if (const auto address = IpAddress::parse(text)) return Client{*address, std::nullopt};
    if (const auto endpoint = parse_endpoint(text)) return Client{endpoint->address, endpoint->port};
    return std::nullopt;
}

Traced trace(const Client& client, const Service& service, const Tables& tables, const ReadText& read) {
    Traced traced;
    if (service.mode != status::ServiceMode::http) traced.why = why_refused(client.address, service.access, read);
    if (!traced.why.empty()) return traced;

    if (service.mode == status::ServiceMode::tcp) {
        traced.why = fmt::format(
            "lvsd-proxy takes it, and chooses a server with the scheduler {}{}; `access_log` shows which",
            service.scheduler, service.is_persistent ? ", unless `persistence` keeps the client on one" : "");
        for (const auto& server : service.servers)
            traced.others.emplace_back(
                server.address,
                server.effective_weight == 0
                    ? why_not(server)
                    : fmt::format("{} connections, weight {}", server.active_connections, server.effective_weight));
        return traced;
    }

    if (!tables.entry || service.has_routes()) {
        traced.why =
            service.has_routes()
                ? "lvsd-proxy takes it, and chooses a server for each request; give a URL instead of the client"
                : "the service is not in the kernel's table";
        return traced;
    }

    const auto& entry = *tables.entry;
    const ConnectionRow* kept = nullptr;
    for (const auto& row : tables.connections) {
        const auto* server = find(entry, row.server);
        const bool is_usable = server != nullptr && (server->weight != 0 || !tables.expires_quiescent_template);
        if (entry.persistence && is_usable && !row.has_call && is_persistence_of(row, service) &&
            contains({row.client.address, *entry.persistence}, client.address))
            kept = &row;
        else if (row.client.address == client.address && is_connection_to(row, service, entry))
            traced.open.push_back(row);
    }

    const auto same = std::ranges::find_if(
        traced.open, [&client](const ConnectionRow& row) { return client.port && row.client.port == *client.port; });
    if (same != traced.open.end()) {
        traced.is_open = true;
        const bool is_there = find(entry, same->server) != nullptr;
        if (is_there) traced.server = same->server;
        traced.why = is_there ? fmt::format("this connection exists ({})", same->state)
                              : fmt::format("{} is no longer in the kernel's table", to_string(same->server));
    } else if (kept != nullptr) {
        traced.server = find(entry, kept->server)->address;
        traced.why = fmt::format(
            "`persistence` keeps {} there for {} more",
            *entry.persistence < client.address.max_prefix_length() ? "the clients of its network" : "this client",
            short_span(std::chrono::seconds(kept->left)));
    } else {
        schedule(traced, service, entry);
    }
    return traced;
}

std::string trace_text(const Client& client, const Service& service, const Traced& traced) {
    auto text = fmt::format("{} to {} ({})\n", to_string(client.address), printable(service.name), match_text(service));

    constexpr std::size_t kMax = 10;
    for (std::size_t i = 0; i < std::min(kMax, traced.open.size()); ++i)
        text +=
            fmt::format("  port {}: {} ({}, {} left)\n", traced.open[i].client.port, to_string(traced.open[i].server),
                        printable(traced.open[i].state), short_span(std::chrono::seconds(traced.open[i].left)));
    if (traced.open.size() > kMax) text += fmt::format("  and {} more connections\n", traced.open.size() - kMax);

    if (traced.server)
        text += fmt::format("{} to {}: {}.\n", traced.is_open ? "Its packets go" : "A new connection goes",
                            to_string(*traced.server), printable(traced.why));
    else
        text += fmt::format("{}: {}.\n", traced.is_open ? "Its packets are dropped" : "A new connection",
                            printable(traced.why));
    for (const auto& [server, why] : traced.others)
        text += fmt::format("  {}: {}\n", to_string(server), printable(why));
    return text;
}

std::string why_not(const Server& server) {
    if (server.state == ServerState::up) return "weight 0";
    return fmt::format("{}{}{}", to_string(server.state), server.reason.empty() ? "" : ": ", server.reason);
}

std::string trace_json(const Traced& traced) {
    boost::json::array open, others;
    for (const auto& row : traced.open)
        open.push_back(boost::json::object{{"client", to_string(row.client)},
                                           {"server", to_string(row.server)},
                                           {"state", to_utf8(row.state)},
                                           {"left_s", row.left}});
    for (const auto& [server, why] : traced.others)
        others.push_back(boost::json::object{{"server", to_string(server)}, {"why", to_utf8(why)}});

    boost::json::object document{
        {"server", nullptr}, {"why", to_utf8(traced.why)}, {"connections", open}, {"others", others}};
    if (traced.server) document["server"] = to_string(*traced.server);
    return boost::json::serialize(document) + '\n';
}

}  // namespace lvs::ctl
