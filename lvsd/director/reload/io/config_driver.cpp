// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/io/config_driver.hpp"

#include "lvsd/base/overloaded.hpp"

namespace lvs::director {

ConfigDriver::ConfigDriver(asio::io_context& loop, const Places& places, const LoopCallbacks& callbacks)
    : reader_(loop, places, callbacks.handle),
      writer_(loop, places, callbacks.handle),
      watch_(loop, places.config, [this, on_change = callbacks.on_change](const OnDisk& found) {
          on_disk_ = found;
          on_change();
      }) {}

void ConfigDriver::reconcile(const Desired& desired) {
    if (!desired.allows_spare()) writer_.forbid_spare();
    if (applied_.is_due(desired.store)) writer_.store(desired.store);
    if (!desired.is_running()) return;

    const bool has_written = applied_.is_due(desired.files_written);
    const bool has_reloaded = applied_.is_due(desired.config_generation);
    if (has_written || has_reloaded) watch_.configure(desired.files->sources);
}

void ConfigDriver::perform(ConfigEffect effect, const Desired& desired) {
    if (std::holds_alternative<ReadConfig>(effect)) watch_.postpone();
    std::visit(Overloaded{[&](const ReadConfig& read) { reader_.read(read, *desired.files); },
                          [&](WriteFiles& write) { writer_.write(std::move(write)); }},
               effect);
}

void ConfigDriver::add_readings(Readings& readings) const {
    readings.daemon.config.changed = on_disk_.changed;
    readings.daemon.config.changed_error = on_disk_.error;
}

}  // namespace lvs::director
