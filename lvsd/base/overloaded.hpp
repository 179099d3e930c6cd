// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

namespace lvs {

// For std::visit: one lambda for each alternative. A missing one does not compile.
template <class... Handlers>
struct Overloaded : Handlers... {
    using Handlers::operator()...;
};

}  // namespace lvs
