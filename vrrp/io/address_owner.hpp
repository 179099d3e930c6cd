// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: makes the kernel have the addresses, routes and rules of an Instance while it is master, by
// jobs for the address thread. It retries failed jobs, and adds again what another program removes. On a backup it
// removes the virtual addresses that another program added. Only make_set() and replace() build new messages.
#pragma once

#include "vrrp/io/placement.hpp"
#include "vrrp/io/reporter.hpp"

namespace lvs::vrrp::io {

class AddressOwner {
public:
    AddressOwner(const InstanceCore& core, const Placement& placement, Reporter& reporter)
        : core_(core), placement_(placement), reporter_(reporter) {}

    // Builds the messages when the router starts on `link`, and has the device for a virtual MAC created.
    void make_set(const Link& link);

    // Has the device for the virtual MAC destroyed, if there is one, and forgets the set.
    void drop_device();

    // Posts the job that adds the addresses, routes and rules. on_result() gets any error. It needs make_set() first.
    void add();

    // Cancels an unfinished addition, and posts the job that removes what lvsd has added. It needs make_set() first.
    void remove();

    // Gives a master's addresses a new lifetime. With a witness it is that of the grant, and one without is removed.
    void renew();

    // Rebuilds the set after a change of the Placement; a master has the kernel follow. Returns true if the router is
    // master, and so must announce its addresses. Does nothing without a set.
    [[nodiscard]] bool replace();

    // Takes the result of a job, reports its failures, and plans a retry after 1 to 30 s.
    void on_result(Time now, const AddressResult& result);

    // Returns when advance() must retry a failed or postponed job. Absent: there is none.
    [[nodiscard]] std::optional<Time> deadline() const { return restore_at_; }

    // Retries at deadline(): a master adds its entries again; any other router repeats a failed removal, or probes
    // whether the kernel still refuses.
    void advance(Time now);

    // Adds a master's missing addresses, routes and rules again. It postpones that during an addition, and beyond ten
    // times a second. Does nothing unless the router is master.
    void restore(Time now);

    // Adds an IPv4 master's addresses anew if an address of the host has become their secondary, so that it is the
    // primary one again.
    void restore_primary();

    // Calls restore() if the address is one of this master's.
    void on_address_removed(Time now, const PlacedAddress& address);

    // Reports Problem::duplicate if the address is one of this master's.
    void on_duplicate(Time now, const PlacedAddress& address);

    // Calls restore() if `device` is the index of our device, which sets it up again.
    void on_device_down(Time now, int device);

    // Has virtual addresses removed that another program has added, or only reports them where that is unsafe. It acts
    // on a backup that follows a master, and on any router that needs grants: once a minute, or after expect_strays().
    void remove_strays(Time now);

    void expect_strays() { strays_at_ = {}; }

    // Returns whether an addition has been posted, and has neither ended nor been cancelled.
    [[nodiscard]] bool is_adding() const { return adding_; }

    // Returns whether `index` is that of this router's device for the virtual MAC.
    [[nodiscard]] bool has_device(int index) const { return set_ && set_->device() && index == device_; }

    // Returns how many addresses lvsd has added and not removed, as of the last result.
    [[nodiscard]] std::uint32_t held() const { return held_; }

    // Returns whether the kernel refuses none, some or all of the addresses. A missing interface is no refusal.
    [[nodiscard]] Refused refused() const { return refused_; }

    // Returns refused(), but `some` instead of `none` while a tracked interface is missing or down.
    [[nodiscard]] Refused unavailable() const;

    // Returns a hash of the routes and rules in the set. 0: it has none, or there is no set.
    [[nodiscard]] std::uint64_t routes_id() const { return set_ ? set_->routes_id() : 0; }

private:
    void post(AddressJob::Kind kind, std::shared_ptr<AddressSet> old_set = nullptr);
    void on_added(Time now, const AddressResult& result);
    void update_refused(Time now, const AddressResult& result);
    [[nodiscard]] std::optional<PlacedAddress> find_displaced(const std::string& interface) const;
    [[nodiscard]] bool has(const PlacedAddress& address) const;
    void remove_stray(Time now, const Link& link, const LinkAddress& stray);

    const InstanceCore& core_;
    const Placement& placement_;
    Reporter& reporter_;
    std::shared_ptr<AddressSet> set_;
    int device_ = 0;  // the interface index of the set's device, once it is known
    std::uint32_t held_ = 0;
    bool adding_ = false;
    bool missed_ = false;  // an entry was removed during an addition, so add all again
    Time strays_at_{};     // when a backup next checks whether it has a virtual address
    std::optional<Time> restore_at_;
    Retry restoring_again_;  // back-off for failed additions
    Refused refused_ = Refused::none;
    std::optional<PlacedAddress> displaced_;  // as restore_primary() has last found it
    Pacer restoring_{10, 10};
};

}  // namespace lvs::vrrp::io
