// SPDX-License-Identifier: GPL-2.0-or-later
//
// In a report a director speaks about itself, such as about its drains. Unlike an item of a set, a report has only one
// writer, replaces the former one on its subject, and is never stored. A member gets it whenever it changes, and on a
// new connection before the sets. So a director that has caught up has all reports. Pure. Owner: the Replica.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lvsd/cluster/replication/message.hpp"

namespace lvs::cluster {

// The types of reports. Each names its value in `static constexpr Subject kSubject`. The numbers never change.
enum class Subject : std::uint8_t { drains, status, answers };

template <class T>
struct Reported {
    DirectorId member = 0;
    Time made{};  // by this director's clock
    T value;
};

class Reports {
public:
    // The generation of each own report that one member has got, by subject.
    using Sent = std::map<std::uint8_t, std::uint64_t>;

    // Replaces this director's report on the subject of T.
    template <class T>
    void publish(Time now, const T& value) {
        own_[std::to_underlying(T::kSubject)] = {now, encode(value), ++changes_};
    }

    // Returns the last report of each connected member on the subject of T. It decodes them,
    // but only those that have arrived `after` that generation. It silently skips an invalid one.
    template <class T>
    [[nodiscard]] std::vector<Reported<T>> all(std::uint64_t after = 0) const {
        std::vector<Reported<T>> reports;
        for (const auto& [member, entry] : received_on(T::kSubject).by_member) {
            if (entry.generation <= after) continue;
            if (auto value = decode<T>(entry.value)) reports.push_back({member, entry.made, *std::move(value)});
        }
        return reports;
    }

    // Rises when a report on the subject of T arrives, or goes with its connection.
    template <class T>
    [[nodiscard]] std::uint64_t generation() const {
        return received_on(T::kSubject).generation;
    }

    // Returns the own reports that `sent` lacks, and adds them to it.
    [[nodiscard]] std::vector<Report> take_unsent(Time now, Sent& sent) const;

    void receive(Time now, DirectorId member, Report report);

    // Call it when the connection to the member has ended. Its next process may have nothing to report.
    void forget(DirectorId member);

private:
    struct Entry {
        Time made{};
        std::string value;
        std::uint64_t generation = 0;
    };
    struct Received {
        std::map<DirectorId, Entry> by_member;
        std::uint64_t generation = 0;
    };
    [[nodiscard]] const Received& received_on(Subject subject) const;

    std::map<std::uint8_t, Entry> own_;          // by subject
    std::map<std::uint8_t, Received> received_;  // by subject, also those of a later version
    std::uint64_t changes_ = 0;
};

}  // namespace lvs::cluster
