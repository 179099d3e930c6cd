// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/dns.hpp"

#include <arpa/nameser.h>
#include <fmt/core.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <utility>

#include "lvsd/base/host.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::providers::dns {
namespace {

using Status = Response::Status;

// Docker gives a TTL of ten minutes to addresses that can change at any time, and Consul gives 0.
constexpr Duration kShortestPause = std::chrono::seconds(2);
constexpr Duration kLongestPause = std::chrono::seconds(30);
constexpr Duration kPauseAfterProblem = std::chrono::seconds(5);
constexpr std::uint32_t kHostsTtl = 5;  // seconds

constexpr const char* kNoResponse = "no name server gave a response";

// Returns "" for the root, and for a name that no host can have.
std::string host_name_at(const ns_msg& message, const unsigned char* at) {
    std::array<char, NS_MAXDNAME> text{};
    if (dn_expand(ns_msg_base(message), ns_msg_end(message), at, text.data(), text.size()) < 0) return "";
    return normalise_host(text.data()).value_or("");
}

void add_record(Response& response, const ns_msg& message, const ns_rr& record, ns_sect section, RecordType wanted) {
    const std::span data(ns_rr_rdata(record), ns_rr_rdlen(record));
    const auto type = ns_rr_type(record);
    const bool is_address = (type == ns_t_a && data.size() == 4) || (type == ns_t_aaaa && data.size() == 16);
    if (section != ns_s_an && !is_address) return;
    response.ttl = std::min(response.ttl, ns_rr_ttl(record));

    if (section != ns_s_an) {
        response.additional[normalise_host(ns_rr_name(record)).value_or("")].insert(IpAddress::from_bytes(data));
        return;
    }

    // Only the TTL of another record counts, such as that of a CNAME.
    if (type != static_cast<ns_type>(wanted)) return;

    if (is_address) {
        response.records.push_back({.address = {IpAddress::from_bytes(data)}});
    } else if (type == ns_t_srv && data.size() > 6) {
        const auto number = [data](std::size_t at) {
            return static_cast<std::uint16_t>(data[at] << 8U | data[at + 1]);
        };
        response.records.push_back({.address = {.address = {}, .port = number(4)},
                                    .priority = number(0),
                                    .weight = number(2),
                                    .host = host_name_at(message, &data[6])});
    }
}

std::set<IpAddress> addresses_of(const Hosts& hosts, const std::string& name, Family family) {
    const auto found = hosts.find(name);
    if (found == hosts.end()) return {};

    auto addresses = found->second;
    std::erase_if(addresses,
                  [family](const auto& each) { return each.family() != family || !is_server_address(each); });
    return addresses;
}

// The result for one name.
struct Found {
    enum class Transport : std::uint8_t { any, tcp, tcp_failed };
    Response response{};
    Transport transport = Transport::any;
    std::set<std::string> unresolved_targets{};
};

// Evaluates the responses so far. A question without a response counts as failed, and is noted as missing.
class Evaluation {
public:
    Evaluation(const Hosts& hosts, const Responses& responses, Family family)
        : hosts_(hosts), responses_(responses), family_(family) {}

    // /etc/hosts comes first. c-ares would join its lines that share a name (findings/c-ares-hosts-alias.sh).
    Found find_addresses(const std::string& name) {
        const auto host = normalise_host(name).value_or("");
        Response listed{.status = Status::exists, .ttl = kHostsTtl};
        for (const auto& address : addresses_of(hosts_, host, family_))
            listed.records.push_back({.address = {address}});
        if (!listed.records.empty()) return {listed};

        auto found = find_records(name, family_ == Family::ipv4 ? RecordType::a : RecordType::aaaa);
        if (found.response.status == Status::no_name && hosts_.contains(host)) found.response.status = Status::exists;
        return found;
    }

    // Returns a record for each address of each target. A target whose lookup fails has none.
    Found find_services(const std::string& name) {
        auto found = find_records(name, RecordType::srv);
        auto& servers = found.response.records;

        Hosts targets;
        for (auto record : std::exchange(servers, {})) {
            if (record.address.port == 0 || record.host.empty() || servers.size() > model::kMaxListedServers) continue;
            if (!targets.contains(record.host)) targets[record.host] = find_target(record.host, found);

            for (const auto& address : targets[record.host]) {
                record.address.address = address;
                servers.push_back(record);
            }
        }
        return found;
    }

