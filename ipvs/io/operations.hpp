// SPDX-License-Identifier: GPL-2.0-or-later
//
// Operations of a Kernel that have a file of their own. Private to lvs_ipvs_io.
#pragma once

#include "ipvs/io/session.hpp"
#include "ipvs/reconcile.hpp"

namespace lvs::ipvs {

// Returns the operation for Kernel::apply(), never null. It does nothing until the session runs it. `batch_bytes`
// limits the size of one batch for our module. `handler` gets all errors inside its report.
[[nodiscard]] std::shared_ptr<Session::Operation> make_apply(Session& session, Job job, std::size_t batch_bytes,
                                                             ApplyHandler handler);

}  // namespace lvs::ipvs
