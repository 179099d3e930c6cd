// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of the witness: it runs lvsd-witness while the configuration has etcd. Thread: the loop.
#pragma once

#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/failover/witness/io/client.hpp"

namespace lvs::director {

class WitnessDriver final : public DriverOf<WitnessEffect> {
public:
    // `program` is the path of lvsd-witness.
    WitnessDriver(asio::io_context& loop, const std::string& program, const LoopCallbacks& callbacks)
        : client_(loop, program, callbacks.handle) {}

    void reconcile(const Desired& desired) override {
        if (applied_.is_due(desired.config_generation)) client_.configure(desired.written->cluster.witness);
        client_.set_hosts(desired.witness_hosts.value);
    }

    // Sends the request. `callbacks.handle` later gets a witness::Answer, which also carries any failure.
    void perform(WitnessEffect effect, const Desired&) override {
        client_.send(std::get<witness::Request>(std::move(effect)));
    }

    // Ends lvsd-witness. A final stop first revokes the lease, and blocks for at most 0.5 s.
    void stop(const Desired& desired) override { client_.stop(desired.ending.is_final()); }

private:
    witness::Client client_;
    Applied applied_;
};

}  // namespace lvs::director
