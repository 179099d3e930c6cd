// SPDX-License-Identifier: GPL-2.0-or-later
//
// The files of store.hpp in the directory `cluster` of the state directory. Only lvsd's user may enter it, because it has
// private keys. Both functions block.
#pragma once

#include "lvsd/cluster/store.hpp"

namespace lvs::cluster {

// An empty store if there is none.
[[nodiscard]] Result<Store> read_store(const std::string& state_dir);
// The new blobs come first and the index last, so a crash leaves the old store or the new one.
[[nodiscard]] Result<void> write_store(const std::string& state_dir, const Store& store);

}  // namespace lvs::cluster
