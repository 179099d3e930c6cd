// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/io/cluster_driver.hpp"

#include <algorithm>
#include <iterator>

#include "lvsd/base/overloaded.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {

ClusterDriver::ClusterDriver(asio::io_context& loop, const Options& options, const LoopCallbacks& callbacks,
                             std::function<OwnState()> read_own)
    : read_own_(std::move(read_own)),
      channel_(loop, options.state_dir, options.name,
               {.emit = callbacks.emit, .on_change = callbacks.on_change, .handle = callbacks.handle}),
      replication_(loop, options.link_path,
                   {.on_event = callbacks.handle,
                    .on_change = callbacks.on_change,
                    .read_addresses = preflight::read_addresses}),
      report_timer_(loop) {}

void ClusterDriver::reconcile(const Desired& desired) {
    const auto& cluster = desired.cluster.value;
    if (applied_.is_due(desired.cluster)) {
        if (cluster.link != settings_) replication_.reconcile(cluster.link);
        settings_ = cluster.link;
        channel_.follow(cluster);
    }

    if (applied_.is_due(desired.config_generation)) channel_.configure(*desired.written, *desired.files, cluster);
    if (applied_.is_due(desired.choices)) channel_.set_choices(desired.choices.value);
    if (applied_.is_due(desired.election_states)) channel_.set_election_states(desired.election_states.value);
}

void ClusterDriver::perform(ClusterEffect effect, const Desired&) {
    std::visit(Overloaded{[this](cluster::LinkCommand& command) { replication_.carry_out(std::move(command)); },
                          [this](const heartbeat::Ballot& ballot) { channel_.send_ballot(ballot); }},
               effect);
}

void ClusterDriver::stop(const Desired& desired) {
    channel_.stop(desired.ending.is_final());
    replication_.stop();
}

void ClusterDriver::report_soon() {
    if (report_timer_.is_pending() || !channel_.is_running()) return;

    report_timer_.start(std::chrono::milliseconds(20), [this] {
        if (channel_.is_running()) channel_.set_own_state(read_own_());
    });
}

bool ClusterDriver::has_other_member() const {
    const auto takes_traffic = [](const heartbeat::Member& member) {
        const auto& announcing = member.last_report.announcing;
        return member.state == heartbeat::PeerState::present &&
               announcing.membership == heartbeat::Membership::joined && announcing.is_announcing;
    };
    return !channel_.is_running() || std::ranges::any_of(channel_.members(), takes_traffic);
}

void ClusterDriver::add_problems(status::Problems& out) const {
    std::ranges::move(channel_.problems(), std::back_inserter(out));
    add_error(out, status::Cause::replication, replication_.failure());
}

}  // namespace lvs::director
