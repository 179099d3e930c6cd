// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the adverts of an Instance on the wire: its socket, the routers that get them and whose
// adverts count, and the heartbeat of our kernel module (io.hpp). Sending and receiving allocate nothing.
#pragma once

#include "vrrp/io/placement.hpp"
#include "vrrp/io/reporter.hpp"

namespace lvs::vrrp::io {

class AdvertChannel {
public:
    AdvertChannel(const InstanceCore& core, const Placement& placement, Reporter& reporter)
        : core_(core), placement_(placement), reporter_(reporter) {
        configure();
    }
    void configure();  // takes peers, password and checksum from the router

    // Joins the socket of `link`, so that `receiver` gets the adverts that arrive. If the socket cannot be opened, it
    // reports Problem::socket and returns false; try again at deadline().
    [[nodiscard]] bool join(Time now, Instance& receiver, const Link& link);

    // Gives up the socket. Does nothing if it has not joined one.
    void leave(Instance& receiver);

    // Returns when to repeat a failed join(). Absent: no retry is planned.
    [[nodiscard]] std::optional<Time> deadline() const { return join_at_; }

    void clear_deadline() { join_at_.reset(); }

    // Sends an advert to the group or the peers, with its unicast copies, and renews the heartbeat; priority 0 ends it.
    // Does nothing without a socket. An error is reported as Problem::send, unless `may_fail`: the interface is lost.
    void send(Time now, std::uint8_t priority, bool may_fail);

    // Uses this kind of checksum for our adverts from now on, unless the configuration names one.
    void adopt_checksum(Checksum checksum);

    // Records whether an accepted advert came by multicast, and wakes the owner if Unicast::multicast() changes. Does
    // nothing with `peers`.
    void note_advert(Time now, const IpHeader& ip_header, const Advert& advert);

    void note_state_change() { unicast_.note_state_change(); }

    // Adds or updates a member. Returns true if it begins to get unicast copies, so it has lacked our adverts. With
    // `peers` it does nothing and returns false.
    [[nodiscard]] bool set_member(const model::AdvertMember& member);

    // Takes the checksum and the unicast members from the former process, unless the configuration sets them.
    void resume(const SavedRole& former);

    [[nodiscard]] const Policy& policy() const { return policy_; }
    [[nodiscard]] const Unicast& unicast() const { return unicast_; }
    [[nodiscard]] Checksum checksum() const { return checksum_; }

    [[nodiscard]] model::HeartbeatKey heartbeat_key() const;

    // Stops the module from repeating this router's advert. Does nothing without the module.
    void end_heartbeat();

    // Returns the time of this router's last advert: the module's last one or `own`, whichever is later.
    [[nodiscard]] Time last_advert(Time now, Time own) const;

private:
    [[nodiscard]] int transmit(const Advert& advert, const IpAddress& destination);  // 0 or an errno
    void send_copies(const Advert& advert);
    void renew_heartbeat(Time now, const Advert& advert);

    const InstanceCore& core_;
    const Placement& placement_;
    Reporter& reporter_;
    Policy policy_;
    Unicast unicast_;                              // empty with `peers`
    Checksum checksum_ = Checksum::pseudo_header;  // keepalived and FRR accept no other by default
    AdvertPort* port_ = nullptr;
    std::optional<Time> join_at_;
    Retry joining_again_;
};

}  // namespace lvs::vrrp::io
