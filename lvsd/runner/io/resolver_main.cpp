// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-resolver: looks up one host name, first in /etc/hosts and then in DNS with c-ares. resolver.hpp describes its
// arguments and its output. The runner starts it for each lookup, so a changed /etc/hosts or /etc/resolv.conf counts at
// once. It drops all privileges before it reads anything.
#define CARES_NO_DEPRECATED  // c-ares 1.18 lacks the successors of these functions
#include <ares.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <sys/select.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <fstream>
#include <sstream>

#include "lvsd/runner/resolver.hpp"
#include "lvsd/runtime/sandbox.hpp"

namespace {

using namespace lvs;
using namespace lvs::runner;

// Both limits together stay below the timeout that lvsd gives this program.
constexpr std::chrono::seconds kLookupLimit{7};
constexpr std::chrono::seconds kTcpLimit{2};
constexpr int kFirstTimeoutMs = 1000;  // for each name server; c-ares doubles it in every round
constexpr int kRounds = 3;

struct Lookup {
    Family family;
    int status = ARES_ETIMEOUT;
    bool is_done = false;
    std::set<IpAddress> addresses{};
};

void on_answer(void* argument, int status, int /*timeouts*/, unsigned char* message, int size) {
    auto& lookup = *static_cast<Lookup*>(argument);
    lookup.is_done = true;
    lookup.status = status;
    if (status != ARES_SUCCESS) return;
    hostent* host = nullptr;
    const bool is_v4 = lookup.family == Family::ipv4;
    lookup.status = is_v4 ? ares_parse_a_reply(message, size, &host, nullptr, nullptr)
                          : ares_parse_aaaa_reply(message, size, &host, nullptr, nullptr);
    if (lookup.status != ARES_SUCCESS || host == nullptr) return;
    for (auto** each = host->h_addr_list; *each != nullptr; ++each)
        lookup.addresses.insert(IpAddress::from_bytes({reinterpret_cast<std::uint8_t*>(*each), is_v4 ? 4U : 16U}));
    ares_free_hostent(host);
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

// Uses the name servers and search domains of /etc/resolv.conf. After a truncated answer c-ares asks again by TCP.
Lookup query_dns(const char* name, Family family, int flags, std::chrono::seconds limit) {
    Lookup lookup{family};
    ares_options options{};
    options.flags = flags;
    options.timeout = kFirstTimeoutMs;
    options.tries = kRounds;
    const int given = (flags != 0 ? ARES_OPT_FLAGS : 0) | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES;
    ares_channel channel = nullptr;
    if (ares_init_options(&channel, &options, given) != ARES_SUCCESS) return lookup;
    ares_search(channel, name, ns_c_in, family == Family::ipv4 ? ns_t_a : ns_t_aaaa, on_answer, &lookup);
    wait_for_answer(channel, lookup, limit);
    ares_destroy(channel);  // ends an unanswered query with an error
    return lookup;
}

// Some servers, such as Consul, send a few of many addresses by UDP and do not mark the answer as truncated. So an answer
// with several addresses is requested again by TCP. It counts only if TCP fails.
Lookup query_all_addresses(const char* name, Family family) {
    auto first = query_dns(name, family, 0, kLookupLimit);
    if (first.addresses.size() < 2) return first;
    auto by_tcp = query_dns(name, family, ARES_FLAG_USEVC, kTcpLimit);
    return by_tcp.addresses.empty() ? std::move(first) : std::move(by_tcp);
}

// c-ares 1.34 would join lines that share a name, and so give one host the addresses of another.
std::string read_hosts() {
    std::ostringstream text;
    text << std::ifstream("/etc/hosts").rdbuf();
    return text.str();
}

LookupStatus resolve(const char* name, Family family, const std::optional<IpAddress>& current) {
    const auto in_hosts = addresses_in_hosts(read_hosts(), name);
    auto choice = choose_address(in_hosts, family, current);
    if (!choice) {
        const auto lookup = query_all_addresses(name, family);
        choice = choose_address(lookup.addresses, family, current);
        const bool exists = !in_hosts.empty() || lookup.status == ARES_SUCCESS || lookup.status == ARES_ENODATA;
        if (!choice && exists) return LookupStatus::no_address;
        if (!choice) return lookup.status == ARES_ENOTFOUND ? LookupStatus::no_name : LookupStatus::no_answer;
    }
    std::fputs(print_choice(*choice).c_str(), stdout);
    return LookupStatus::found;
}

}  // namespace

int main(int argc, char** argv) {
    constexpr int kFailed = static_cast<int>(LookupStatus::failed);
    const std::string_view version = argc == 3 || argc == 4 ? argv[2] : "";
    if (version != "4" && version != "6") {
        std::fprintf(stderr, "usage: lvsd-resolver NAME 4|6 [CURRENT-ADDRESS]\n");
        return kFailed;
    }
    if (const auto dropped = drop_privileges({}, getppid()); !dropped) {
        std::fprintf(stderr, "lvsd-resolver: %s\n", to_string(dropped.error()).c_str());
        return kFailed;
    }
    std::signal(SIGPIPE, SIG_IGN);
    if (ares_library_init(ARES_LIB_INIT_ALL) != ARES_SUCCESS) return kFailed;
    const auto current = argc == 4 ? IpAddress::parse(argv[3]) : std::nullopt;
    return static_cast<int>(resolve(argv[1], version == "4" ? Family::ipv4 : Family::ipv6, current));
}
