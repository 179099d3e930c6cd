// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/handoff/io/handoff_driver.hpp"

#include <utility>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {

HandoffDriver::HandoffDriver(asio::io_context& loop, const Options& options, const proxy::ProxyManager& manager,
                             const LoopCallbacks& callbacks, std::function<void()> on_lapse)
    : proxy_(manager),
      emit_(callbacks.emit),
      file_(loop, options.state_dir, options.socket_path, callbacks.handle),
      warden_(loop, {.emit = callbacks.emit, .on_lapse = std::move(on_lapse), .on_ready = callbacks.on_change}) {}

Recovered HandoffDriver::read_former() {
    Copies copies;
    copies.warden = store_.take_state();

    auto former = file_.recover_with(std::move(copies));
    written_serial_ = former.handoff.serial;
    return former;
}

void HandoffDriver::reconcile(const Desired& desired) {
    if (!desired.is_ending()) warden_.reconcile(desired.warden.value);

    const auto& handoff = *desired.handoff;
    if (handoff.serial != written_serial_) {
        written_serial_ = handoff.serial;
        text_ = file_.print(handoff);
        file_.write({handoff.serial, *text_, desired.allows_spare()});
    }

    if (!desired.gives_handoff() || has_stopped_) return;
    if (given_.catch_up(handoff.serial + desired.config_generation + proxy_.listener_generation()))
        give_to_warden(handoff, *desired.config);
}

// If the former warden still runs the routers, ours is not needed.
void HandoffDriver::stop(const Desired& desired) {
    has_stopped_ = true;
    if (desired.ending.detaches && !store_.is_pending())
        warden_.detach();
    else
        warden_.dismiss();
}

void HandoffDriver::give_to_warden(const Handoff& handoff, const model::Config& config) {
    if (!text_) text_ = file_.print(handoff);
    auto descriptors = store_.make_handoff(config, proxy_.listeners(), *text_);
    if (!descriptors) {
        failure_ = status::Problem{status::Cause::warden, "cannot " + to_string(descriptors.error())};
        emit_(events::daemon_event(ev::start, Level::warning,
                                   failure_->detail + ", so a restart of lvsd will move the addresses"));
        warden_.set_handoff({});
        return;
    }

    failure_.reset();
    for (auto& file : proxy_.memory_for_handoff())
        descriptors->push_back(std::move(file));
    warden_.set_handoff(*std::move(descriptors));
}

void HandoffDriver::add_problems(status::Problems& out) const {
    add_error(out, status::Cause::announce, warden_.table_lock_failure());
    add_error(out, status::Cause::warden, warden_.failure());
    if (failure_) out.push_back(*failure_);
}

}  // namespace lvs::director
