// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/wire.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/codec.hpp"

namespace lvs::proxy::wire {

struct Rules {
    using Count = std::uint32_t;
    static bool validate(Mode mode) { return mode <= Mode::tcp; }
    static bool validate(Scheduling::Method method) { return method <= Scheduling::Method::fo; }
    template <model::Worded Enum>
    static bool validate(Enum value) {
        return std::ranges::any_of(words(value), [value](const auto& word) { return word.value == value; });
    }
};

}  // namespace lvs::proxy::wire

template struct lvs::WorkerProtocol<lvs::proxy::wire::Command, lvs::proxy::wire::Report, lvs::proxy::wire::Rules>;
