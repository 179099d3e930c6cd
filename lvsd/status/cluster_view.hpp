// SPDX-License-Identifier: GPL-2.0-or-later
//
// The state of the whole cluster, so that it does not matter where the operator logs in. Pure.
//
//   own snapshot ──┬──► merge() ──► status, doctor, top, D-Bus, the page
//   the reports ───┘
//
//   alerts                                 of all directors, each once (outages.hpp)
//   the state of a service                 the worst one on the directors that have its clients
//   connections, rates, requests, trends   the sum; connections that the directors synchronise count once
//   the rest                               this director's: checks, the states of servers, the counters of Traffic
//
// The report of a member that is silent is old. It is still shown, but nothing of it counts, except for its past trend.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lvsd/status/member_report.hpp"

namespace lvs::status {

class ClusterView {
public:
    // Takes a new snapshot of this director, for its trends.
    void record(const Snapshot& own);

    // Takes the report of the member with this Peer::id. adapt() must have made it fit.
    void receive(std::uint64_t member, MemberReport report);

    // Returns this director's report for the members. `wanted`: the readers here wait for these services.
    [[nodiscard]] MemberReport report(const Snapshot& own, std::vector<Selection> wanted) const;

    // Returns `own` with the alerts and the figures of the members. It shares the unchanged services with its last result.
    [[nodiscard]] Snapshot merge(const Snapshot& own);

    // Returns the trend of a service on all directors, or for an empty name that of all services. See Trends::of().
    [[nodiscard]] Trend trend(const std::string& service) const;

private:
    struct Member {
        MemberReport report;
        Trends trends;
        std::string name;     // as of the last merge()
        bool is_old = false;  // likewise
    };
    struct Wanted {  // the servers that a reader of another director has asked for
        Selection selection;
        WallTime until;
    };
    struct Part {  // one merged service, with its sources
        Shared<Service> own;
        std::map<std::string, ServiceFigures> by_director;
        Shared<Service> merged;
    };

    void update_members(const Cluster& cluster);
    [[nodiscard]] std::vector<DirectorReport> director_reports(const Snapshot& own) const;
    [[nodiscard]] Services merge_services(const Snapshot& own);

    Trends trends_;
    std::vector<Wanted> wanted_;               // the oldest first
    std::map<std::uint64_t, Member> members_;  // by Peer::id
    std::map<std::string, Part> parts_;        // by name; only the services that a member has reported
};

}  // namespace lvs::status
