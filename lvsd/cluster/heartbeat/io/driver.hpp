// SPDX-License-Identifier: GPL-2.0-or-later
//
// Sends and receives the datagrams of a Channel, and runs its timer. Thread: the loop's.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/io/timer.hpp"
#include "lvsd/cluster/heartbeat/heartbeat.hpp"

namespace lvs::heartbeat {

class Socket;

class Driver {
public:
    using Notify = std::function<void(const Notice&)>;
    // `on_peers`: Channel::peers() may have changed.
    Driver(asio::io_context& loop, Notify notify, std::function<void()> on_peers = {},
           std::function<void(const Ballot&)> on_ballot = {});
    ~Driver();

    // Starts the channel, or applies new settings to a running one. The known members are kept.
    // The sockets open on first use, and failure() reports an error.
    void configure(Settings settings, std::uint16_t port);

    void set_digest(std::shared_ptr<const ConfigDigest> digest) { channel_.set_digest(std::move(digest)); }

    // These three call the Channel's function of that name, and send its datagrams. While the channel is stopped, they
    // silently drop their arguments.
    void set_report(Report report, std::vector<IpAddress> advert_senders);
    void send_ballot(const Ballot& ballot);
    void set_routers(std::vector<OwnRouter> routers);

    // The channel takes the choices and the election states also while it is stopped, and sends them once it runs.
    void set_choices(std::vector<Choice> choices);
    void set_election_states(std::vector<ElectionState> states);

    // Sends a bye, and closes the sockets. configure() starts the channel again. `is_final`: this is no restart.
    void stop(bool is_final = false);

    // Returns true between configure() and stop(), even if no socket could be opened.
    [[nodiscard]] bool is_running() const { return is_running_; }

    [[nodiscard]] const Channel& channel() const { return channel_; }
    [[nodiscard]] const std::string& failure() const { return failure_; }  // why a port cannot be opened, or empty

private:
    struct Port;

    [[nodiscard]] Port* port_for(Family family);
    void watch(const std::shared_ptr<Port>& port);
    void read(Port& port, std::size_t max);
    void carry_out(const Effects& effects);
    void arm();
    void on_timer();

    asio::io_context& loop_;
    Notify notify_;
    std::function<void()> on_peers_;
    std::function<void(const Ballot&)> on_ballot_;
    Channel channel_;
    Settings settings_;
    std::uint16_t number_ = 0;
    std::vector<std::shared_ptr<Port>> ports_;
    Timer timer_;
    std::string failure_;
    bool is_running_ = false;
};

}  // namespace lvs::heartbeat
