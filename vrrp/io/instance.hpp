// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: an Instance runs one Machine on its interface and carries out its effects. The VrrpThread
// owns it. VRRP thread only.
//
// It decides when the machine runs, and is the only one to give it input. Each other subject is a part with its own
// state: Placement, AddressOwner, AdvertChannel, Announcer, Peers and Reporter. No part calls the Instance.
#pragma once

#include <vector>

#include "vrrp/io/address_owner.hpp"
#include "vrrp/io/advert_channel.hpp"
#include "vrrp/io/announcer.hpp"
#include "vrrp/io/peers.hpp"

namespace lvs::vrrp::io {

class Instance {
public:
    Instance(Host& host, std::uint32_t id, Family family, const Router& router);
    ~Instance();
    Instance(const Instance&) = delete;
    Instance& operator=(const Instance&) = delete;

    [[nodiscard]] std::uint32_t id() const { return core_.id; }
    [[nodiscard]] Family family() const { return core_.family; }
    [[nodiscard]] const Router& router() const { return core_.router; }

    // Returns when advance() is due, for the machine or for a retry. Absent: no timer runs.
    [[nodiscard]] std::optional<Time> deadline() const;

    [[nodiscard]] const Placement& placement() const { return placement_; }
    [[nodiscard]] AddressOwner& addresses() { return addresses_; }
    [[nodiscard]] const AddressOwner& addresses() const { return addresses_; }

    // Starts or stops the machine, as the state of its interface demands. `link` is null if there is no such interface.
    void update(Time now, const Link* link);

    // Gives a parsed advert to the machine, or counts and reports it if the Policy refuses it. The machine does not get
    // an advert again that has just arrived both by multicast and by unicast.
    void receive(Time now, const Advert& advert, const IpHeader& ip_header);

    // Adds or updates a member for unicast copies. If it begins to get them, a master announces its addresses again.
    void set_member(Time now, const model::AdvertMember& member);

    // Makes a master announce its addresses again. Does nothing in another state.
    void announce_again(Time now) { core_.machine.announce_again(now); }

    // Makes a master announce its addresses if a bond below one of its interfaces has changed its port.
    void follow_ports(Time now, const LinkTable& links);

    // Runs the machine's timers and the retries that are due, and carries out the effects.
    void advance(Time now);

    // Stops the machine and leaves the socket; a master sends priority 0 and removes its addresses. update() can start
    // it again.
    void stop(Time now, Reason reason);

    // Stops for good, and has the device for the virtual MAC destroyed.
    void retire(Time now);

    // Applies a new verdict of the trackers: adjusts the priority, stops on a fault, and starts after one. `link` is
    // the router's interface, or null.
    void track(Time now, const Verdict& verdict, const Link* link);

    // Sets the first verdict and the operator's inherited commands. Call it before the first update().
    void prepare(Time now, const Verdict& verdict, Overrides inherited);

    // Gives the input to the machine, and carries out the effects.
    void steer(Time now, const Input& input);

    [[nodiscard]] Overrides overrides() const { return core_.machine.overrides(); }

    // Returns whether the machine has been started, also during its startup delay. False while the router waits.
    [[nodiscard]] bool running() const { return core_.machine.running(); }

    [[nodiscard]] State state() const { return core_.machine.state(); }

    // Takes over a new configuration; false: this change needs a new instance.
    [[nodiscard]] bool reconfigure(Time now, const Router& router);

    // Restarts the router with a new device if `device` is the index of its own. `link` is its interface, or null.
    void on_device_removed(Time now, int device, const Link* link);

    // Counts and reports a discarded advert. `advert` is null if it could not be read.
    void refuse(Time now, Discard discard, const IpAddress& source, const Advert* advert = nullptr);

    [[nodiscard]] const Policy& policy() const { return channel_.policy(); }

    // Returns this router's state for decide() of its sync group.
    [[nodiscard]] Member member() const { return core_.machine.member(); }

    // Gives the machine the end of its grants, so that it may take over or step down. Null: none are needed.
    void obey(Time now, const model::Grants* grants);

