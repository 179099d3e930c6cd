// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/report_link.hpp"

namespace lvs::director {

void ReportLink::send(Time now, status::MemberReport report) {
    replica_.reports().publish(now, StatusReport{std::move(report)});
}

void ReportLink::update() {
    const auto& reports = replica_.reports();
    for (auto& [member, made, status] : reports.all<StatusReport>(passed_on_))
        out_.add(ReportArrived{member, made, std::move(status.report)});
    passed_on_ = reports.generation<StatusReport>();
}

}  // namespace lvs::director
