// SPDX-License-Identifier: GPL-2.0-or-later
//
// All members of one etcd cluster. A job goes to the member that answered last. If that fails, or is silent for 250 ms,
// the next member gets the job as well, and the first answer counts. So a frozen member delays one job, and a slow one
// still has the whole time.
//
// Owner: main() of lvsd-witness, which never destroys it. Thread: the main one; each member has one more.
#pragma once

#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "lvsd/failover/witness/io/member.hpp"

namespace lvs::witness {

class Etcd {
public:
    // Starts the threads, so call it before the sandbox closes. They send nothing before the first run().
    explicit Etcd(model::Witness settings);

    // Replaces the addresses of all members whose URL has this host name. Ignores another name.
    void set_addresses(const wire::Host& host);

    // Returns the view of the first member that carries out the job, within `timeout`. If none does, the reason names
    // each URL. It also fails if the members belong to different clusters.
    [[nodiscard]] OrReason<View> run(const Job& job, Duration timeout);

private:
    struct Lane {  // a member, and what its thread shares with the main thread
        Lane(const model::Witness& settings, const std::string& text);
        std::string url, host;
        Member member;
        Addresses addresses;
        bool is_asked = false;      // it has the current job, and no result yet
        std::uint64_t cluster = 0;  // from its last result; 0: that was a failure
        std::string failure;        // why the current job has failed
    };
    struct Round {
        std::uint64_t number = 0;
        Job job{};
        Time deadline{};
        std::optional<View> view{};
    };
    [[noreturn]] void work(std::size_t index);
    void ask_in_turn(std::unique_lock<std::mutex>& lock);
    [[nodiscard]] std::string failures() const;

    const model::Witness settings_;
    std::mutex mutex_;  // for all below, except Lane::member
    std::condition_variable changed_;
    std::deque<Lane> lanes_;
    std::size_t started_ = 0;    // threads
    std::size_t preferred_ = 0;  // the lane that answered last
    Round round_{};
};

}  // namespace lvs::witness
