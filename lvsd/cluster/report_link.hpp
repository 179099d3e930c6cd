// SPDX-License-Identifier: GPL-2.0-or-later
//
// Carries the reports for the view of the cluster (lvsd/status/cluster_view.hpp) between OperatorDriver and the
// replication link. No part of the director acts on them. Pure. Owner: the director.
#pragma once

#include "lvsd/director/output.hpp"

namespace lvs::director {

struct StatusReport {
    static constexpr cluster::Subject kSubject = cluster::Subject::status;
    status::MemberReport report;
};

class ReportLink {
public:
    ReportLink(cluster::Replica& replica, Output& out) : replica_(replica), out_(out) {}

    // Replaces this director's report.
    void send(Time now, status::MemberReport report);

    // Adds an effect for each report that has arrived since the last call.
    void update();

private:
    cluster::Replica& replica_;
    Output& out_;
    std::uint64_t passed_on_ = 0;  // the generation of the reports
};

}  // namespace lvs::director
