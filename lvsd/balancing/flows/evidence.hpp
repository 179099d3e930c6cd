// SPDX-License-Identifier: GPL-2.0-or-later
//
// The evidence that the clients of a server, or of a whole service, are not served. In a flood real clients still get
// through, and in an outage none does. So one packet that passes outweighs all stalled ones up to its size. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "lvsd/balancing/flows/flow.hpp"

namespace lvs::flows {

// The clients that have failed since the last one got through. It keeps at most 16, each address once.
class Failures {
public:
    void add(Time now, const IpAddress& client, Size size);

    // Forgets the clients whose packet was not larger.
    void on_passed(Size size);

    // Forgets the clients that have not failed for a minute.
    void expire(Time now);

    [[nodiscard]] std::size_t clients() const { return clients_.size(); }

    // Returns the size of the smallest packet that has failed. There must be a client.
    [[nodiscard]] Size smallest() const;

    // Returns whether clients have failed for longer than the usual checks need to take a dead server out.
    [[nodiscard]] bool has_lasted() const;

private:
    struct Failure {
        Time since{}, last{};
        Size size = kOpening;
    };
    std::map<IpAddress, Failure> clients_;
};

// The networks whose clients a service has served. A firewall may keep all others out on purpose.
class Audience {
public:
    void add(const IpAddress& client);

    [[nodiscard]] bool is_unknown() const { return networks_.empty(); }

    // Returns true if the service has served a neighbor of the client, or is evidently public.
    [[nodiscard]] bool includes(const IpAddress& client) const;

private:
    std::set<IpAddress> networks_;
};

// Learns whether a service over UDP answers every client. Many protocols have datagrams that need no answer, such as the
// keepalives of SIP.
class AnswerRecord {
public:
    // Notes an answer in the sample of time `now`. `is_selective`: its server has left several other clients without one.
    void add(Time now, bool is_selective);

    [[nodiscard]] bool usually_answers() const { return samples_ > 2 * selective_samples_; }

private:
    std::uint64_t samples_ = 0, selective_samples_ = 0;
    Time last_ = Time::min(), last_selective_ = Time::min();
};

}  // namespace lvs::flows
