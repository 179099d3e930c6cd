// SPDX-License-Identifier: GPL-2.0-or-later
//
// One master, as long as the directors can talk on any network. It needs the cluster's key. Pure. Owner: the director.
//
// Each director sends a heartbeat::Stance for each RouterGroup. VRRP still elects; this part adds vetoes and
// hand-overs.
//
//   - A backup whose adverts are overdue says so, and the master answers. Only a word that the master has sent after
//     that causes a veto. So a dead master is replaced as fast as without this part.
//   - While a network is cut, all directors ask their neighbors on it (neighbors.hpp).
//   - A master yields if motive_to_yield() lasts. It names its successor, which takes over at once.
//   - If there are two masters, the worse one yields. Backups that cannot elect by adverts let the best one go first.
//   - Of several backups, one that is behind or lacks servers goes last.
//   - A backup does not preempt if it would yield again. After a yield it must also be as good as the master for a
//     hold-down time, which doubles with each yield. Only a master that is cut off yields twice within that time.
//   - A backup that asked to preempt, and then did not take over, must wait for its next attempt. That time doubles,
//     too.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/director/running_config.hpp"
#include "lvsd/failover/routers/router_groups.hpp"

namespace lvs::director {

enum class Motive : std::uint8_t {  // the most urgent one is last
    none,
    no_server,     // the other director has a server for a pool, and this one has none
    reaches_less,  // on a network that is cut
    priority,      // VRRP would move the addresses if the adverts arrived
    preemption,    // the other director has asked
    cut_off,       // no neighbor answers this director, but one answers the other
    second_master,
};

// Why the director with `own` should leave the addresses to `other`. Except for `cut_off`, `other` is worse in nothing.
// So two directors never have a motive towards each other.
// Returns `none` if there is no reason, if `other` is not ready, or if only one of them has a result of probes. It
// never returns `preemption` or `second_master`. `preempts`: the router has `preempt`.
[[nodiscard]] Motive motive_to_yield(const heartbeat::Stance& own, const heartbeat::Stance& other, bool preempts);

inline constexpr Duration kFirstHoldDown = std::chrono::seconds(10), kLongestHoldDown = std::chrono::minutes(15);

class Mastership final : public Part {
public:
    Mastership(cluster::DirectorId id, RunningConfig& config, Output& out, DesiredRouters& own)
        : id_(id), config_(config), out_(out), own_(own) {}

    // These functions only record facts. The next derive() acts on them.
    void on_routers(RoutersRead read) { routers_.set(std::move(read.routers)); }
    void on_reach(ReachRead read) { reach_.set(std::move(read)); }
    void on_partners(heartbeat::Partners partners);
    void set_stale(bool is_stale) { is_stale_.set(is_stale); }      // a stale director does not preempt
    void set_behind(bool is_behind) { is_behind_.set(is_behind); }  // ClusterAgent::is_behind()

    // Sets the number of members besides this one. With fewer than two, this backup never goes last.
    void set_other_members(std::size_t count) { other_members_.set(count); }

    void set_drain_time(Duration time) { drain_time_.set(time); }  // above 0, a backup asks before it preempts

    // Why a service would lose its servers in a switchover. Empty: none would, as far as this director knows.
    [[nodiscard]] std::string objection_to_switchover() const;

    // Returns the routers of a planned move. Each stays master until let_go().
    [[nodiscard]] std::set<std::string> leaving() const { return leaving_.value; }

    // Makes the router and its group yield to the planned successor. Does nothing unless leaving() has the router. Call
    // derive() after it.
    void let_go(Time now, const std::string& router);

    // Updates the desired stances, vetoes and probes, and adds the commands to yield or to take over. Without the
    // cluster's key or the cluster link there are none.
    void derive(Time now);

    // Returns when derive() is due: at once after new facts. Absent: all is calm.
    [[nodiscard]] Deadline deadline() const override;

