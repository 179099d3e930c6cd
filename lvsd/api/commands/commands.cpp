// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/commands/commands.hpp"

#include <concepts>
#include <span>
#include <utility>
#include <variant>

#include "lvsd/api/commands/replies.hpp"

namespace lvs::director {
namespace {

template <class P, class C>
constexpr bool kRuns = requires(P& part, const Call& call, const C& command) {
    part.run(Time{}, call, command);
};

// These commands wait in the queue of reloads.
template <class C>
constexpr bool kIsReload = requires(Reloader& reloader, const C& command) {
    reloader.queue(RequestId{}, command, std::string());
};

}  // namespace

Commands::Commands(RunningConfig& config, ClusterAgent& cluster, HandoffWriter& handoff, Reloader& reloader,
                   VirtualRouters& routers, AnnouncedRoutes& routes, WitnessAgent& witness, TlsAgent& tls,
                   Blocks& blocks, Output& out)
    : engine_(config.engine()),
      reloader_(reloader),
      routers_(routers),
      routes_(routes),
      witness_(witness),
      tls_(tls),
      out_(out),
      cluster_requests_(cluster, config.files()),
      servers_(config, cluster, cluster_requests_, handoff, out),
      blocks_(engine_, blocks, cluster.replica(), cluster_requests_, out),
      client_lists_(engine_, blocks, cluster.replica(), out) {}

void Commands::on_request(Request request) {
    if (!out_.desired().is_running()) {
        out_.refuse(request.id, ErrorName::not_ready, "lvsd is starting or stopping");
        return;
    }

    const auto queue = [&]<class C>([[maybe_unused]] const C& command) {
        if constexpr (kIsReload<C>)
            reloader_.queue(request.id, command, request.caller.user);
        else
            requests_.push_back(std::move(request));
    };
    std::visit(queue, request.command);
}

template <class C>
void Commands::run([[maybe_unused]] Time now, const Call& call, const C& command) {
    if constexpr (kRuns<ServerCommands, C>)
        servers_.run(now, call, command);
    else if constexpr (kRuns<BlockCommands, C>)
        blocks_.run(now, call, command);
    else if constexpr (kRuns<ClientLists, C>)
        client_lists_.run(now, call, command);
    else if constexpr (kRuns<VirtualRouters, C>)
        routers_.run(now, call, command);
    else if constexpr (kRuns<AnnouncedRoutes, C>)
        routes_.run(now, call, command);
    else if constexpr (kRuns<WitnessAgent, C>)
        witness_.run(now, call, command);
    else if constexpr (kRuns<TlsAgent, C>)
        tls_.run(now, call, command);
    else if constexpr (std::same_as<C, dbus::TraceRequest>)
        out_.add(TraceProxy{call.id, command});
    else if constexpr (std::same_as<C, dbus::ClusterInit>)
        cluster_requests_.run(now, call.id, command, engine_.config(), call.addresses, out_.effects());
    else if constexpr (!kIsReload<C>)
        cluster_requests_.run(now, call.id, command, out_.effects());
}

void Commands::update(Time now, const Observed& observed) {
    for (const auto& request : requests_) {
        const Call call{request.id, observed, request.addresses, request.caller};
        const auto first = out_.effects().size();
        std::visit([&](const auto& command) { this->run(now, call, command); }, request.command);

        for (auto& effect : std::span(out_.effects()).subspan(first))
            if (auto* emit = std::get_if<Emit>(&effect))
                emit->event = by_user(std::move(emit->event), call.caller.user);
    }
    requests_.clear();
    servers_.update(now);
    client_lists_.update(now);
}

void Commands::on_phase(Time now, Phase phase) {
    if (phase != Phase::stopping) return;
    client_lists_.refuse_all();
    for (const auto& request : requests_)
        out_.add(Reply{request.id, refuse_for_stop()});
    requests_.clear();
    servers_.answer_all();
    cluster_requests_.answer_all(now, out_.effects());
}

}  // namespace lvs::director
