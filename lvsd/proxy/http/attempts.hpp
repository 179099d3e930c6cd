// SPDX-License-Identifier: GPL-2.0-or-later
//
// The attempts to get one request to a server: the state of the latest one, and the servers that have failed. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::proxy {

// How the connection to a server has failed.
struct Loss {
    enum class Read : std::uint8_t { nothing, not_all, perhaps_all };  // how much of the request the server has read
    Read read = Read::perhaps_all;
    bool was_idle = false;    // the connection was reused, and has received nothing since
    std::string_view reason;  // static text
};

class Attempts {
public:
    enum class State : std::uint8_t {
        unconnected,
        connected,
        server_failed,  // it counts against the server
    };

    // Begins an attempt with this server. Earlier failures stay.
    void begin(const Endpoint& server) {
        server_ = server;
        state_ = State::unconnected;
    }
    void on_connected() { state_ = State::connected; }

    // Sets State::server_failed. Unlike on_lost(), it does not add the server to failed().
    void on_server_failed() { state_ = State::server_failed; }

    // Adds the server to failed(). The loss of an idle connection does that only from the third repeat on. If the
    // server may have read some of the request, final_status() becomes 502.
    void on_lost(const Loss& loss) {
        state_ = loss.was_idle ? State::unconnected : State::server_failed;
        has_lost_idle_ |= loss.was_idle;
        if (loss.read != Loss::Read::nothing) final_status_ = 502;
        if (!loss.was_idle || ++repeats_ >= kMaxRepeats) failed_.push_back(server_);
    }

    // Notes that the server has refused the stream (RFC 9113 8.7). A server that ends each connection after a few
    // streams does that again and again. So it joins failed() only after 100 refusals, or after 3 of a first stream.
    void on_refused(bool was_first_stream) {
        state_ = State::unconnected;
        if (++refusals_ >= kMaxRefusals || (was_first_stream && ++repeats_ >= kMaxRepeats)) failed_.push_back(server_);
    }

    // Lets the failed servers be tried again. They still count in failures().
    void forget_failed() {
        forgotten_ = static_cast<std::uint8_t>(failures());
        failed_.clear();
    }

    // Lets the failed servers be tried again, and sets failures() to 0.
    void begin_round() {
        forgotten_ = 0;
        failed_.clear();
    }

    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] const Endpoint& server() const { return server_; }  // the latest one, as configured

    // Returns the servers that have failed since forget_failed(). The next attempt avoids them.
    [[nodiscard]] const std::vector<Endpoint>& failed() const { return failed_; }

    // Returns the size of failed(), plus the failures that forget_failed() has removed from it.
    [[nodiscard]] std::size_t failures() const { return forgotten_ + failed_.size(); }

    // Returns true if no server has read any part of the request.
    [[nodiscard]] bool was_unread() const { return final_status_ == 503; }

    // Returns true if an attempt has met a reused connection that ended before it received anything.
    [[nodiscard]] bool has_lost_idle() const { return has_lost_idle_; }

    // Returns the status for the client if no server is left: 503, or 502 if a server may have read the request.
    [[nodiscard]] int final_status() const { return final_status_; }

    // Returns true if servers have failed, none has read the request, and the latest attempt is not connected.
    [[nodiscard]] bool has_reached_nobody() const {
        return !failed_.empty() && state_ != State::connected && final_status_ == 503;
    }

private:
    static constexpr std::uint8_t kMaxRepeats = 3;  // for a request whose server has not failed
    static constexpr std::uint8_t kMaxRefusals = 100;

    Endpoint server_;
    std::vector<Endpoint> failed_;
    int final_status_ = 503;
    std::uint8_t repeats_ = 0, refusals_ = 0, forgotten_ = 0;
    State state_ = State::unconnected;
    bool has_lost_idle_ = false;
};

}  // namespace lvs::proxy
