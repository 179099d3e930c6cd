// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/file_io.hpp"

namespace lvs::director {

FileIo::FileIo(asio::io_context& loop, const Places& places, const LoopCallbacks& callbacks)
    : reader_(loop, places, callbacks.handle),
      writer_(loop, places, callbacks.handle),
      certificates_(loop, callbacks.handle),
      watch_(loop, places.config, [this, on_change = callbacks.on_change](const OnDisk& found) {
          on_disk_ = found;
          on_change();
      }) {}

void FileIo::stop_watching() {
    watch_.stop();
    certificates_.stop();
}

void FileIo::add_readings(Readings& out) const {
    out.daemon.config.changed = on_disk_.changed;
    out.daemon.config.changed_error = on_disk_.error;
}

}  // namespace lvs::director