    // Returns this router's part for grant_request_of().
    [[nodiscard]] GrantRequester requester() const;

    // Sends up to `budget` announcements, and returns true while there are more. Unless announcing(), it sends nothing
    // and returns false.
    bool announce(Pacer& pacer, Time now, std::uint32_t budget) {
        return announcing() && announcer_.announce(pacer, now, budget);
    }

    // Returns the index of the interface, or 0 while the router does not run.
    [[nodiscard]] int index() const { return core_.index; }

    // Returns whether announcements are waiting and may be sent: the router has all grants, and no addition is under
    // way.
    [[nodiscard]] bool announcing() const {
        return has_all_grants() && !addresses_.is_adding() && announcer_.has_more();
    }

    // Returns whether the last pass of announcements is only a repeat, which need not hurry.
    [[nodiscard]] bool is_repeating() const { return announcer_.is_repeat(); }

    // Returns the end of the pause in the announcements after a full queue. A past time: there is no pause.
    [[nodiscard]] Time announces_after() const { return announcer_.paused_until(); }

    [[nodiscard]] RouterStatus status() const;

    // Lets a stalled master count the adverts that the kernel module has sent for it, so that it can stay master.
    void after_stall(Time now);

    // Prepares the end of the process: a master sends one more advert, and the role is saved. The addresses stay.
    void detach(Time now);

    // Writes the role to `memory` for the next process. Does nothing if that is null.
    void save_role() const;

    SavedRole* memory = nullptr;            // where save_role() writes
    std::optional<SavedRole> former;        // the first update() resumes it
    std::optional<Verdict> former_verdict;  // used until all trackers have reported
    Verdict own_verdict;                    // from its own trackers alone

    // Kept by the VrrpThread: indexes into its list of trackers, with their weights.
    std::vector<std::pair<std::size_t, std::int32_t>> tracks;
    bool lacked_device = false;     // at the VrrpThread's last check
    bool ran_before = false;        // at the last reload it was running, or its sync group was master
    bool awaits_trackers = false;   // none has failed, but one has no result yet; that is not worth an event
    std::int32_t pending_loss = 0;  // priority that it lacks only because trackers have no result yet
    Verdict next_verdict;           // scratch: the argument for the next track()

    std::uint32_t timer = 0;  // its number in the VrrpThread's TimerQueue

private:
    void perform(Time now);
    void on(Time now, const SendAdvert& effect);
    void on(Time now, const AddAddresses& effect);
    void on(Time now, const RemoveAddresses& effect);
    void on(Time now, const Announce& effect);
    void on(Time now, const Ready& effect);
    void on(Time now, const StateChanged& effect);

    [[nodiscard]] bool resume(Time now, const IpAddress& source);
    void accept(Time now, const Advert& advert, const IpAddress& source);
    [[nodiscard]] Waiting missing(const Link* link, IpAddress& source) const;
    void begin(Time now, const Link& link, const IpAddress& source);
    [[nodiscard]] bool has_all_grants() const { return grant_ends_.first != lvs::Time{}; }
    void follow_devices();
    void wait_for(Time now, Waiting waiting);

    InstanceCore core_;
    Reporter reporter_{core_};
    Placement placement_{core_};
    AddressOwner addresses_{core_, placement_, reporter_};
    AdvertChannel channel_{core_, placement_, reporter_};
    Announcer announcer_{core_, placement_};
    Peers peers_{core_, placement_, reporter_};

    Effects effects_;
    GrantEnds grant_ends_;
    Situation situation_;    // when the owner was last woken for it
    std::uint32_t ups_ = 0;  // how often the interface came up
    Verdict verdict_;        // from its own trackers and the trackers of its group
    Duration latest_advert_{};
    std::uint64_t late_adverts_ = 0;
    bool link_lost_ = false;
    Waiting waiting_ = Waiting::none;
    bool announced_waiting_ = false;
    // The last change of the state:
    std::optional<PeerAdvert> other_;
    Time since_{};
    Reason reason_ = Reason::started;
};

}  // namespace lvs::vrrp::io
