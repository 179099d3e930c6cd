// SPDX-License-Identifier: GPL-2.0-or-later
//
// The families of metrics as tables: name, type, help, and how a row of the state becomes samples. Private to
// lvs_metrics.
//
// families.cpp lists only the metrics that are computed. A member of a row's object(), or of a struct in it, names its
// metric in status/fields.hpp. It can be a number, a bool, a time, a duration, an enum (label `state`), NamedCounters
// (label `reason`), or an optional one of these.
#pragma once

#include <concepts>
#include <functional>
#include <span>

#include "lvsd/api/metrics/metrics.hpp"

namespace lvs::metrics {

enum class Type : std::uint8_t { gauge, counter, histogram };

// Writes the samples of one family, one row after the other.
class Samples {
public:
    Samples(std::string& out, std::string_view family, Type type) : out_(out), family_(family), type_(type) {}

    // Sets the labels of the samples that follow, such as `service="web"`. They may be empty, and are not copied.
    void labels(std::string_view labels) { labels_ = labels; }

    // Each add() appends one line to `out`. A counter gets the suffix _total. `extra` are more labels: `reason="ttl"`.
    void add(double value, std::string_view extra = {});

    // `value` must not be negative, because it is written as an unsigned number.
    template <std::integral T>
    void add(T value, std::string_view extra = {}) {
        integer(static_cast<std::uint64_t>(value), extra);
    }

    // Writes the duration in seconds.
    void add(Duration seconds, std::string_view extra = {});

    // Writes the seconds since the epoch. Time zero writes no sample.
    void add(status::WallTime time, std::string_view extra = {});

    // Writes a line for each bucket, and the lines _sum and _count.
    void add(const Histogram& histogram, std::string_view extra = {});

private:
    void integer(std::uint64_t value, std::string_view extra);
    void begin(std::string_view suffix, std::string_view extra);
    std::string& out_;
    std::string_view family_;
    Type type_;
    std::string_view labels_;
};

// Returns `name="value"`, with the value escaped.
[[nodiscard]] std::string label(std::string_view name, std::string_view value);

struct DaemonRow {
    static constexpr std::string_view kPrefix = "lvsd_";
    const status::Snapshot& snapshot;
    const Stats& stats;
    [[nodiscard]] const auto& object() const { return snapshot; }
};
struct PeerRow {
    static constexpr std::string_view kPrefix = "lvsd_peer_";
    const status::Snapshot& snapshot;
    const status::Peer& peer;
    [[nodiscard]] const auto& object() const { return peer; }
};
struct RouterRow {
    static constexpr std::string_view kPrefix = "lvsd_vrrp_";
    const status::Snapshot& snapshot;
    const status::Router& router;
    const status::RouterInstance& instance;
    [[nodiscard]] const auto& object() const { return instance; }
};
struct ServiceRow {
    static constexpr std::string_view kPrefix = "lvsd_service_";
    const status::Snapshot& snapshot;
    const status::Service& service;
    [[nodiscard]] const auto& object() const { return service; }
};
struct ServerRow {
    static constexpr std::string_view kPrefix = "lvsd_server_";
    const status::Snapshot& snapshot;
    const status::Service& service;
    const status::Server& server;
    [[nodiscard]] const auto& object() const { return server; }
};
struct CheckRow {
    static constexpr std::string_view kPrefix = "lvsd_check_";
    const status::Snapshot& snapshot;
    const status::Service& service;
    const status::Server& server;
    const status::Check& check;
    std::size_t number;  // position among the server's checks, from 1: two may have the same kind and target
    [[nodiscard]] const auto& object() const { return check; }
};

template <class Row>
struct Family {
    std::string name;  // without _total
    Type type;
    std::string_view help;
    std::function<void(Samples& out, const Row& row)> write;
    bool is_server_traffic = false;  // left out unless status::Snapshot::server_traffic is set
};

// Returns all families of this kind of row: first the computed ones, then those that status/fields.hpp names. The table
// lives as long as the process.
template <class Row>
[[nodiscard]] std::span<const Family<Row>> families();

template <>
std::span<const Family<DaemonRow>> families<DaemonRow>();
template <>
std::span<const Family<PeerRow>> families<PeerRow>();
template <>
std::span<const Family<RouterRow>> families<RouterRow>();
template <>
std::span<const Family<ServiceRow>> families<ServiceRow>();
template <>
std::span<const Family<ServerRow>> families<ServerRow>();
template <>
std::span<const Family<CheckRow>> families<CheckRow>();

}  // namespace lvs::metrics
