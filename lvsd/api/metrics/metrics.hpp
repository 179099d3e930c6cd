// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_metrics: what lvsd measures, as text for Prometheus.
//
//   Snapshot (lvsd/status) --+--> Exposition --slices--> lvsd-metrics (wire.hpp) --HTTP--> the scraper
//   Stats (here)          --+
//
// Stats holds measurements that are not part of the state: histograms of durations, and counters. Main owns the only
// Stats and updates it. Every member is bounded. To add a measurement, add a member here and a row to the tables in
// families.cpp.
//
// Exposition writes slices, because a scrape of 10,000 servers has more than 10 MB and must not block the loop. It
// keeps its snapshot, so all slices show the same moment.
//
// The scraper's Accept header chooses the format: OpenMetrics 1.0 and the older text format 0.0.4. Units
// are base units (seconds, bytes); counters end in _total. Pure: no clock, no I/O. Standards:
// OpenMetrics 1.0.0; Prometheus exposition formats, text format 0.0.4.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/status/status.hpp"

namespace lvs::metrics {

// ---- measurements ---------------------------------------------------------------------------------------

// A counter or histogram per name. After kMax names, further ones are counted under "other".
template <class T>
class ByName {
public:
    static constexpr std::size_t kMax = 64;

    // Returns the item of `name`, and creates it if needed. Once there are kMax names, a new one gets the item "other".
    [[nodiscard]] T& operator[](std::string_view name) {
        if (const auto found = items_.find(name); found != items_.end()) return found->second;
        return items_[items_.size() < kMax ? std::string(name) : std::string("other")];
    }
    [[nodiscard]] auto begin() const { return items_.begin(); }
    [[nodiscard]] auto end() const { return items_.end(); }

private:
    std::map<std::string, T, std::less<>> items_;
};

struct Stats {
    ByName<std::uint64_t> events;      // by name of the event
    ByName<Histogram> check_duration;  // by kind
    struct CheckLag {                  // how late checks start, as the checker last said
        Duration p50{}, p99{}, max{};
        std::uint32_t running = 0;
    } check_lag;
    std::uint64_t checks_started = 0;
    std::uint64_t checks_unchecked = 0;  // checks that could not run because of a local fault
    Histogram plan_duration;             // engine and difference, without the kernel
    Histogram apply_duration;            // from the first request to the kernel to the last answer
    Histogram read_duration;             // reading the kernel's whole table
    Histogram read_part_duration;        // reading some services of it
    std::uint64_t commands = 0;          // to the kernel
    std::uint64_t apply_failures = 0;
    ByName<std::uint64_t> failure_reports;  // from our IPVS module: refused, unanswered, unreachable
    Histogram loop_delay;                   // how late the main loop serves a timer
    struct Notify {
        ByName<std::uint64_t> runs;  // by result: ok, failed, timeout, not-started
        std::uint64_t dropped = 0;
        std::uint64_t waiting = 0;
    } notify;
    std::uint64_t scrapes = 0;
    std::map<std::string, status::WallTime> certificates;  // by file: when the certificate in use expires
    std::vector<status::Alert> cluster_alerts;             // from the view of the cluster
};

// ---- as text --------------------------------------------------------------------------------------------

enum class Format : std::uint8_t { text, open_metrics };

// Returns the value of the Content-Type header for this format, with its version and charset.
[[nodiscard]] std::string_view content_type(Format format);

// Returns the format for a request with this Accept header: OpenMetrics if it names that, and otherwise text.
[[nodiscard]] Format format_for(std::string_view accept);

class Exposition {
public:
    // `snapshot` must not be null.
    Exposition(std::shared_ptr<const status::Snapshot> snapshot, Stats stats, Format format);

    ~Exposition();
    Exposition(Exposition&&) noexcept;
    Exposition& operator=(Exposition&&) noexcept;

    // Appends the next part to `out`, about `size` bytes. Returns false if that was the last part. Further calls then
    // append nothing.
    [[nodiscard]] bool next(std::string& out, std::size_t size);

private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

// Every family there is, without suffixes; for tests and documentation.
[[nodiscard]] std::vector<std::string> family_names();

}  // namespace lvs::metrics
