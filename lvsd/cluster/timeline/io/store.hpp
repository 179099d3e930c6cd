// SPDX-License-Identifier: GPL-2.0-or-later
//
// The records of the timeline in an SQLite database. Every call can block. The file is opened on demand, and again
// after an error. A damaged one is renamed to PATH.damaged, and a new one begins.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "lvsd/cluster/timeline/timeline.hpp"

struct sqlite3;
struct sqlite3_stmt;

namespace lvs::timeline {

class Store {
public:
    using Known = std::map<std::uint64_t, std::uint64_t>;  // by run: its last sequence number

    // Gets a record and its position, which rises in the order of arrival. False: no more.
    using Visit = std::function<bool(std::uint64_t id, Record record)>;

    Store(std::string path, std::size_t quota_bytes) : path_(std::move(path)), quota_bytes_(quota_bytes) {}
    // For another program than lvsd, which only reads. It neither creates nor renames the file.
    explicit Store(std::string path) : path_(std::move(path)), is_owner_(false) {}

    // Adds all or none. Skips the known ones, and makes room in a full quota as kShares says.
    // A record is known unless its sequence number is above the last one of its run. Fails if SQLite does.
    [[nodiscard]] Result<void> add(const std::vector<Record>& records);

    // Returns the last stored sequence number of each run, even if that event was evicted. Fails if SQLite does.
    [[nodiscard]] Result<Known> known();

    // Visits the records after position `id`, in the order of arrival.
    [[nodiscard]] Result<void> visit_after(std::uint64_t id, const Visit& visit);

    // Visits the records in the query's span of time, the newest first.
    [[nodiscard]] Result<void> visit_span(const events::Query& query, const Visit& visit);

    // Visits the alerts of one director, in the order of arrival.
    [[nodiscard]] Result<void> visit_alerts(const std::string& director, const Visit& visit);

    [[nodiscard]] std::uint64_t losses() const { return losses_; }  // how often the file was damaged or removed

private:
    using Value = std::variant<std::uint64_t, std::string_view>;
    using OnRow = std::function<bool(sqlite3_stmt*)>;
    struct Closer {
        void operator()(sqlite3* database) const;
        void operator()(sqlite3_stmt* statement) const;
    };
    void open();
    // Does nothing after an error, until finish() has reported it.
    void run(const std::string& sql, std::initializer_list<Value> values = {}, const OnRow& on_row = {});
    [[nodiscard]] Result<void> finish();
    [[nodiscard]] Result<void> select(const std::string& rest, std::initializer_list<Value> values, const Visit& visit);
    void insert(const Record& record);
    [[nodiscard]] std::uint64_t used_bytes(std::uint64_t quota);
    [[nodiscard]] bool evict_one(std::uint64_t quota);  // returns whether it has removed an event

    std::string path_;
    std::size_t quota_bytes_ = 0;
    bool is_owner_ = true;
    std::unique_ptr<sqlite3, Closer> database_;
    std::map<std::string, std::unique_ptr<sqlite3_stmt, Closer>> statements_;
    int error_ = 0;              // an extended result code of SQLite
    std::uint64_t last_id_ = 0;  // it outlives the file, because the members remember it
    std::uint64_t losses_ = 0;
};

}  // namespace lvs::timeline
