// SPDX-License-Identifier: GPL-2.0-or-later
//
// Removes the virtual addresses of a new master from its own neighbour cache.
//
// Linux keeps such an entry from the time as a backup. During the next move, when nobody has the address, two directors
// would forward a client's SYN to each other until its TTL ends, and the ICMP error would fail the connection. Without
// the entry, the SYN waits for the announcement of the next master.
//
// Owner: RouterDriver. Thread: the loop; another thread talks to the kernel.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/config/model/router.hpp"
#include "vrrp/event.hpp"

namespace lvs::director {

class StaleNeighbors {
public:
    explicit StaleNeighbors(asio::io_context& loop) : worker_(loop) {}

    // Records the addresses of each router, including the excluded ones, but no link-local ones.
    void configure(const std::vector<model::VirtualRouter>& routers);

    // Begins the removal in the background if the event says that a router has become master. A failure is ignored.
    void on_event(const vrrp::Event& event);

private:
    void remove_pending();

    std::map<std::string, std::vector<IpAddress>> by_router_;
    std::set<IpAddress> pending_;
    bool is_removing_ = false;
    BlockingWorker worker_;
};

}  // namespace lvs::director