    // Adds problems for lost networks and lost adverts, and notes that say why a router does not preempt.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override {
        return problems_.generation + notes_.generation + leaving_.generation;
    }

private:
    struct Other {
        const heartbeat::Partner* partner = nullptr;
        const heartbeat::Stance* stance = nullptr;
        Time last_seen{};
    };
    using Others = std::vector<Other>;
    struct Plan {
        Motive motive = Motive::none;
        cluster::DirectorId successor = 0;
        std::string name{};     // the successor's
        std::string service{};  // with `no_server`
        Duration wait{};        // for the successor's view to become current
        friend bool operator==(const Plan&, const Plan&) = default;
    };
    struct Attempt {  // to preempt this director
        Duration pause{};
        Time next{};
    };
    struct Group {
        RouterGroup config;
        PoolHealth health;
        heartbeat::Stance own;
        bool is_read = false, is_one_way = false, has_failed_over = false;
        bool has_been_backup = false;  // since this lvsd has started
        vrrp::Adverts adverts = vrrp::Adverts::awaited;
        std::uint64_t overdue = 0;  // bits as in heartbeat::Stance::cuts
        Duration patience{};        // a veto lasts this long after the master's last word
        Time since{};               // the last change of `adverts` or of the role

        cluster::DirectorId defers_to = 0;
        Time defers_until{};
        std::optional<Time> vacant_since, missed_since;
        bool is_named = false;  // as the successor

        Plan plan;
        Time planned{}, yielded{};
        bool is_worse = false;  // than the master
        bool is_held_down = false;
        Duration hold_down{};
        Time calm_since{}, next_yield{};
        std::map<cluster::DirectorId, Attempt> attempts;  // by the directors that have not been master since
        [[nodiscard]] bool pauses(Time now, cluster::DirectorId id) const {
            return attempts.contains(id) && now < attempts.at(id).next;
        }
    };

    [[nodiscard]] bool is_on() const;
    [[nodiscard]] std::uint64_t sources() const;
    void configure();
    void decide(Time now);
    [[nodiscard]] Others others_in(const Group& group) const;
    void read_routers(Time now, Group& group) const;
    void find_cuts(Group& group, const Others& others, NeighborProbes& probes) const;
    [[nodiscard]] Plan plan_for(Time now, const Group& group, const Other& other) const;
    [[nodiscard]] bool update_plan(Time now, Group& group, const Others& others) const;  // true: it is time to yield
    void yield(Time now, Group& group);
    void accept_handover(Group& group, const Others& others);
    void defer_to_master(Time now, Group& group, const Others& others) const;
    [[nodiscard]] Time defer_to_backup(Time now, Group& group, const Others& others) const;
    [[nodiscard]] bool goes_last(const Group& group, const Others& others) const;
    [[nodiscard]] vrrp::Veto veto_preemption(Time now, Group& group, const Other* master) const;
    [[nodiscard]] std::optional<vrrp::Veto> veto_of(Time now, Group& group, const Others& others) const;
    [[nodiscard]] std::set<IpAddress> director_addresses() const;
    void show(Time now);

    const cluster::DirectorId id_;
    RunningConfig& config_;
    Output& out_;
    DesiredRouters& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    Versioned<std::map<std::pair<std::string, Family>, RouterSituation>> routers_;
    Versioned<ReachRead> reach_;
    Versioned<std::vector<heartbeat::Partner>> partners_;
    std::map<cluster::DirectorId, Time> last_seen_;
    Versioned<bool> is_stale_, is_behind_;
    Versioned<std::size_t> other_members_;
    Versioned<Duration> drain_time_;

    std::vector<Group> groups_;
    LastSeen configured_, judged_, decided_, applied_;
    std::optional<Time> begun_;
    Time next_judgement_{};
    Deadline next_decision_;  // absent: all is calm, and repeated stances need no step
    Versioned<std::set<std::string>> leaving_;
    Versioned<status::Problems> problems_;
    Versioned<std::vector<std::string>> notes_;
};

}  // namespace lvs::director
