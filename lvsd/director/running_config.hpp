// SPDX-License-Identifier: GPL-2.0-or-later
//
// The configuration in force. Only this part configures the engine. Pure. Owner: the director.
//
//   written ─► added servers ─► former addresses ─► host names ─► full NAT ─► the engine's copy
//
// It resolves the written configuration again whenever one of these sources has changed.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/servers/former_addresses.hpp"
#include "lvsd/balancing/servers/primaries.hpp"
#include "lvsd/balancing/servers/server_orders.hpp"
#include "lvsd/cluster/cluster_agent.hpp"
#include "lvsd/director/handoff/handoff_writer.hpp"
#include "lvsd/host/host_monitor.hpp"
#include "lvsd/net/names/host_names.hpp"

namespace lvs::director {

using LookupAnswers = std::map<model::HostKey, std::optional<runner::CommandEnd>>;  // absent: the lookup still runs

class RunningConfig final : public Part {
public:
    struct Resolution {  // describes the engine's copy
        Additions additions{};
        std::vector<std::string> name_conflicts{};
        FullNat full_nat{};
        bool needs_ipvs = false, needs_proxy = false;
    };

    // Restores the engine from the handoff. The engine has no configuration until the first commit().
    RunningConfig(Time now, const Start& start, engine::Engine& engine, Files& files, const HostMonitor& host,
                  ClusterAgent& cluster, HandoffWriter& handoff, Output& out, DesiredConfig& own);

    // Puts `candidate` into force, and takes the configuration and the files out of it. It must be valid. `answers` are
    // the lookups of its host names.
    void commit(Time now, ConfigLoaded& candidate, const LookupAnswers& answers);

    // Returns the copy that the engine would get for `config`; absent if that is `config` itself.
    [[nodiscard]] std::optional<model::Config> preview(Time now, const model::Config& config,
                                                       const model::HostAddresses& addresses) const;

    // Returns true if this host would give at least one service of `config`, as it is written, to IPVS.
    [[nodiscard]] bool would_use_ipvs(const model::Config& config) const;

    // Records the answer of a lookup, and emits its events. The engine gets new addresses with the next update().
    void on_resolved(Time now, const model::HostKey& key, const runner::CommandEnd& answer);

    // Reads added() from the replicated set, if that has changed. The engine gets them with the next update().
    void read_added_servers();

    // Gives the engine a new copy if one of its sources has changed.
    void resolve_if_outdated(Time now);

    // Does the work of resolve_if_outdated(), and drops the former addresses that are no longer needed. It does nothing
    // while the host is being probed.
    void update(Time now);

    // Applies the operators' orders for servers to the engine. It does nothing while the engine's copy is outdated.
    void update_orders(Time now);

    // Chooses the server of each service with `select = "one"`, and sets DesiredConfig::choices.
    void update_choices(Time now, const Observed& observed);

    // Adds a LookUp effect for each host name that is due.
    void begin_lookups(Time now);

    // Updates the generation, the written configuration and the warden's configuration in DesiredConfig.
    void derive();

    // Copies its share into the handoff: overrides, choices, services, timers and the addresses of host names.
    void record();

    // Returns the path of the main file with which lvsd has started.
    [[nodiscard]] const std::string& path() const { return path_; }

    [[nodiscard]] const Files& files() const { return files_; }

    // Returns the configuration in force as its files have it: with host names, and without added servers.
    [[nodiscard]] const model::Config& written() const { return written_ ? *written_ : engine_.config(); }

    [[nodiscard]] engine::Engine& engine() { return engine_; }
    [[nodiscard]] const engine::Engine& engine() const { return engine_; }
    [[nodiscard]] const Resolution& resolution() const { return resolution_.value; }
    [[nodiscard]] const HostNames& names() const { return names_; }

    // Returns the servers that operators have added by command, as of the last read_added_servers().
    [[nodiscard]] const std::vector<cluster::Item<AddedServer>>& added() const { return added_; }

    [[nodiscard]] ServerOrders& orders() { return orders_; }
    [[nodiscard]] Primaries& primaries() { return primaries_; }
    [[nodiscard]] const Choices& choices() const { return choices_; }

    // Returns the number of commits: 0 before the first configuration, and 1 after the start.
    [[nodiscard]] std::uint64_t reloads() const { return loaded_.generation; }

    // Returns the number of copies that the engine has got. It can rise without reloads(), and the reverse.
    [[nodiscard]] std::uint64_t resolutions() const { return resolution_.generation; }

    [[nodiscard]] Deadline deadline() const override;
    void describe(Readings& readings) const override;
    [[nodiscard]] std::uint64_t generation() const override { return reloads() + resolutions(); }

private:
    [[nodiscard]] bool needs_resolution(const model::Config& config) const;
    [[nodiscard]] const std::set<Endpoint>& proxied() const;
    [[nodiscard]] std::uint64_t sources() const;
    [[nodiscard]] bool is_outdated() const { return resolved_.is_behind(sources()); }
    void resolve(Time now, model::Config config, bool is_reload = false);
    void follow_added_servers();

    engine::Engine& engine_;
    Files& files_;
    const HostMonitor& host_;
    ClusterAgent& cluster_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredConfig& own_;

    const std::string path_;
    Versioned<Time> loaded_;
    std::optional<model::Config> written_;  // only if the engine's copy differs
    Versioned<Resolution> resolution_;
    HostNames names_{handoff_->hosts};
    FormerAddresses former_addresses_{handoff_->former_addresses, handoff_->hosts};
    std::vector<cluster::Item<AddedServer>> added_;
    Versioned<std::vector<AddedServer>> added_values_;  // an item can be written again with the same value
    ServerOrders orders_{cluster_.replica(), engine_, out_.changes()};
    Choices choices_;
    Primaries primaries_{cluster_.replica(), engine_, out_.changes()};
    LastSeen added_read_, resolved_, derived_, recorded_, recorded_resolution_;
};

}  // namespace lvs::director
