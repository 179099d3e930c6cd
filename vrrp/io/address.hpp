// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: adds the virtual addresses, routes and rules of a master to the kernel, and removes them.
//
// An AddressSet holds the prepared netlink messages of one router and family. The AddressWriter sends them in order, on
// a thread of its own, because the sender may have to wait for the kernel's routing lock. It matches each message with
// its acknowledgement. It never removes an address or a route that it or a former lvsd did not add.
//
// Leftovers are the addresses and devices that a former lvsd has left. Until the sweep, a set that finds its address
// among them adopts it. The sweep removes the rest.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <set>
#include <thread>
#include <vector>

#include "lvsd/base/io/netlink.hpp"
#include "vrrp/io/device.hpp"
#include "vrrp/io/io.hpp"
#include "vrrp/io/link.hpp"
#include "vrrp/io/queues.hpp"
#include "vrrp/io/route.hpp"

namespace lvs::vrrp::io {

// The addresses, routes and rules that a master adds to the kernel.
struct Plan {
    std::vector<model::VirtualAddress> addresses;
    std::vector<int> places;            // for each address the index of the interface that it names, or 0
    std::vector<RouteMessages> routes;  // routes and rules; added in this order, removed in reverse
    std::vector<IpAddress> needed{};    // for each address the one whose grant it needs: granted_as()
    std::vector<bool> has_subnet{};     // for each address whether the host has an own IPv6 address in its subnet
};

class AddressSet {
public:
    // An address that names no interface goes to `device`. Without a device it goes to the interface `index`.
    AddressSet(int index, Plan plan, std::shared_ptr<Device> device = nullptr);

    // Returns the interface of the addresses that name none. The address thread changes it to the device's, once that
    // exists.
    [[nodiscard]] int index() const { return index_; }

    // Returns the device for the virtual MAC, or null if the router has none.
    [[nodiscard]] const std::shared_ptr<Device>& device() const { return device_; }

    [[nodiscard]] std::uint64_t routes_id() const { return routes_id_; }  // a hash of routes and rules; 0: it has none

    // Returns whether the host had an own IPv6 address in the subnet of address `i` when the set was made.
    [[nodiscard]] bool has_subnet_of(std::size_t i) const { return plan_.has_subnet[i]; }

    // False when the router has left the master state: an unfinished addition then stops after its current chunk.
    std::atomic<bool> wanted{false};

private:
    friend class AddressWriter;
    void move_to(int index);  // address thread
    [[nodiscard]] PlacedAddress placed(std::size_t i) const;
    // `lifetime`: in seconds; absent: for ever. `flags`: NLM_F_EXCL or NLM_F_REPLACE.
    [[nodiscard]] netlink::Bytes message(std::size_t i, std::optional<std::uint32_t> lifetime, int flags,
                                         Mark mark) const;
    int index_;
    std::shared_ptr<Device> device_;  // shared with the instance, and with the set that replaces this one on a reload
    Plan plan_;
    std::vector<netlink::Bytes> add_;  // one netlink message each
    std::vector<bool> ours_;           // whether we added it; address thread only
    std::vector<bool> our_routes_;
    std::uint64_t routes_id_ = 0;
};

struct AddressJob {
    enum class Kind : std::uint8_t {
        none,
        prepare,
        probe,  // repeats a failed step of an addition, and undoes it at once; `set` may be null
        add,
        add_behind,  // like add, but first removes the addresses in the subnet of `foreign`
        remove,
        replace,
        destroy,
        remove_stray,
        set_grants,
        set_expiry,
        renew,  // gives the addresses a new lifetime, and removes those that lack their grant
        confirm_grants,
        sweep,
        sweep_with_routes,
        quit
    };
    Kind kind = Kind::none;
    std::uint32_t router = 0;  // copied to the result
    Family family = Family::ipv4;
    std::shared_ptr<AddressSet> set = nullptr;              // shared: a removal can outlive its router
    std::shared_ptr<AddressSet> old_set = nullptr;          // replace: addresses in both sets stay
    PlacedAddress foreign{};                                // remove_stray, add_behind: an address that is not ours
    std::optional<IpAddress> probed = std::nullopt;         // probe: the address to try
    bool probes_device = false;                             // probe: try to set the device up
    std::shared_ptr<const model::Grants> grants = nullptr;  // set_grants; null: none are needed
    bool expires = false;                                   // set_expiry: addresses_expire()
};

struct AddressResult {
    AddressJob::Kind kind = AddressJob::Kind::none;
    std::uint32_t router = 0;
    Family family = Family::ipv4;
    int device = 0;  // the interface index of the set's device, if it has one
    int device_error = 0;
    std::uint32_t held = 0;  // addresses of the set that we added and did not remove
    bool complete = false;   // additions: false if `wanted` stopped it
    int error = 0;           // the errno for the first address that failed
    std::optional<IpAddress> failed = std::nullopt;
    int route_error = 0;
    std::optional<IpAddress> failed_route = std::nullopt;
    std::optional<IpAddress> restored = std::nullopt;  // the first entry that was missing and added again
    bool has_any = false;                              // additions: the kernel has at least one address of the set
    std::uint64_t withdrawals = 0;                     // the last Grants::withdrawals that the kernel has followed
    Failure removal{Problem::address_remove}, route_removal{Problem::route_remove};
};

class AddressWriter {
public:
    AddressWriter() = default;
    ~AddressWriter() { stop(); }
    AddressWriter(const AddressWriter&) = delete;
    AddressWriter& operator=(const AddressWriter&) = delete;

