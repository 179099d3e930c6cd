// SPDX-License-Identifier: GPL-2.0-or-later
//
// The configuration in force. Only this part configures the engine. Pure. Owner: the director.
//
//   written ─► the servers of its lists ─► full NAT ─► the engine's copy
//
// When a list or a path changes, it resolves only the services that have those servers, and DesiredConfig::servers
// names them. It resolves the whole configuration after a reload, and when a change shows outside of its service.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/lists/memberships.hpp"
#include "lvsd/balancing/servers/primaries.hpp"
#include "lvsd/balancing/servers/server_orders.hpp"
#include "lvsd/balancing/servers/shared_drains.hpp"
#include "lvsd/cluster/cluster_agent.hpp"
#include "lvsd/director/handoff/handoff_writer.hpp"
#include "lvsd/host/host_monitor.hpp"

namespace lvs::director {

using ListAnswers = std::map<model::ListId, model::ListAnswer>;

class RunningConfig final : public Part {
public:
    struct Resolution {  // describes the engine's copy
        FullNat full_nat{};
        bool needs_ipvs = false, needs_proxy = false;
        bool has_port_marks = false;  // a service has a PortSet::mark
    };

    // Restores the engine from the handoff. The engine has no configuration until the first commit().
    RunningConfig(Time now, const Start& start, engine::Engine& engine, Files& files, HostMonitor& host,
                  ServerLists& lists, ClusterAgent& cluster, HandoffWriter& handoff, Output& out, DesiredConfig& own);

    // Puts `candidate` into force, and takes the configuration and the files out of it. It must be valid. `answers` are
    // those that its plan has got.
    void commit(Time now, ConfigLoaded& candidate, const ListAnswers& answers);

    // Returns the copy that the engine would get for `config`; absent if that is `config` itself.
    [[nodiscard]] std::optional<model::Config> preview(Time now, const model::Config& config,
                                                       const ListAnswers& answers) const;

    // Returns true if this host would give at least one service of `config`, as it is written, to IPVS.
    [[nodiscard]] bool would_use_ipvs(const model::Config& config) const;

    // Reads added() from the replicated set, if that has changed. The engine gets them with the next update().
    void read_added_servers();

    // Gives the engine the services that are out of date. It does nothing while the host is being probed.
    void update(Time now);

    // Applies the operators' orders for servers to the engine. It does nothing while the engine's copy is outdated.
    void update_orders(Time now);

    // Shares the running drains with the other members. Call it after all that can begin or end a drain.
    void update_drains(Time now) { drains_.update(now, out_.desired().is_serving()); }

    // Chooses the server of each service with `select = "one"`, and sets DesiredConfig::choices.
    void update_choices(Time now, const Observed& observed);

    // Updates the generation, the written configuration and the warden's configuration in DesiredConfig.
    void derive();

    // Copies its share into the handoff: overrides, choices, services, timers and departed servers.
    void record();

    // Returns the path of the main file with which lvsd has started.
    [[nodiscard]] const std::string& path() const { return path_; }

    [[nodiscard]] const Files& files() const { return files_; }

    // Returns the configuration in force as its files have it: with entries for lists, and without added servers.
    [[nodiscard]] const model::Config& written() const { return written_ ? *written_ : engine_.config(); }

    [[nodiscard]] engine::Engine& engine() { return engine_; }
    [[nodiscard]] const engine::Engine& engine() const { return engine_; }
    [[nodiscard]] const Resolution& resolution() const { return resolution_.value; }
    [[nodiscard]] const ServerLists& lists() const { return lists_; }
    [[nodiscard]] const Memberships& memberships() const { return memberships_; }

    // Returns the servers that operators have added by command, as of the last read_added_servers().
    [[nodiscard]] const std::vector<cluster::Item<AddedServer>>& added() const { return added_; }

    [[nodiscard]] ServerOrders& orders() { return orders_; }
    [[nodiscard]] Primaries& primaries() { return primaries_; }
    [[nodiscard]] const Choices& choices() const { return choices_; }

    // Returns the number of commits: 0 before the first configuration, and 1 after the start.
    [[nodiscard]] std::uint64_t reloads() const { return loaded_.generation; }

    // Returns the number of whole copies that the engine has got. It can rise without reloads(), and the reverse.
    [[nodiscard]] std::uint64_t resolutions() const { return resolution_.generation; }

    // Rises with resolutions(), and when a single service gets other servers.
    [[nodiscard]] std::uint64_t server_generation() const { return resolutions() + own_.servers.generation(); }

    // Returns the services that have got other servers since `reader` last asked, and since the last whole copy. They
    // still have the same kinds of servers, by forwarding method, address family, checks and limit.
    [[nodiscard]] std::vector<const engine::ServiceStatus*> take_updated_services(LastSeen& reader) const;

    [[nodiscard]] Deadline deadline() const override;
    void describe(Readings& readings) const override;
    [[nodiscard]] std::uint64_t generation() const override { return reloads() + resolutions(); }

private:
    [[nodiscard]] bool needs_resolution(const model::Config& config) const;
    [[nodiscard]] const std::set<Endpoint>& proxied() const;
    [[nodiscard]] bool is_outdated() const;
    [[nodiscard]] std::uint64_t host_generation() const { return written_ ? host_.network_generation() : 0; }
    void find_outdated(Time now);
    void resolve(Time now, model::Config config, bool is_reload = false);
    [[nodiscard]] bool resolve_service(Time now, const std::string& name);
    void follow_servers_with_orders(Time now);
    [[nodiscard]] bool is_firm() const;
    void end_own_lists(Time now);
    void forget_timers(const engine::ServiceStatus& service);

    engine::Engine& engine_;
    Files& files_;
    HostMonitor& host_;
    ServerLists& lists_;
    ClusterAgent& cluster_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredConfig& own_;

    const std::string path_;
    Versioned<Time> loaded_;
    std::optional<model::Config> written_;  // only if the engine's copy differs
    Versioned<Resolution> resolution_;
    Memberships memberships_;
    std::vector<cluster::Item<AddedServer>> added_;
    std::set<std::string> outdated_;          // the names of services
    std::set<std::string> removed_services_;  // their own lists wait until the configuration is firm
    ServerOrders orders_{cluster_.replica(), engine_, out_.changes()};
    ServedServices served_{engine_};
    SharedDrains drains_{cluster_.replica(), engine_, served_, out_.changes()};
    Choices choices_;
    Primaries primaries_{cluster_.replica(), engine_, out_.changes(), handoff_->rivals};
    LastSeen added_read_, resolved_, derived_, recorded_, recorded_resolution_, recorded_departures_;
};

}  // namespace lvs::director
