// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's commands to the cluster as a whole, and all replies that wait for other members
// (lvsd/api/dbus/api.md). Each request gets exactly one Reply, at once or from update(). Pure. Owner: the director.
#pragma once

#include "lvsd/cluster/cluster_agent.hpp"
#include "lvsd/cluster/replication/poll.hpp"

namespace lvs::director {

class ClusterRequests {
public:
    ClusterRequests(ClusterAgent& agent, const Files& files) : agent_(agent), files_(files) {}

    // Makes a token, and a key if there is none. It replies with the token once the key is written. It refuses if
    // `channel` is false, if it has no address at which the link listens, or if the key cannot be written. `addresses`:
    // those of this machine.
    void run(Time now, RequestId id, const dbus::ClusterInit& command, const model::Config& config,
             const cluster::InterfaceAddresses& addresses, Effects& out);

    // Joins a cluster, and replies once its configuration is in force and on the disk. It refuses if `channel` is
    // false, the address or the token is wrong, the member objects or cannot be reached, or a minute has passed.
    void run(Time now, RequestId id, const dbus::ClusterJoin& command, Effects& out);

    // Removes a member, changes the key, and replies once the new key is written. It refuses if this director is no
    // member, or unless the name fits exactly one other. If only the change of the key fails, the refusal says so.
    void run(Time now, RequestId id, const dbus::ClusterRemove& command, Effects& out);

    // Changes the key, and replies once the new one is written. It refuses if this director is no member, if a member
    // cannot be reached, or if the key has not changed after ten seconds.
    void run(Time now, RequestId id, const dbus::ClusterRekey& command, Effects& out);

    // Confirms the head, and replies once the connected members have stored that, or after three seconds. It refuses if
    // no configuration waits for a confirmation.
    void run(Time now, RequestId id, const dbus::Confirm& command, Effects& out);

    // Replies at once with the old and new texts of the files that this configuration has changed, without private
    // ones. It refuses a number that the history lacks.
    void run(Time now, RequestId id, const dbus::ReadRevision& command, Effects& out) const;

    // Replies once the connected members have stored the overrides as they are now. `answer` is a JSON object.
    // After kStoreTimeout it replies anyway, and never with an error: it adds `stored` and `directors` to the answer.
    void await_overrides(Time now, RequestId id, std::string answer);

    // Replies like await_overrides(), but not before nftables has taken or refused the blocks here. Its driver limits
    // that time.
    void await_blocks(Time now, RequestId id, std::string answer);

    // Asks the connected members, and replies with their counts and `own`.
    // With `is_local` it asks nobody. A member that has not answered within three seconds shows as unknown or stopped.
    void await_counts(Time now, RequestId id, const dbus::CountConnections& command, const cluster::Counted& own);

    // Records a member's answer for await_counts(). It ignores one for which no reply waits.
    void on_counted(cluster::DirectorId from, const cluster::Counted& counted);

    // Sends the replies that are complete or overdue. `is_writing_blocks` holds back those of await_blocks().
    void update(Time now, bool is_writing_blocks, Effects& out);

    // Sends all replies that wait, as if they were overdue. Call it when lvsd stops.
    void answer_all(Time now, Effects& out);

    // Returns when the first waiting reply is overdue; absent if none waits, apart from those held back for the blocks.
    [[nodiscard]] std::optional<Time> deadline() const;

private:
    // Replies that wait for other members. `answer` is JSON.
    struct AwaitArrival {
        cluster::Topic topic{};
        cluster::Version version;
        std::string answer;
    };
    struct AwaitCounts {
        cluster::Counted own;
        std::optional<cluster::Poll<cluster::Counted>> others{};  // absent: the caller has asked only this director
    };
    struct AwaitKey {
        std::string key, answer;
        std::string done{};  // begins a refusal: "lb-c is removed, but "
    };
    struct AwaitJoin {};
    struct Waiting {
        RequestId id{};
        Time deadline{};
        std::variant<AwaitArrival, AwaitCounts, AwaitKey, AwaitJoin> what;
        bool needs_blocks = false;
    };
    // These two refuse the request if they return false.
    [[nodiscard]] bool require_cluster(RequestId id, Effects& out) const;
    [[nodiscard]] bool require_key(RequestId id, Effects& out) const;
    [[nodiscard]] cluster::Holdings holdings() const;
    [[nodiscard]] bool is_held(const Waiting& reply) const { return reply.needs_blocks && is_writing_blocks_; }
    // Each returns the answer, or nothing if the reply must wait on. `is_late`: its deadline has come.
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitArrival& what, bool is_late) const;
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitCounts& what, bool is_late) const;
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitKey& what, bool is_late) const;
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitJoin& what, bool is_late) const;

    ClusterAgent& agent_;
    cluster::Replica& replica_ = agent_.replica();
    cluster::History& history_ = agent_.history();
    const Files& files_;
    std::vector<Waiting> waiting_;
    bool is_writing_blocks_ = false;
};

}  // namespace lvs::director
