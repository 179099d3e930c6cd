// SPDX-License-Identifier: GPL-2.0-or-later
//
// Talks to the heartbeat of our kernel module (ipvs/kmod/vrrp_tx.c). Part of lvs_ipvs_io.
//
// The kernel answers a request before send() returns, so no call waits. The owner's thread calls detect(), and the VRRP
// thread calls the rest.
#pragma once

#include <atomic>
#include <vector>

#include "lvsd/base/io/netlink.hpp"
#include "lvsd/config/model/heartbeat.hpp"

namespace lvs::ipvs {

class Heartbeat final : public model::Heartbeat {
public:
    // Finds out whether our module is loaded, without loading it. A `lease` of 0 turns the heartbeat off.
    void detect(Duration lease);

    // Gives the module the advert to repeat, for the lease of detect() but not longer than `at_most`. Returns 0 or an
    // errno. Without our module it does nothing and returns 0.
    [[nodiscard]] int renew(const model::HeartbeatKey& key, std::span<const std::uint8_t> packets,
                            std::span<const std::uint8_t> mac, Duration interval, Duration at_most) override;

    // Makes the module stop repeating the adverts of this router. It ignores errors.
    void end(const model::HeartbeatKey& key) override;

    // Returns the time since the router's last advert. Absent: our module is missing, does not know the router, or
    // fails.
    [[nodiscard]] std::optional<Duration> silence(const model::HeartbeatKey& key) override;

    // Returns true if detect() has found our module, and no later request has missed it. The lease does not matter.
    [[nodiscard]] bool is_on() const override { return family_ != 0; }

private:
    struct Answer {
        int error = 0;
        std::optional<Duration> age = std::nullopt;
    };
    template <class Write>
    Answer ask(std::uint8_t command, const model::HeartbeatKey& key, Write write_more);

    std::atomic<std::uint16_t> family_ = 0;  // the number of LVSD_IPVS; the members below are ready once it is set
    std::atomic<std::uint32_t> lease_ms_ = 0;
    netlink::Socket socket_;
    std::vector<std::uint8_t> request_;
};

}  // namespace lvs::ipvs
