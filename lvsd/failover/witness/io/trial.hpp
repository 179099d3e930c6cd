// SPDX-License-Identifier: GPL-2.0-or-later
//
// Tries the settings of a witness with an lvsd-witness of its own, and so with a new connection and a new login. It
// changes no key. Thread: that of its loop.
#pragma once

#include "lvsd/failover/witness/io/client.hpp"

namespace lvs::witness {

class Trial {
public:
    // The loop calls `on_end` with the reason of the failure, or with an empty text.
    Trial(asio::io_context& loop, std::string program, std::function<void(std::string)> on_end);

    // Abandons a trial that runs, and begins one with these settings, if there are any. It ends after about 2.5 s, or
    // at the first answer of an etcd with one member.
    void begin(const std::optional<model::Witness>& settings);

    void set_hosts(const HostAddresses& hosts) { client_.set_hosts(hosts); }

private:
    void ask();
    void on_answer(const Answer& answer);

    Client client_;
    std::function<void(std::string)> on_end_;
    Timer retry_;
    bool has_several_members_ = false;
    Time last_attempt_{};
    std::uint64_t serial_ = 0;
};

}  // namespace lvs::witness
