// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides which servers of its lists a service has. Pure. Owner: RunningConfig.
//
// A service has the servers that a list calls ready. While none of them can serve, it also has the leaving ones:
//   - those that the list calls terminating;
//   - those that the list has lost while they were healthy. Such a server goes at its first failed check, or after
//     `drain_timeout`. It never returns unless the list names it again, for its address may have a new owner.
// So a name can move to a new address without a gap, and a source that hides all servers for a moment costs no client.
//
// A service with `select = "one"` has leaving servers only while the list has no other.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/lists/added_servers.hpp"
#include "lvsd/balancing/lists/departed_server.hpp"
#include "lvsd/balancing/lists/server_lists.hpp"

namespace lvs::director {

class Memberships {
public:
    // `departed` comes from the former lvsd. Nobody has checked those servers since, so pass none after a long pause.
    Memberships(const ServerLists& lists, const engine::Engine& engine, const std::vector<DepartedServer>& departed);

    // Says that this lvsd has caught up with its sources and members. Before that, a server may have left its list long
    // ago, and so goes at once.
    void set_up_to_date() { is_up_to_date_ = true; }

    // Replaces the entries of a written configuration with their servers, and forgets all other services.
    void configure(Time now, model::Config& config, AddedLists added);

    // Does the same without remembering anything. The lists in `tried` take the place of the known ones.
    void preview(Time now, model::Config& config, const AddedLists& added, const model::ListContents& tried) const;

    // Replaces the entries of one written service of the last configure().
    void update(Time now, model::VirtualService& service, const std::vector<model::Provider>& providers);

    // Takes the own lists for the last configure(). Returns the names of the services for which they have changed.
    [[nodiscard]] std::set<std::string> set_added(AddedLists added);

    // Returns the own lists of a service.
    [[nodiscard]] const OwnLists& own_lists(const std::string& service) const;

    // Returns the names of the services that name this list.
    [[nodiscard]] std::set<std::string> users_of(const model::ListId& list) const;

    // Returns the names of the services whose leaving servers need an update(), because of their health or the time.
    [[nodiscard]] std::set<std::string> take_unsettled(Time now);

    // Returns when take_unsettled() is due next.
    [[nodiscard]] Deadline deadline() const;

    // Returns the servers that leave although no list has them, and a number that rises when they may have changed.
    [[nodiscard]] std::vector<DepartedServer> departed() const;
    [[nodiscard]] std::uint64_t departures() const { return departures_; }

    // Adds the problems and the notes about servers that a service cannot use.
    void describe(Readings& readings) const;

private:
    struct Member {
        model::ListedServer server;
        std::optional<Time> deadline{};  // only if the list has lost it
    };
    // The servers that one service has from lists.
    struct Membership {
        std::map<std::pair<std::string, Endpoint>, std::vector<Member>> entries{};  // by RealServer::host and address
        bool has_leaving = false;                                                   // in use or not
        Deadline deadline{};                                                        // the first of its members
        model::ListFaults faults{};
        std::vector<std::string> notes{};
    };
    class Selection;

    struct Sources {
        const std::vector<model::Provider>& providers;
        const AddedLists& added;
        const model::ListContents& tried;
    };

    [[nodiscard]] std::vector<std::string> former_names(const model::Config& config) const;
    [[nodiscard]] Membership fill(Time now, model::VirtualService& service, const std::string& former_name,
                                  const Sources& sources) const;
    void record(const std::string& service, Membership membership);

    const ServerLists& lists_;
    const engine::Engine& engine_;

    AddedLists added_;
    std::map<std::string, Membership> services_;  // by name; only services that have a list
    std::map<model::ListId, std::set<std::string>> users_;
    std::map<std::string, LastSeen> unsettled_;  // the engine's generation of each service with leaving servers
    std::set<std::string> faulty_;               // the services with faults or notes
    LastSeen runs_;
    std::uint64_t departures_ = 0;
    bool is_up_to_date_ = false;
};

}  // namespace lvs::director
