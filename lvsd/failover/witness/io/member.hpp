// SPDX-License-Identifier: GPL-2.0-or-later
//
// The session with one member of etcd: its connection and its login. Both last until something fails.
//
// Owner: Etcd. Thread: one of its own, because every call blocks.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "lvsd/failover/witness/io/connection.hpp"
#include "lvsd/failover/witness/io/wire.hpp"

namespace lvs::witness {

struct Probe {};  // only reads, so that the connection and the login are ready when they are needed
using Job = std::variant<Probe, Request, wire::Leave>;

class Member {
public:
    Member(const model::Witness& settings, const model::EtcdUrl& url)
        : settings_(settings), connection_(settings, url) {}

    // Logs in if necessary, carries out the job, and returns etcd's reply or the reason of the failure. It blocks; only
    // a login outlasts the deadline. `addresses` are those of the URL's host; after a failure the next one is tried.
    // Without any it fails at once.
    [[nodiscard]] OrReason<Reply> run(const Job& job, const Addresses& addresses, Time deadline);

private:
    [[nodiscard]] OrReason<void> log_in();
    [[nodiscard]] OrReason<Reply> ask(const Call& call);
    [[nodiscard]] OrReason<Connection::Response> post(const Call& call);
    [[nodiscard]] std::string find_obstacle();
    [[nodiscard]] OrReason<Reply> exchange(const Request& request);
    [[nodiscard]] OrReason<Reply> carry_out(const Job& job);

    const model::Witness& settings_;
    Connection connection_;
    IpAddress address_{};
    Time deadline_{};
    std::size_t failures_ = 0;
    std::optional<std::string> token_;  // empty: etcd wants none
    std::string last_failure_;          // it stands until `next_login_`
    Time next_login_{}, next_status_{};
    std::string obstacle_;  // it stands until `next_status_`
};

}  // namespace lvs::witness
