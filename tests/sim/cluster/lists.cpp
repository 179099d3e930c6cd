// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-provider, and the name server that it asks.
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

using director::ListRead;
using director::ListsWanted;
using director::Versioned;

void Daemon::reconcile_lists(ListRead::Purpose purpose, const Versioned<ListsWanted>& wanted) {
    if (!list_driver_.applied.is_due(wanted)) return;
    for (const auto& request : wanted.value.requests)
        read_list(purpose, wanted, request, std::nullopt);
}

// It reads the list until a new generation is wanted, and reports each answer that differs from the `last` one.
void Daemon::read_list(ListRead::Purpose purpose, const Versioned<ListsWanted>& wanted,
                       const model::ListRequest& request, const std::optional<model::ListAnswer>& last) {
    Duration pause{};
    if (last) pause = last->servers ? 30s : 5s;
    const auto delay = world_.delay(world_.dns_fails && !world_.denies_names ? 10s : 100ms);

    after(pause + delay, [=, this, &wanted, generation = wanted.generation] {
        if (wanted.generation != generation || has_stopped_) return;

        const auto& name = request.id.name;
        const bool asks_right_server = is_private_name(name) == (request.id.name_servers == kOwnNameServer);
        model::ListAnswer answer{request.id, request.round};
        if (!world_.dns_fails && asks_right_server)
            answer.servers = model::ListedServers{{{world_.dns.at(name), 0}}};
        else if (world_.dns_fails && world_.denies_names)
            answer.servers.emplace();
        if (!answer.servers || answer.servers->empty()) answer.problem = "the name server fails";

        if (answer != last) handle(ListRead{purpose, answer});
        if (request.follows || !answer.problem.empty()) read_list(purpose, wanted, request, answer);
    });
}

}  // namespace lvs::sim
