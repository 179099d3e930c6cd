// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the VRRP thread's loop. The owner's thread creates the VrrpThread and then communicates with
// it only through Shared.
#pragma once

#include <atomic>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "lvsd/base/timer_queue.hpp"
#include "vrrp/io/instance.hpp"

namespace lvs::vrrp::io {

// A message from the owner's thread to the VRRP thread. The comment of each field names the kinds that use it.
struct Command {
    enum class Kind : std::uint8_t {
        apply,
        tracker,
        penalized,
        hold,
        release,
        failover,
        yield,
        take_over,
        vetoes,
        garp,
        garp_rate,
        members,
        grants,
        demand,
        snapshot,
        detach,
        stop
    };
    Kind kind = Kind::stop;
    std::vector<std::pair<std::uint32_t, Router>> routers;               // apply
    std::vector<model::Tracker> trackers;                                // apply
    std::set<std::uint32_t> held;                                        // apply
    std::map<std::string, bool> known;                                   // apply
    bool expires = false;                                                // apply
    std::uint32_t router = 0;                                            // from hold to take_over, garp
    std::string tracker;                                                 // tracker
    bool good = false;                                                   // tracker
    std::uint32_t rate = 0, burst = 0;                                   // garp_rate
    std::vector<std::pair<std::uint32_t, model::AdvertMember>> members;  // members
    std::vector<std::pair<std::uint32_t, Veto>> vetoes;                  // vetoes
    std::shared_ptr<const model::Grants> grants;                         // grants
    std::optional<std::promise<model::GrantRequest>> demand;             // demand
    std::promise<Snapshot> answer;                                       // snapshot
    std::unique_ptr<Command> next;
};

// The data that the owner's thread and the VRRP thread share.
struct Shared {
    Mailbox<Command> commands;
    Wakeup commands_ready;
    Ring<RawEvent, kEventCapacity> events;
    Wakeup events_ready;
    std::atomic<std::uint64_t> events_lost = 0;
};

class VrrpThread final : public Host {
public:
    VrrpThread(VrrpServiceOptions options, Shared& shared);

    // Opens the sockets, removes a former lvsd's leftovers unless there are roles to resume, and starts the address
    // thread. Fails if a socket, netlink or epoll_pwait2 does. Call it on the owner's thread, before run().
    [[nodiscard]] Result<void> open();

    // Runs the loop on the calling thread until a `stop` or `detach` command. Failures become events.
    void run();

private:
    using Key = std::pair<std::uint32_t, Family>;

    void emit(RawEvent event) override;
    void wake_owner() override { shared_.events_ready.notify(); }
    AdvertPort* join(Instance& instance, const Link& link, int& error) override;
    void leave(Instance& instance, AdvertPort& port) override;
    void post(AddressJob job) override { addresses_.post(std::move(job)); }
    [[nodiscard]] const Link* link(const std::string& name) const override { return links_.find(name); }
    std::expected<std::size_t, int> send_frames(int index, std::span<const FrameSocket::Frame> frames) override;
    bool may_emit(Time now) override { return event_limit_.take(now, 1) == 1; }
    int send_frame(int index, std::span<const std::uint8_t> frame) override;
    [[nodiscard]] model::Heartbeat* heartbeat() const override;
    [[nodiscard]] Result<void> clear_leftovers();

    void become_realtime();
    Time read_clock();
    void wait();
    void dispatch(void* who);
    [[nodiscard]] bool watch(int fd, void* who);

