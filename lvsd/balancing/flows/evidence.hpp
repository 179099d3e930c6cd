// SPDX-License-Identifier: GPL-2.0-or-later
//
// The evidence that the clients of a server, or of a whole service, are not served. In a flood real clients still get
// through, and in an outage none does. So one packet that passes outweighs all stalled ones up to its size. Pure.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "lvsd/balancing/flows/flow.hpp"
#include "lvsd/config/model/stall.hpp"

namespace lvs::flows {

// The clients that have stalled in one direction since the last one got through. It keeps at most 16, each address once.
class StalledClients {
public:
    void add(Time now, const IpAddress& client, Size size);

    // Forgets the clients whose packet was not larger.
    void on_passed(Size size);

    // Forgets the clients that have not stalled for a minute.
    void expire(Time now);

    [[nodiscard]] std::size_t size() const { return clients_.size(); }

    // Returns the size of the smallest packet that has stalled. There must be a client.
    [[nodiscard]] Size smallest() const;

    // Returns whether clients have stalled for longer than the usual checks need to take a dead server out.
    [[nodiscard]] bool has_lasted() const;

private:
    struct Client {
        Time since{}, last{};
        Size size = kOpening;
    };
    std::map<IpAddress, Client> clients_;
};

// The networks whose clients a service has served. A firewall may keep all others out on purpose.
class ServedNetworks {
public:
    void add(const IpAddress& client);

    [[nodiscard]] bool empty() const { return networks_.empty(); }

    // Returns true if the service has served a neighbor of the client, or is evidently public.
    [[nodiscard]] bool includes(const IpAddress& client) const;

private:
    std::set<IpAddress> networks_;
};

// Learns whether a service answers every client. Syslog never does, and the keepalives of SIP need no answer.
class AnswerRecord {
public:
    // Notes an answer in the sample of time `now`. `is_selective`: its server has left other clients without one.
    void add(Time now, bool is_selective);

    [[nodiscard]] std::uint64_t samples() const { return samples_; }  // with an answer

    // Sets the result of is_rarely_selective() for the time before the first answer.
    void assume(bool is_rarely_selective) { assumption_ = is_rarely_selective; }

    // Returns whether it has answered, and was selective in less than one of `samples` samples.
    [[nodiscard]] bool is_rarely_selective(std::uint64_t samples) const {
        return samples_ == 0 ? assumption_ : samples_ > samples * selective_samples_;
    }

private:
    bool assumption_ = false;
    std::uint64_t samples_ = 0, selective_samples_ = 0;
    Time last_ = Time::min(), last_selective_ = Time::min();
};

// All that the samples show about one service at one target. A `server` is the one to which IPVS has given a flow. It is
// absent if IPVS does not know the flow.
class Evidence {
public:
    explicit Evidence(const Target& target) : target_(target) {}

    [[nodiscard]] const Target& target() const { return target_; }

    // Returns whether the service answers every client, so that its silence is a fault.
    [[nodiscard]] bool owes_answers() const;

    // Returns whether enough samples have had an answer, so that owes_answers() can be stored and reported.
    [[nodiscard]] bool has_many_answers() const { return answers_.samples() >= 3; }

    // Sets the result of owes_answers() until a sample has an answer. A former lvsd or another director has learnt it.
    void expect_answers(bool owes_answers) { answers_.assume(owes_answers); }

    // Notes the part of a flow that has failed, if there is one.
    void add_failure(Time now, const Flow& flow, const std::optional<Endpoint>& server);

    // Notes the part of a flow that has passed. Call it after add_failure() for all flows of the sample, the youngest first.
    void add_success(Time now, const Flow& flow, const std::optional<Endpoint>& server);

    // Ends the sample of time `now`. Forgets the failures that are a minute old, and those of servers that get no new clients.
    void expire(Time now, const std::function<bool(const Endpoint&)>& is_in_use);

    void forget_failures();

    // Returns the servers on which three flows in a row have not opened, and counts their flows anew.
    [[nodiscard]] std::vector<Endpoint> take_suspects();

    // Returns the stall of the service or of one of its servers: three clients have stalled for eight seconds.
    [[nodiscard]] std::optional<model::Stall> stall() const;

    // Returns whether a stall may be beginning.
    [[nodiscard]] bool may_stall() const;

    // Returns whether a success would outweigh a failure of a server, so that the server of each flow is needed.
    [[nodiscard]] bool has_failing_servers() const { return !servers_.empty(); }

private:
    struct Failures {  // the service has them, and each server
        StalledClients requests{}, responses{};
        StalledClients silent{};          // with any Silence
        StalledClients unanswered{};      // a part of them
        Time silent_since = Time::max();  // the first silent flow has begun then
        std::vector<Time> unopened{};     // the latest flows without a handshake; only for a server

        void add_stalls(Time now, const Flow& flow);
        void on_passed(const Flow& flow);
        void expire(Time now);
    };

    [[nodiscard]] bool may_be_closed() const;
    [[nodiscard]] std::size_t count_clients(const Failures& failures) const;
    [[nodiscard]] std::optional<model::Stall> stall_in(const Failures& failures, std::optional<Endpoint> server) const;
    [[nodiscard]] std::optional<model::Stall> first_hint() const;

    Target target_;
    ServedNetworks served_;
    AnswerRecord answers_;
    Failures all_;
    std::optional<Endpoint> last_server_;  // the latest stalled flow went there
    Time last_stalled_ = Time::min(), last_sample_{};
    std::map<Endpoint, Failures> servers_;
};

}  // namespace lvs::flows
