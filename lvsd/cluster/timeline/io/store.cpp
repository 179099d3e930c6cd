// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/timeline/io/store.hpp"

#include <fmt/core.h>
#include <sqlite3.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <optional>

namespace lvs::timeline {
namespace {

// `quotas` and `owners` have the sums of the events' bytes. The triggers maintain them.
constexpr const char* kSchema = R"(
    PRAGMA journal_mode = TRUNCATE;
    PRAGMA temp_store = MEMORY;
    PRAGMA cache_size = -256;
    BEGIN;
    CREATE TABLE IF NOT EXISTS events (id INTEGER PRIMARY KEY, run INTEGER, sequence INTEGER, director TEXT,
                                       time INTEGER, quota INTEGER, owner TEXT, bytes INTEGER, json TEXT);
    CREATE INDEX IF NOT EXISTS by_time ON events (time);
    CREATE INDEX IF NOT EXISTS by_quota ON events (quota);
    CREATE INDEX IF NOT EXISTS by_owner ON events (quota, owner);
    CREATE TABLE IF NOT EXISTS runs (run INTEGER PRIMARY KEY, sequence INTEGER, last_id INTEGER);

    CREATE TABLE IF NOT EXISTS quotas (quota INTEGER PRIMARY KEY, bytes INTEGER);
    CREATE TABLE IF NOT EXISTS owners (quota INTEGER, owner TEXT, bytes INTEGER, PRIMARY KEY (quota, owner));
    CREATE INDEX IF NOT EXISTS by_bytes ON owners (quota, bytes);
    CREATE TRIGGER IF NOT EXISTS added AFTER INSERT ON events BEGIN
        INSERT INTO quotas VALUES (new.quota, new.bytes)
            ON CONFLICT (quota) DO UPDATE SET bytes = bytes + new.bytes;
        INSERT INTO owners VALUES (new.quota, new.owner, new.bytes)
            ON CONFLICT (quota, owner) DO UPDATE SET bytes = bytes + new.bytes;
    END;
    CREATE TRIGGER IF NOT EXISTS removed AFTER DELETE ON events BEGIN
        UPDATE quotas SET bytes = bytes - old.bytes WHERE quota = old.quota;
        UPDATE owners SET bytes = bytes - old.bytes WHERE quota = old.quota AND owner = old.owner;
        DELETE FROM owners WHERE quota = old.quota AND owner = old.owner AND bytes = 0;
    END;
    COMMIT;)";

std::uint64_t number_at(sqlite3_stmt* row, int column) {
    return static_cast<std::uint64_t>(sqlite3_column_int64(row, column));
}

std::string text_at(sqlite3_stmt* row, int column) {
    const auto* bytes = static_cast<const char*>(sqlite3_column_blob(row, column));
    return bytes == nullptr ? "" : std::string(bytes, static_cast<std::size_t>(sqlite3_column_bytes(row, column)));
}

}  // namespace

void Store::Closer::operator()(sqlite3* database) const {
    sqlite3_close_v2(database);
}

void Store::Closer::operator()(sqlite3_stmt* statement) const {
    sqlite3_finalize(statement);
}

// A reader asks for write access, too: after a crash of lvsd, SQLite must first roll back its last transaction.
void Store::open() {
    sqlite3* raw = nullptr;
    error_ =
        sqlite3_open_v2(path_.c_str(), &raw, SQLITE_OPEN_READWRITE | (is_owner_ ? SQLITE_OPEN_CREATE : 0), nullptr);
    database_.reset(raw);
    if (error_ != SQLITE_OK) return;

    sqlite3_extended_result_codes(raw, 1);
    sqlite3_busy_timeout(raw, 1000);
    error_ = sqlite3_exec(raw, "PRAGMA trusted_schema = OFF", nullptr, nullptr, nullptr);
    if (error_ != SQLITE_OK || !is_owner_) return;

    // Whoever can read the file can also lock it, and so stop the record.
    if (const char* file = sqlite3_db_filename(raw, "main")) ::chmod(file, 0600);
    error_ = sqlite3_exec(raw, kSchema, nullptr, nullptr, nullptr);
    if (error_ == SQLITE_ERROR) error_ = SQLITE_CORRUPT;  // the header names an unknown format, or the tables differ

    run("SELECT max(id) FROM events", {}, [this](sqlite3_stmt* row) {
        last_id_ = std::max(last_id_, number_at(row, 0));
        return true;
    });
}

void Store::run(const std::string& sql, std::initializer_list<Value> values, const OnRow& on_row) {
    if (!database_) open();
    if (error_ != SQLITE_OK) return;

    auto* statement = statements_[sql].get();
    if (statement == nullptr) {
        error_ = sqlite3_prepare_v2(database_.get(), sql.c_str(), -1, &statement, nullptr);
        statements_[sql].reset(statement);
        if (error_ != SQLITE_OK) return;
    }

    int position = 0;
    for (const auto& value : values)
        if (const auto* text = std::get_if<std::string_view>(&value))
            sqlite3_bind_text(statement, ++position, text->data(), static_cast<int>(text->size()), nullptr);
        else
            sqlite3_bind_int64(statement, ++position, static_cast<sqlite3_int64>(std::get<std::uint64_t>(value)));

    while (sqlite3_step(statement) == SQLITE_ROW)
        if (!on_row(statement)) break;
    error_ = sqlite3_reset(statement);
}

