// SPDX-License-Identifier: GPL-2.0-or-later
//
// The timeline of one director: it stores records, exchanges them with the members, and answers queries. Every call can
// block on the disk, so lvsd makes all of them on one thread aside. It has no clock and no socket.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/cluster/timeline/io/store.hpp"
#include "lvsd/status/alert_events.hpp"

namespace lvs::timeline {

inline constexpr const char* kFileName = "events.db";  // in the state directory
inline constexpr std::size_t kMaxUnstored = 20'000;    // own records that wait for the disk; later ones are lost

class Timeline {
public:
    // `path`: the database, or ":memory:". `run`: random.
    Timeline(std::string path, std::uint64_t run, std::size_t quota_bytes = kQuotaBytes)
        : store_(std::move(path), quota_bytes), run_(run) {}

    // Queues an own record for the next flush(). While kMaxUnstored wait, it loses the record, and read() reports that.
    void add(Record own);

    // Takes a member's message. It stores the records of an answer at once, and flush() answers a question. It silently
    // drops invalid records, an answer that nobody has asked for, and messages that come before Connected.
    void receive(Clocks now, PeerMessage message);

    // Stores the news, and returns the messages to send. After a failure(), call it again later.
    [[nodiscard]] std::vector<PeerMessage> flush(Clocks now);
    [[nodiscard]] const std::string& failure() const { return failure_; }  // in the last flush(); empty: none

    // Returns the JSON of Timeline() in lvsd/api/dbus/api.md: the newest events of the query's span, the oldest first,
    // and about 1 MiB at most. It never fails: it adds a sentence to `notes` if events are unreadable or missing.
    // `director` is this director's name, and no filter.
    [[nodiscard]] std::string read(const events::Query& query, const std::string& director,
                                   std::vector<std::string> notes);

    // Returns the answer of read() from a database that no lvsd has open. Fails if not even the newest event of the
    // span can be read.
    [[nodiscard]] static Result<std::string> read_stored(std::string path, const events::Query& query);

    // Returns the alerts whose beginning this director has stored, and not their end. It ignores an error of the
    // database, and then returns only those that it has read.
    [[nodiscard]] std::vector<events::AlertName> open_alerts(const std::string& director);

private:
    struct Peer {
        std::uint64_t epoch = 0;
        std::optional<Time> asked{};                    // our question is open since then
        cluster::Events answer{};                       // its last one, with the records that are not stored yet
        std::uint64_t losses = 0;                       // Store::losses() at our last question
        std::optional<cluster::WantEvents> question{};  // its open one
        Time question_time{};
    };
    explicit Timeline(Store store) : store_(std::move(store)), run_(0) {}
    [[nodiscard]] bool check(const Result<void>& done);
    [[nodiscard]] std::optional<cluster::WantEvents> next_question(Clocks now, Peer& peer);
    [[nodiscard]] std::optional<cluster::Events> next_answer(Clocks now, Peer& peer);

    Store store_;
    std::uint64_t run_;
    std::vector<Record> unstored_;
    std::uint64_t lost_ = 0;  // for lack of room in `unstored_`
    std::map<cluster::DirectorId, Peer> peers_;
    std::string failure_;
};

}  // namespace lvs::timeline
