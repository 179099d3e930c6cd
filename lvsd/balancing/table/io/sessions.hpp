// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lists the TCP sessions of servers that leave the IPVS table, and resets them (ipvs/resets.hpp). Its raw sockets are
// open only meanwhile. They receive only segments that are for this host and that IPVS has not taken.
//
// Owner: the main loop. Thread: the loop; another thread reads the kernel's list of connections.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "ipvs/resets.hpp"
#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class SessionResetter {
public:
    SessionResetter(asio::io_context& loop, std::function<void(events::Event)> emit, std::function<void(Input)> handle);

    // Lists the sessions of these servers, and answers with SessionsListed, also after an error.
    // `has_source_nat`: nftables does the full NAT.
    void list(ipvs::Departures departures, bool has_source_nat);

    // Begins to reset the listed sessions, and returns at once. Only a host that has the address sends anything, so a
    // backup does not. Errors of sending are ignored.
    void reset();

    // Returns why the last list() was incomplete, or could not open its raw sockets. It is empty if that worked.
    [[nodiscard]] const std::string& failure() const { return failure_; }

    void forget_failure() { failure_.clear(); }

private:
    struct Sockets {
        Sockets(asio::io_context& loop, Family of) : family(of), receiver(loop) {}

        Family family;
        Fd sender;         // sends in the name of a client
        FdWatch receiver;  // also sends the tickles
        std::set<std::uint16_t> ports;
    };

    void open(Family family, const std::set<std::uint16_t>& ports);
    void watch(Sockets& sockets);
    void receive(Sockets& sockets);
    void send(const std::vector<ipvs::Segment>& segments);
    void arm();
    void warn(const std::string& why);

    asio::io_context& loop_;
    std::function<void(events::Event)> emit_;
    std::function<void(Input)> handle_;
    BlockingWorker reader_;
    Timer timer_;
    ipvs::Resets resets_;
    std::string failure_;
    std::map<Family, Sockets> sockets_;
};

}  // namespace lvs::director