    std::set<Question> missing;

private:
    // Some name servers, such as Consul, send a few of many records by UDP, and do not mark the response as truncated.
    // So a response with several records is requested again by TCP. It counts only if TCP fails.
    Found find_records(const std::string& name, RecordType type) {
        const auto* by_udp = response_to({.name = name, .type = type});
        if (by_udp == nullptr) return {};
        if (by_udp->records.size() < 2) return {*by_udp};

        const auto* by_tcp = response_to({.name = name, .type = type, .by_tcp = true});
        if (by_tcp == nullptr) return {};
        if (by_tcp->records.empty()) return {*by_udp, Found::Transport::tcp_failed};
        return {*by_tcp, Found::Transport::tcp};
    }

    // Returns the addresses of a target, and adds its TTL and its failure to `services`.
    std::set<IpAddress> find_target(const std::string& target, Found& services) {
        auto addresses = addresses_of(services.response.additional, target, family_);
        if (!addresses.empty()) return addresses;

        const auto response = find_addresses(target + '.').response;
        if (response.status == Status::failed) {
            services.unresolved_targets.insert(target);
            return {};
        }

        services.response.ttl = std::min(services.response.ttl, response.ttl);
        for (const auto& record : response.records)
            addresses.insert(record.address.address);
        return addresses;
    }

    const Response* response_to(const Question& question) {
        const auto found = responses_.find(question);
        if (found != responses_.end()) return &found->second;

        missing.insert(question);
        return nullptr;
    }

    const Hosts& hosts_;
    const Responses& responses_;
    Family family_;
};

Listing listing_from(const Found& found, Family family) {
    const auto& response = found.response;
    if (response.status == Status::failed) return no_answer(kNoResponse);
    if (response.status == Status::no_name) return no_servers("the name does not exist");

    const auto& unresolved = found.unresolved_targets;
    if (unresolved.empty()) return response.records.empty() ? no_address(family) : listing_of(response.records, family);

    const auto problem = fmt::format("{} for the target {}", kNoResponse, *unresolved.rbegin());
    if (unresolved.size() > kMaxUnresolvedHosts) return no_answer(problem);

    auto listing = listing_of(response.records, family);
    if (listing.problem.empty()) listing.problem = problem;
    listing.unresolved_hosts.assign(unresolved.begin(), unresolved.end());
    return listing;
}

}  // namespace

Hosts parse_hosts(std::string_view text) {
    Hosts hosts;
    for (const auto line : lines_of(text)) {
        const auto words = split_words(line.substr(0, line.find('#')), " \t\r");
        const auto address = words.empty() ? std::nullopt : IpAddress::parse(words.front());
        if (!address) continue;

        for (const auto word : std::span(words).subspan(1))
            if (const auto name = normalise_host(word)) hosts[*name].insert(*address);
    }
    return hosts;
}

// c-ares 1.18 has no parser that gives the TTL of SRV records, so the C library parses the message.
Response parse_response(std::span<const std::uint8_t> message, RecordType type) {
    ns_msg parsed{};
    if (ns_initparse(message.data(), static_cast<int>(message.size()), &parsed) != 0) return {};

    Response response{.status = Status::exists};
    for (const auto section : {ns_s_an, ns_s_ar}) {
        for (int i = 0; i < ns_msg_count(parsed, section); ++i) {
            ns_rr record{};
            if (ns_parserr(&parsed, section, i, &record) != 0) return {};
            add_record(response, parsed, record, section, type);
        }
    }
    return response;
}

Step Name::advance(const Hosts& hosts, const Responses& responses) {
    Evaluation evaluation(hosts, responses, id_.family);
    auto found = id_.is_srv ? evaluation.find_services(id_.name) : evaluation.find_addresses(id_.name);
    if (!evaluation.missing.empty()) return {.questions = std::move(evaluation.missing)};

    if (needs_tcp_ && found.transport == Found::Transport::tcp_failed)
        return {.listing = no_answer("the name server no longer answers by TCP"), .pause = kPauseAfterProblem};

    auto listing = listing_from(found, id_.family);
    if (listing.servers) needs_tcp_ = found.transport == Found::Transport::tcp;

    auto pause = std::clamp<Duration>(std::chrono::seconds(found.response.ttl), kShortestPause, kLongestPause);
    if (!listing.servers) pause = kPauseAfterProblem;
    if (!listing.problem.empty()) pause = std::min(pause, kPauseAfterProblem);
    return {.listing = std::move(listing), .pause = pause};
}

}  // namespace lvs::providers::dns
