// SPDX-License-Identifier: GPL-2.0-or-later
//
// Make before break for host names. If a name loses one address and gains another, the former server stays in the
// configuration until the new ones are up. It leaves sooner if it fails, if an operator overrides it or them, and after
// the `drain_timeout` of its service. A service with `select = "one"` never has both. Pure.
#pragma once

#include <map>
#include <vector>

#include "lvsd/engine/engine.hpp"

namespace lvs::director {

class FormerAddresses {
public:
    // `next` is the engine's configuration with other addresses. It gets the servers that must stay.
    void add_to(model::Config& next, Time now, const engine::Engine& engine);
    // Whether add_to() would now let one of them go. Ask after each verdict, and every second.
    [[nodiscard]] bool has_needless(Time now, const engine::Engine& engine) const;

private:
    struct Stay {
        Time deadline;
        std::vector<Endpoint> successors;
    };
    using Stays = std::map<Endpoint, Stay>;  // by the former server
    class Service;
    std::map<std::string, Stays> services_;
};

}  // namespace lvs::director