    // Opens the netlink sockets, and fails if it cannot.
    [[nodiscard]] Result<void> open();

    // Starts the address thread, with SCHED_FIFO if the priority is above 0 and that is allowed. It returns no error.
    [[nodiscard]] Result<void> start(int realtime_priority);

    // Waits for all jobs, and joins the thread. Does nothing if it does not run.
    void stop();

    // Sets the leftovers, with the interface index of each address. Call it before start().
    void find(std::set<std::pair<int, Prefix>> addresses, std::vector<MarkedDevice> devices);

    // Removes the leftovers that no set has adopted, and ignores errors. Call it once, after find() and before start();
    // afterwards it is a job.
    void sweep();

    // Our netlink port id. The kernel's notifications name the port that made a change. Valid after open().
    [[nodiscard]] std::uint32_t port() const { return netlink_.port(); }

    // Queues a job from the VRRP thread. It never waits and never fails; next() later has the result, with any errors.
    void post(AddressJob job);

    // Returns a descriptor that a new result makes readable, until clear_wakeup().
    [[nodiscard]] int result_fd() const { return results_ready_.fd(); }

    // Moves the oldest result to `result`. Returns false if none is waiting. For the VRRP thread.
    [[nodiscard]] bool next(AddressResult& result);

    void clear_wakeup() const { results_ready_.clear(); }

private:
    void flush_waiting();
    void run();
    [[nodiscard]] AddressResult carry_out(const AddressJob& job);
    [[nodiscard]] bool ready(AddressSet& set, bool up, AddressResult& result);
    void add(AddressSet& set, AddressSet* old_set, AddressResult& result);  // `old_set`: null if none is replaced

    // Both add the addresses from `from` to before `to`. They return 0 or an errno for each; ENOKEY: it has no grant.
    [[nodiscard]] std::vector<int> add_to_kernel(AddressSet& set, std::size_t from, std::size_t to);
    [[nodiscard]] std::vector<int> add_with_mark(AddressSet& set, std::size_t from, std::size_t to);

    [[nodiscard]] std::optional<Mark> read_mark(const PlacedAddress& address);  // absent: the address was not found
    [[nodiscard]] bool has_same_grant(const IpAddress& address) const;
    [[nodiscard]] std::optional<std::uint32_t> lifetime_of(const AddressSet& set, std::size_t i) const;
    void renew(AddressSet& set);
    void probe(const AddressJob& job, AddressResult& result);
    // With `subnet`, only the addresses that share a subnet and an interface with it.
    void remove_addresses(AddressSet& set, AddressResult& result, const PlacedAddress* subnet = nullptr);
    // Every removal of an address goes through here. Returns an errno for each, or 0 if it is gone.
    std::vector<int> remove_from_kernel(const std::vector<PlacedAddress>& addresses);
    void add_routes(AddressSet& set, AddressResult& result);
    void remove_routes(AddressSet& set, AddressResult& result);
    static void inherit(AddressSet& set, AddressSet& old_set);

    netlink::Socket netlink_;
    MacvlanManager devices_;
    std::optional<std::set<std::pair<int, Prefix>>> leftovers_;  // absent: the sweep is over
    std::shared_ptr<const model::Grants> grants_, former_grants_;
    bool expires_ = false;
    std::uint64_t withdrawals_ = 0;
    Mark mark_ = Mark::none;  // the one that this kernel stores; none: not known yet
    Wakeup jobs_ready_, results_ready_;
    Ring<AddressJob, 4096> jobs_;
    Ring<AddressResult, 4096> results_;
    std::deque<AddressJob> waiting_;  // jobs that did not fit into jobs_; VRRP thread
    std::atomic<bool> stopping_ = false;
    std::thread thread_;
};

}  // namespace lvs::vrrp::io
