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

    void make_set(const Link& link);  // when the router starts
    void drop_device();
    void add();
    void remove();
    void renew();  // after new grants

    // Follows a change of the Placement. True: the router is master, and must announce its addresses.
    [[nodiscard]] bool replace();

    void on_result(Time now, const AddressResult& result);
    [[nodiscard]] std::optional<Time> deadline() const { return restore_at_; }
    void advance(Time now);

    // Changes by other programs.
    void restore(Time now);  // adds missing addresses, routes and rules again; rate-limited
    void restore_primary();
    void on_address_removed(Time now, const PlacedAddress& address);
    void on_duplicate(Time now, const PlacedAddress& address);
    void on_device_down(Time now, int device);
    void remove_strays(Time now);  // once a minute, or after expect_strays()
    void expect_strays() { strays_at_ = {}; }

    [[nodiscard]] bool is_adding() const { return adding_; }
    [[nodiscard]] bool has_device(int index) const { return set_ && set_->device() && index == device_; }
    [[nodiscard]] std::uint32_t held() const { return held_; }  // how many addresses
    [[nodiscard]] Refused refused() const { return refused_; }

    // The addresses that it cannot hold: the kernel refuses them, or their interface is missing.
    [[nodiscard]] Refused unavailable() const;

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
