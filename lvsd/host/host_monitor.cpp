// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/host_monitor.hpp"

namespace lvs::director {

void HostMonitor::read() {
    if (!is_probing()) out_.add(ReadHost{&engine_.config(), engine_.binds_late()});
}

void HostMonitor::begin_probe(const model::Config& config) {
    probe_ = Probe::asked;
    out_.add(ReadHost{&config, engine_.binds_late()});
}

void HostMonitor::on_facts(Time now, HostFacts next) {
    if (is_probing()) probe_ = Probe::answered;
    if (next == facts()) return;
    network_.set(next.full_nat);
    facts_.replace(std::move(next));
    if (out_.desired().is_ending()) return;
    for (const auto family : {Family::ipv4, Family::ipv6})
        engine_.on_late_binding(now, family, facts().late.support(family), out_.changes());
}

}  // namespace lvs::director
