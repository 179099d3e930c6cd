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
    [[nodiscard]] std::optional<Time> deadline() const;
    [[nodiscard]] const Placement& placement() const { return placement_; }
    [[nodiscard]] AddressOwner& addresses() { return addresses_; }
    [[nodiscard]] const AddressOwner& addresses() const { return addresses_; }

    // Starts or stops the machine, as the state of its interface demands. `link` is null if there is no such interface.
    void update(Time now, const Link* link);

    void receive(Time now, const Advert& advert, const IpHeader& ip_header);
    void set_member(Time now, const model::AdvertMember& member);
    void announce_again(Time now) { core_.machine.announce_again(now); }
    void follow_ports(Time now, const LinkTable& links);
    void advance(Time now);
    void stop(Time now, Reason reason);
    void retire(Time now);  // stops for good
    void track(Time now, const Verdict& verdict, const Link* link);
    void prepare(Time now, const Verdict& verdict, Overrides inherited);  // before the first update()

    // Gives the input to the machine, and carries out the effects.
    void steer(Time now, const Input& input);

    [[nodiscard]] Overrides overrides() const { return core_.machine.overrides(); }
    [[nodiscard]] bool running() const { return core_.machine.running(); }
    [[nodiscard]] State state() const { return core_.machine.state(); }

    // Takes over a new configuration; false: this change needs a new instance.
    [[nodiscard]] bool reconfigure(Time now, const Router& router);

    void on_device_removed(Time now, int device, const Link* link);

    // Counts and reports a discarded advert. `advert` is null if it could not be read.
    void refuse(Time now, Discard discard, const IpAddress& source, const Advert* advert = nullptr);

    [[nodiscard]] const Policy& policy() const { return channel_.policy(); }
    [[nodiscard]] Member member() const { return core_.machine.member(); }
    void obey(Time now, const model::Grants* grants);  // null: none are needed
    [[nodiscard]] GrantRequester requester() const;

    // Sends up to `budget` announcements; true while there are more.
    bool announce(Pacer& pacer, Time now, std::uint32_t budget) {
        return announcing() && announcer_.announce(pacer, now, budget);
    }

    [[nodiscard]] int index() const { return core_.index; }
    [[nodiscard]] bool announcing() const {
        return has_all_grants() && !addresses_.is_adding() && announcer_.has_more();
    }
    [[nodiscard]] bool is_repeating() const { return announcer_.is_repeat(); }
    [[nodiscard]] Time announces_after() const { return announcer_.paused_until(); }
    [[nodiscard]] RouterStatus status() const;

    // Stalls and restarts.
    void after_stall(Time now);
    void detach(Time now);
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
