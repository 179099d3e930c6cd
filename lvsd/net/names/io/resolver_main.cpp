// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-resolver: looks up one host name, first in /etc/hosts and then in DNS, or its SRV records. resolver.hpp
// describes its arguments and its output. The runner starts it for each lookup, so a changed /etc/hosts or
// /etc/resolv.conf counts at once. It drops all privileges before it reads anything.
#define CARES_NO_DEPRECATED  // c-ares 1.18 lacks the successors of these functions
#include <ares.h>
#include <arpa/nameser.h>
#include <resolv.h>
#include <sys/select.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <fstream>
#include <sstream>
#include <utility>

#include "lvsd/base/host.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/net/names/resolver.hpp"

namespace {

using namespace lvs;
using namespace lvs::resolver;

// Both limits together stay below the timeout that lvsd gives this program.
constexpr std::chrono::seconds kLookupLimit{7};
constexpr std::chrono::seconds kTcpLimit{2};
constexpr int kFirstTimeoutMs = 1000;  // for each name server; c-ares doubles it in every round
constexpr int kRounds = 3;

constexpr std::uint32_t kHostsTtl = 5;  // seconds

struct Lookup {
    int status = ARES_ETIMEOUT;
    bool is_done = false;
    Answer answer{.ttl = UINT32_MAX};  // its SRV records have no address yet
    std::multimap<std::string, IpAddress> additional{};
};

// Empty: it is the root, or no host name.
std::string host_name_at(const ns_msg& message, const unsigned char* at) {
    std::array<char, NS_MAXDNAME> text{};
    if (dn_expand(ns_msg_base(message), ns_msg_end(message), at, text.data(), text.size()) < 0) return "";
    return normalise_host(text.data()).value_or("");
}

void take_record(Lookup& lookup, const ns_msg& message, const ns_rr& record, bool is_answer) {
    const std::span data(ns_rr_rdata(record), ns_rr_rdlen(record));
    const auto number = [data](std::size_t at) { return static_cast<std::uint16_t>(data[at] << 8U | data[at + 1]); };
    const auto type = ns_rr_type(record);
    const bool is_address = (type == ns_t_a && data.size() == 4) || (type == ns_t_aaaa && data.size() == 16);

    if (is_answer || is_address) lookup.answer.ttl = std::min(lookup.answer.ttl, ns_rr_ttl(record));
    if (is_address && is_answer) lookup.answer.records.push_back({IpAddress::from_bytes(data)});
    if (is_address && !is_answer)
        lookup.additional.emplace(normalise_host(ns_rr_name(record)).value_or(""), IpAddress::from_bytes(data));
    if (is_answer && type == ns_t_srv && data.size() > 6)
        lookup.answer.records.push_back({{}, number(4), number(0), number(2), host_name_at(message, &data[6])});
}

// c-ares 1.18 has no parser that gives the TTL of SRV records, so the C library parses the message.
void on_answer(void* argument, int status, int /*timeouts*/, unsigned char* bytes, int size) {
    auto& lookup = *static_cast<Lookup*>(argument);
    lookup.is_done = true;
    lookup.status = status;

    ns_msg message{};
    if (status == ARES_SUCCESS && ns_initparse(bytes, size, &message) != 0) lookup.status = ARES_EBADRESP;
    for (const auto section : {ns_s_an, ns_s_ar})
        for (int i = 0; lookup.status == ARES_SUCCESS && i < ns_msg_count(message, section); ++i)
            if (ns_rr record{}; ns_parserr(&message, section, i, &record) == 0)
                take_record(lookup, message, record, section == ns_s_an);
            else
                lookup = {ARES_EBADRESP, true};
}

void wait_for_answer(ares_channel channel, const Lookup& lookup, std::chrono::seconds limit) {
    const auto deadline = std::chrono::steady_clock::now() + limit;
    while (!lookup.is_done && std::chrono::steady_clock::now() < deadline) {
        fd_set readable, writable;
        FD_ZERO(&readable);
        FD_ZERO(&writable);
        const int count = ares_fds(channel, &readable, &writable);
        timeval longest{.tv_sec = 0, .tv_usec = 100'000}, shorter{};
        if (select(count, &readable, &writable, nullptr, ares_timeout(channel, &longest, &shorter)) < 0) return;
        ares_process(channel, &readable, &writable);
    }
}

// Without name servers in `key`, it uses those of /etc/resolv.conf and its search domains.
// After a truncated answer c-ares asks again by TCP.
Lookup query_dns(const model::HostKey& key, ns_type type, int flags, std::chrono::seconds limit) {
    Lookup lookup;
    ares_options options{};
    options.flags = flags;
    options.timeout = kFirstTimeoutMs;
    options.tries = kRounds;
    const int given = (flags != 0 ? ARES_OPT_FLAGS : 0) | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES;
    ares_channel channel = nullptr;
    if (ares_init_options(&channel, &options, given) != ARES_SUCCESS) return lookup;

    if (key.name_servers.empty())
        ares_search(channel, key.name.c_str(), ns_c_in, type, on_answer, &lookup);
    else if (ares_set_servers_ports_csv(channel, key.name_servers.c_str()) == ARES_SUCCESS)
        ares_query(channel, key.name.c_str(), ns_c_in, type, on_answer, &lookup);
    wait_for_answer(channel, lookup, limit);
    ares_destroy(channel);  // ends an unanswered query with an error
    return lookup;
}

// Some servers, such as Consul, send a few of many addresses by UDP and do not mark the answer as truncated. So an
// answer with several addresses is requested again by TCP. It counts only if TCP fails.
Lookup query_all(const model::HostKey& key, ns_type type) {
    auto first = query_dns(key, type, 0, kLookupLimit);
    if (first.answer.records.size() < 2) return first;
    auto by_tcp = query_dns(key, type, ARES_FLAG_USEVC, kTcpLimit);
    first.answer.transport = Answer::Transport::tcp_failed;
    by_tcp.answer.transport = Answer::Transport::tcp;
    return by_tcp.answer.records.empty() ? std::move(first) : std::move(by_tcp);
}

// c-ares 1.34 would join lines that share a name, and so give one host the addresses of another.
std::string read_hosts() {
    std::ostringstream text;
    text << std::ifstream("/etc/hosts").rdbuf();
    return text.str();
}

LookupStatus status_of(const Lookup& lookup) {
    if (!lookup.answer.records.empty()) return LookupStatus::found;
    if (lookup.status == ARES_SUCCESS || lookup.status == ARES_ENODATA) return LookupStatus::no_address;
    return lookup.status == ARES_ENOTFOUND ? LookupStatus::no_name : LookupStatus::no_answer;
}

// A name with a final dot gets no search domain.
Lookup find_addresses(const model::HostKey& key) {
    const auto& name = key.name;
    const auto family = key.family;
    static const auto hosts = read_hosts();

    Lookup lookup{.status = ARES_SUCCESS, .answer = {.ttl = kHostsTtl}};
    const auto in_hosts = addresses_in_hosts(hosts, std::string_view(name).substr(0, name.find_last_not_of('.') + 1));
    for (const auto& address : in_hosts)
        lookup.answer.records.push_back({address});
    tidy(lookup.answer.records, family);
    if (!lookup.answer.records.empty()) return lookup;

    lookup = query_all(key, family == Family::ipv4 ? ns_t_a : ns_t_aaaa);
    tidy(lookup.answer.records, family);
    if (!in_hosts.empty()) lookup.status = ARES_SUCCESS;
    return lookup;
}

// A target without an address is left out. If a name server does not answer for one, the whole lookup fails.
Lookup find_services(const model::HostKey& key) {
    const auto family = key.family;
    auto lookup = query_all(key, ns_t_srv);
    std::erase_if(lookup.additional, [family](const auto& each) { return each.second.family() != family; });

    for (const auto& record : std::exchange(lookup.answer.records, {})) {
        if (record.port == 0 || record.target.empty()) continue;
        if (!lookup.additional.contains(record.target)) {
            const auto target = find_addresses({record.target + '.', family, false, key.name_servers});
            if (status_of(target) == LookupStatus::no_answer) return target;
            lookup.answer.ttl = std::min(lookup.answer.ttl, target.answer.ttl);
            for (const auto& each : target.answer.records)
                lookup.additional.emplace(record.target, each.address);
        }
        for (auto [each, end] = lookup.additional.equal_range(record.target); each != end; ++each)
            lookup.answer.records.emplace_back(record).address = each->second;
    }

    tidy(lookup.answer.records, family);
    return lookup;
}

LookupStatus resolve(const model::HostKey& key) {
    const auto lookup = (key.is_srv ? find_services : find_addresses)(key);
    if (lookup.answer.records.empty()) return status_of(lookup);
    const auto text = print_answer(lookup.answer);
    if (text.size() > kMaxAnswer) return LookupStatus::too_many;
    std::fputs(text.c_str(), stdout);
    return LookupStatus::found;
}

}  // namespace

int main(int argc, char** argv) {
    constexpr int kFailed = static_cast<int>(LookupStatus::failed);
    const char* name_servers = argc > 3 && argv[argc - 1][0] == '@' ? argv[--argc] + 1 : "";
    const std::string_view version = argc == 3 || (argc == 4 && std::string_view(argv[3]) == "srv") ? argv[2] : "";
    if (version != "4" && version != "6") {
        std::fprintf(stderr, "usage: lvsd-resolver NAME 4|6 [srv] [@ADDRESS:PORT,...]\n");
        return kFailed;
    }

    if (const auto dropped = drop_privileges({}, getppid()); !dropped) {
        std::fprintf(stderr, "lvsd-resolver: %s\n", to_string(dropped.error()).c_str());
        return kFailed;
    }

    std::signal(SIGPIPE, SIG_IGN);
    if (ares_library_init(ARES_LIB_INIT_ALL) != ARES_SUCCESS) return kFailed;
    return static_cast<int>(resolve({argv[1], version == "4" ? Family::ipv4 : Family::ipv6, argc == 4, name_servers}));
}
