// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/link_io.hpp"

#include <algorithm>
#include <iterator>

#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {

LinkIo::LinkIo(asio::io_context& loop, const Options& options, const LoopCallbacks& callbacks,
               std::function<OwnState()> read_own)
    : read_own_(std::move(read_own)),
      channel_(loop, options.state_dir, options.name,
               {.emit = callbacks.emit, .on_change = callbacks.on_change, .handle = callbacks.handle}),
      replication_(loop, options.link_path,
                   {.on_event = callbacks.handle,
                    .on_change = callbacks.on_change,
                    .read_addresses = preflight::read_addresses}),
      witness_(loop, options.witness_path, callbacks.handle),
      timer_(loop) {}

void LinkIo::configure_links(const Desired& desired) {
    channel_.configure(*desired.written, *desired.files, desired.cluster.value);
    witness_.configure(desired.written->cluster.witness);
}

void LinkIo::reconcile_links(const ClusterSettings& settings) {
    if (settings.link != settings_) {
        settings_ = settings.link;
        replication_.reconcile(settings_);
    }
    channel_.follow(settings);
}

void LinkIo::stop_links(bool is_final) {
    channel_.stop(is_final);
    replication_.stop();
    witness_.stop(is_final);
}

void LinkIo::report_soon() {
    if (is_report_planned_ || !channel_.is_running()) return;
    is_report_planned_ = true;
    timer_.expires_after(std::chrono::milliseconds(20));
    timer_.async_wait([this](error_code error) {
        if (error) return;
        is_report_planned_ = false;
        if (channel_.is_running()) channel_.set_own_state(read_own_());
    });
}

bool LinkIo::has_other_member() const {
    const auto takes_traffic = [](const heartbeat::Member& member) {
        const auto& announcing = member.last_report.announcing;
        return member.state == heartbeat::PeerState::present &&
               announcing.membership == heartbeat::Membership::joined && announcing.is_announcing;
    };
    return !channel_.is_running() || std::ranges::any_of(channel_.members(), takes_traffic);
}

void LinkIo::add_problems(status::Problems& out) const {
    std::ranges::move(channel_.problems(), std::back_inserter(out));
    add_error(out, status::Cause::replication, replication_.failure());
}

}  // namespace lvs::director
