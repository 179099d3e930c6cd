// SPDX-License-Identifier: GPL-2.0-or-later
//
// Answers ListClients with the clients of all connected members. Each of them counts, and sends its heaviest clients.
// Callers that ask while a count runs share its result. Pure. Owner: Commands.
#pragma once

#include <utility>
#include <vector>

#include "lvsd/balancing/clients/blocks.hpp"
#include "lvsd/cluster/replication/poll.hpp"

namespace lvs::director {

class ClientLists {
public:
    ClientLists(const engine::Engine& engine, const Blocks& blocks, cluster::Replica& replica, Output& out)
        : engine_(engine), blocks_(blocks), replica_(replica), out_(out) {}

    // Adds a CountClients effect unless a count runs already, and asks the members. update() replies. With a `count` of 0 it replies
    // at once, with only the blocks. It refuses an unknown service with NoSuchServer.
    void run(Time now, const Call& call, const dbus::ListClients& command);

    // Takes this director's count, and sends it to the members that have asked.
    void on_counted(const ClientsCounted& counted);

    // Takes the question or the answer of a member. It ignores other messages.
    void on_message(const cluster::Envelope& envelope);

    // Replies to the callers whose counts are complete.
    void update(Time now);

    // Returns when a caller stops waiting for a member.
    [[nodiscard]] Deadline deadline() const;

    // Refuses the callers that wait for a count, because lvsd stops.
    void refuse_all();

private:
    struct Listing {
        RequestId id{};
        dbus::ListClients command;
        cluster::Poll<cluster::ClientsListed> poll{};
        std::optional<ClientsCounted> counted{};  // here
    };

    void count();
    [[nodiscard]] std::vector<proxy::ClientCount> clients_of(const std::string& service,
                                                             const ClientsCounted& counted) const;
    [[nodiscard]] ClientsCounted sum_of(const Listing& listing) const;
    [[nodiscard]] dbus::Answer answer(Time now, const Listing& listing) const;

    const engine::Engine& engine_;
    const Blocks& blocks_;
    cluster::Replica& replica_;
    Output& out_;
    bool is_counting_ = false;
    std::map<std::uint64_t, Listing> listings_;  // by question
    std::vector<std::pair<cluster::DirectorId, cluster::AskClients>> askers_;
};

}  // namespace lvs::director