    void take_commands();
    void carry_out(Command& command);
    void set_members(const Command& command);
    void set_vetoes(const Command& command);
    void set_grants(std::shared_ptr<const model::Grants> grants);
    [[nodiscard]] model::GrantRequest grant_request() const;
    void apply(Command& command);
    void drop_missing(const std::vector<std::pair<std::uint32_t, Router>>& routers);
    void apply_one(std::uint32_t id, Family family, const Router& router, bool starts_held);
    void add_timer(Instance& instance);
    void retire(Instance& instance);
    void on_links();
    void on_routes();
    void on_results();
    void receive(AdvertPort& port);
    static void filter(AdvertPort& port);
    void receive_all();
    void run_timers();
    void announce();
    void repeat_announcement();
    void renew_addresses();
    [[nodiscard]] Pacer& pacer(int index);
    [[nodiscard]] std::optional<Time> next_announcement();
    void regroup();
    void move_group(std::vector<Instance*>& group);
    void set_garp_rate(std::uint32_t per_second, std::uint32_t burst);

    // Trackers and the operator: track.cpp
    struct Watched {
        model::Tracker config;
        Tracker tracker;
        bool late = false;  // added by a reload
    };
    void take_trackers(Time now, std::vector<model::Tracker>& configs, const std::map<std::string, bool>& known);
    void resolve(Instance& instance) const;
    void set_tracker(Time now, const std::string& tracker, bool good);
    [[nodiscard]] bool watch_interfaces(Time now);
    [[nodiscard]] bool watch_routers(Time now);
    [[nodiscard]] std::optional<Time> next_tracker() const;
    void run_trackers();
    [[nodiscard]] Verdict verdict(Instance& instance);
    [[nodiscard]] Verdict add_penalty(const Instance& instance, const Verdict& verdict, Refused refused) const;
    void update_devices(Time now, Instance& instance);
    void retrack(Time now);
    void steer(Time now, std::uint32_t router, const Input& input);

    // Restarts: resume.cpp
    void find_former(Instance& instance) const;
    void end_resuming();
    void save_roles();

    void after(Instance& instance);  // must follow every call into an instance
    [[nodiscard]] Snapshot snapshot() const;

    VrrpServiceOptions options_;
    Shared& shared_;
    Time now_{};  // the time of the current step
    Fd epoll_;
    LinkTable links_;
    FrameSocket frames_;
    AddressWriter addresses_;
    RouteWatch routes_;
    std::map<std::pair<int, Family>, std::unique_ptr<AdvertPort>> ports_;
    std::map<Key, std::unique_ptr<Instance>> instances_;
    std::vector<Key> order_;  // the order of apply(), for snapshots
    TimerQueue<Time> timers_;
    std::vector<Instance*> timer_owners_;  // by Instance::timer; null: free
    std::vector<Instance*> announcing_;
    std::map<int, Pacer> pacers_;  // by interface
    std::vector<Instance*> repeating_;
    // Switches with ARP inspection commonly allow a port 15 packets a second, and VLANs share a port. Together with
    // its probes for conflicts, a healthy master takes at most 5 of them. The rest is for the probes after a failure.
    Pacer repeat_pacer_{3, 2};
    std::map<std::string, std::vector<Instance*>> groups_;
    std::vector<Member> members_;                  // scratch
    std::vector<SavedRole> former_;                // until the first apply()
    std::shared_ptr<const model::Grants> grants_;  // null: none are needed
    std::uint64_t withdrawals_ = 0;                // the last Grants::withdrawals that the kernel has followed
    bool expires_ = false;                         // addresses_expire()
    std::optional<Time> renewal_;                  // when renew_addresses() is due
    std::vector<Watched> trackers_;
    std::vector<WeightedHealth> weighted_;  // scratch
    bool roles_changed_ = false;            // since the router trackers were last updated
    bool is_penalized_ = false;
    bool moving_ = false;
    bool quit_ = false;
    bool realtime_ = false, memory_locked_ = false;
    std::uint64_t seq_ = 0, wakeups_ = 0, overruns_ = 0, dumps_ = 0;
    std::optional<Time> reread_;  // when to retry reading the interfaces
    Lateness lateness_;
    Pacer event_limit_{1, 16};  // limits the rate of events that other hosts or programs cause
    std::array<std::uint64_t, kDiscards> discarded_{};
};

}  // namespace lvs::vrrp::io
