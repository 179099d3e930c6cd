// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides when keepalived would call a notify program. Such an event gets the detail `transition`, and so the program
// gets LVSD_TRANSITION: MASTER, BACKUP, FAULT or STOP for a router; UP or DOWN for a server and for a quorum.
//
// No object gets the same word twice in a row, not even across a restart. The two families of a router count as one,
// and a fault counts for the whole sync group. Only objects with a program have transitions. Pure. Owner: Output.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/config/model/identity.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/status/events.hpp"
#include "vrrp/event.hpp"

namespace lvs::director {

class Transitions {
public:
    using Events = std::vector<events::Event>;
    // The last word for "router NAME", "quorum SERVICE" and "server SERVICE ADDRESS:PORT".
    using Notified = std::map<std::string, std::string>;

    // Takes over the last words of a former lvsd, so that they are not repeated. Call it before the first configure().
    void restore(const Notified& former) { notified_.replace(former); }

    // Learns which objects have a program, and forgets all others. It makes no event. A renamed router keeps its word.
    // A new server counts as UP, or as DOWN if one of its checks starts down.
    void configure(const model::Config& config);

    // Does so for one service of the last configuration that has other servers.
    void configure(const model::VirtualService& service);

    // Returns the last word of each object with a program, for restore() in the next lvsd.
    [[nodiscard]] const Versioned<Notified>& notified() const { return notified_; }

    // Records an event of VRRP; `shown` is its event_of(). Returns `shown`, with the detail `transition` if its router
    // has one, and then an event for each other router of the sync group that has a transition.
    [[nodiscard]] Events on_event(const vrrp::Event& event, events::Event shown);

    // Makes up for lost events of VRRP: returns the transitions if the role differs from that of the last event.
    // It returns none for an unknown router or family, and before the first event of that family.
    [[nodiscard]] Events on_role(const std::string& name, Family family, bool is_master);

    // Returns the STOP transitions of the routers in FAULT, which stop without an event of VRRP.
    [[nodiscard]] Events on_stop();

    // Sets `is_transition` in each change of a quorum or a server that gives it a new word, and records that word.
    void mark(engine::Changes& changes);

private:
    enum class Standing : std::uint8_t { unknown, backup, master, fault, stopped };
    struct Router {
        std::map<Family, Standing> families;
        std::string group;  // its key in `groups_`
        std::uint8_t priority = 0, effective_priority = 0;
        bool has_program = false;
        bool has_resumed = false;  // by its last event
    };
    enum class GroupState : std::uint8_t {
        settled,
        open,  // a member may yet report a fault, or is stopping
        fault
    };
    struct Group {  // a sync group, or a router that has none
        std::vector<std::string> members;
        std::map<Standing, std::size_t> counts;  // how many families of its members have each standing
        std::optional<GroupState> advanced;      // the state in which all members have last been advanced
        [[nodiscard]] GroupState state() const;
    };
    void set_standing(Router& router, Family family, Standing standing);
    [[nodiscard]] Notified words_of_servers(const model::VirtualService& service) const;
    void configure_routers(const model::Config& config, Notified& next);
    [[nodiscard]] bool has(const std::string& name, Standing standing) const;
    [[nodiscard]] std::string_view word_for(const std::string& name) const;  // empty: not known yet
    [[nodiscard]] std::string_view advance(const std::string& name);         // empty: no transition
    void advance_group(const std::string& name, Events& out);
    [[nodiscard]] bool replace_word(const std::string& object, std::string_view word);

    std::map<std::string, Router> routers_;
    std::map<std::string, Group> groups_;  // by the name of the first member
    std::vector<model::RouterIdentity> identities_;
    std::set<std::string> services_;  // only services with a program
    Versioned<Notified> notified_;
};

}  // namespace lvs::director