// Closing the database rolls back.
Result<void> Store::finish() {
    const int error = std::exchange(error_, SQLITE_OK);
    if (error == SQLITE_OK) return {};

    statements_.clear();
    database_.reset();

    const int primary = error & 0xff;
    const bool is_damaged = primary == SQLITE_CORRUPT || primary == SQLITE_NOTADB;
    if (is_damaged && is_owner_ && std::rename(path_.c_str(), (path_ + ".damaged").c_str()) == 0) ++losses_;
    if (error == SQLITE_READONLY_DBMOVED) ++losses_;
    return fail(std::errc::io_error, fmt::format("{}: {}", path_, sqlite3_errstr(error)));
}

// A later version may have more quotas.
void Store::insert(const Record& record) {
    run("INSERT INTO runs VALUES (?1, ?2, ?3) ON CONFLICT (run) DO UPDATE SET sequence = ?2, last_id = ?3 WHERE "
        "sequence < ?2",
        {record.run, record.sequence, last_id_ + 1});
    if (error_ != SQLITE_OK || sqlite3_changes(database_.get()) == 0) return;

    const auto quota = std::min<std::uint64_t>(record.quota, static_cast<std::uint64_t>(Quota::drains));
    run("INSERT INTO events VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)",
        {++last_id_, record.run, record.sequence, record.director, record.time, quota, record.owner, bytes_of(record),
         record.json});

    while (used_bytes(quota) > quota_bytes_) {
        const bool has_evicted = evict_one(quota);
        if (!has_evicted) break;
    }
}

std::uint64_t Store::used_bytes(std::uint64_t quota) {
    std::uint64_t bytes = 0;
    run("SELECT bytes FROM quotas WHERE quota = ?1", {quota}, [&bytes](sqlite3_stmt* row) {
        bytes = number_at(row, 0);
        return true;
    });
    return bytes;
}

bool Store::evict_one(std::uint64_t quota) {
    std::optional<std::string> largest;
    run("SELECT owner FROM owners WHERE quota = ?1 AND bytes > ?2 ORDER BY bytes DESC LIMIT 1",
        {quota, quota_bytes_ / kShares}, [&largest](sqlite3_stmt* row) {
            largest = text_at(row, 0);
            return true;
        });

    if (largest)
        run("DELETE FROM events WHERE id = (SELECT min(id) FROM events WHERE quota = ?1 AND owner = ?2)",
            {quota, *largest});
    else
        run("DELETE FROM events WHERE id = (SELECT min(id) FROM events WHERE quota = ?1)", {quota});
    return error_ == SQLITE_OK && sqlite3_changes(database_.get()) != 0;
}

Result<void> Store::add(const std::vector<Record>& records) {
    if (records.empty()) return {};

    run("BEGIN IMMEDIATE");
    for (const auto& record : records)
        insert(record);

    run("DELETE FROM runs WHERE run IN (SELECT run FROM runs ORDER BY last_id DESC LIMIT -1 OFFSET ?1)", {kMaxRuns});
    // The events of a forgotten run could arrive a second time.
    if (error_ == SQLITE_OK && sqlite3_changes(database_.get()) != 0)
        run("DELETE FROM events WHERE run NOT IN (SELECT run FROM runs)");

    run("COMMIT");
    return finish();
}

Result<Store::Known> Store::known() {
    Known out;
    run("SELECT run, sequence FROM runs", {}, [&out](sqlite3_stmt* row) {
        out[number_at(row, 0)] = number_at(row, 1);
        return true;
    });
    if (const auto done = finish(); !done) return std::unexpected(done.error());
    return out;
}

Result<void> Store::select(const std::string& rest, std::initializer_list<Value> values, const Visit& visit) {
    run("SELECT id, run, sequence, director, time, quota, json, owner FROM events WHERE " + rest, values,
        [&visit](sqlite3_stmt* row) {
            return visit(number_at(row, 0),
                         {number_at(row, 1), number_at(row, 2), text_at(row, 3), number_at(row, 4),
                          static_cast<std::uint32_t>(number_at(row, 5)), text_at(row, 6), text_at(row, 7)});
        });
    return finish();
}

Result<void> Store::visit_after(std::uint64_t id, const Visit& visit) {
    return select("id > ?1 ORDER BY id", {id}, visit);
}

Result<void> Store::visit_span(const events::Query& query, const Visit& visit) {
    constexpr std::uint64_t kLatest = INT64_MAX;
    return select(
        "time BETWEEN ?1 AND ?2 AND (time < ?2 OR id < ?3) ORDER BY time DESC, id DESC",
        {std::min(query.since, kLatest), query.until == 0 ? kLatest : std::min(query.until, kLatest), query.until_id},
        visit);
}

// The SQLite of RHEL 9 lacks the operators for JSON. Inside a string of JSON, the quotes would be escaped.
Result<void> Store::visit_alerts(const std::string& director, const Visit& visit) {
    return select(R"(quota = ?1 AND director = ?2 AND instr(json, '"event":"alert"') ORDER BY id)",
                  {static_cast<std::uint64_t>(Quota::directors), director}, visit);
}

}  // namespace lvs::timeline
