// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/reports.hpp"

namespace lvs::cluster {

std::vector<Report> Reports::take_unsent(Time now, Sent& sent) const {
    std::vector<Report> reports;
    for (const auto& [subject, own] : own_) {
        if (sent[subject] == own.generation) continue;

        sent[subject] = own.generation;
        reports.push_back({.subject = subject, .age = age_at(now, own.made), .value = own.value});
    }
    return reports;
}

void Reports::receive(Time now, DirectorId member, Report report) {
    auto& received = received_[report.subject];
    ++received.generation;
    received.by_member[member] = {now - report.age, std::move(report.value), received.generation};
}

void Reports::forget(DirectorId member) {
    for (auto& [subject, received] : received_)
        received.generation += received.by_member.erase(member);
}

const Reports::Received& Reports::received_on(Subject subject) const {
    static const Received none;
    const auto found = received_.find(std::to_underlying(subject));
    return found != received_.end() ? found->second : none;
}

}  // namespace lvs::cluster
