// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/poller.hpp"

#include <utility>

namespace lvs::director {
namespace {

constexpr Duration kPollInterval = std::chrono::seconds(1);

}  // namespace

void Poller::on_kernel(Time now, const KernelRead& read) {
    failed_clients_.on_read(now, *read.table, read.scope, {read.ipsec_drops, &host_.paths()});
    if (desired_.is_serving() && engine_.has_drains()) engine_.on_kernel(now, *read.table, out_.changes(), read.scope);
}

void Poller::update(Time now, const Observed& observed) {
    if (reload_.catch_up(config_.reloads())) next_poll_ = now;
    if (has_come(next_poll_, now)) poll(now, observed);

    // Until this director has caught up, a drain would miss the connections that the master is about to send.
    if (!engine_.has_drains() || !desired_.is_serving())
        next_count_.reset();
    else if (!next_count_)
        next_count_ = now + kPollInterval;
    else if (has_come(next_count_, now))
        count_drains(now, observed);
}

void Poller::poll(Time now, const Observed& observed) {
    next_poll_ = engine_.config().services.empty() ? std::nullopt : std::optional(now + kPollInterval);
    host_.read();
    if (!config_.resolution().needs_proxy) return;
    std::vector<events::Event> events;
    outliers_.update(now, engine_, observed.proxy_totals, events);
    out_.emit(now, std::move(events));
}

void Poller::count_drains(Time now, const Observed& observed) {
    next_count_ = now + kPollInterval;
    if (!handoff_.owned.empty()) out_.add(ReadServices{engine_.draining()});
    const auto requests = [&observed](const std::string& service, const Endpoint& server) {
        const auto total = observed.proxy_totals(service, proxy::stats_key(server));
        return engine::Engine::RequestCount{
            .active = static_cast<std::uint32_t>(total.active), .total = total.flow.opened, .sessions = total.sessions};
    };
    if (!observed.has_former_proxy) (void)engine_.on_proxy(now, requests, out_.changes());
}

void Poller::describe(Readings& readings) const {
    readings.outliers = &outliers_;
    readings.failed_clients = &failed_clients_;
}

}  // namespace lvs::director
