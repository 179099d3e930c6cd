// SPDX-License-Identifier: GPL-2.0-or-later
//
// Counts the requests and the connections of each client in the SharedMemory. So all workers share one count, a reload
// or a restart changes nothing, and the memory is fixed. Pure.
//
// Requests. A client's first request begins a period. The count is that of the current period, plus the part of the
// previous one that still lies within one period from now, rounded down. The table has room for 262,144 clients. A new
// client replaces the one of its bucket with the lowest count, so a flood of new addresses does not free a heavy
// client.
//
// Connections. Each worker has a table of its own, so lvsd can clear that of a dead one. A worker counts first and then
// adds up all tables. If two workers do that at once, both may refuse, but the limit is never exceeded.
#pragma once

#include <optional>

#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

// A hash of an IPv4 address, or of the /64 of an IPv6 address. Equal `salt`s share a count.
[[nodiscard]] std::uint64_t client_key(const IpAddress& client, std::uint64_t salt);

// Counts a request and returns nullopt. If the request exceeds the rate, it is not counted, and the result is the time
// until one would pass.
[[nodiscard]] std::optional<Duration> take_request(SharedMemory& memory, Time now, std::uint64_t key,
                                                   const model::Rate& rate);

// One counted connection. The destructor gives it back.
class CountedConnection {
public:
    CountedConnection() = default;
    CountedConnection(const CountedConnection&) = delete;
    CountedConnection& operator=(const CountedConnection&) = delete;
    ~CountedConnection();

    // Counts the connection until the destructor runs; call it at most once. Returns false if the client has `limit`
    // connections besides this one. If its bucket is full, the connection is not counted, and the result is true.
    [[nodiscard]] bool take(SharedMemory& memory, std::size_t row, std::uint64_t key, std::uint32_t limit);

private:
    std::atomic<std::uint64_t>* entry_ = nullptr;
};

// One worker's clients of a service with `max_connections`. They have one entry in the table of connections.
class CountedClients {
public:
    CountedClients() = default;
    CountedClients(const CountedClients&) = delete;
    CountedClients& operator=(const CountedClients&) = delete;
    ~CountedClients() = default;

    // Sets this worker's number, and returns the sum of all workers. Set it to 0 before the end.
    std::uint64_t set(SharedMemory& memory, std::size_t row, std::uint64_t key, std::size_t count);

    // Returns this worker's number, as last set.
    [[nodiscard]] std::size_t count() const { return count_; }

private:
    std::atomic<std::uint64_t>* entry_ = nullptr;
    std::size_t count_ = 0;
};

}  // namespace lvs::proxy
