// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds out who sends a call. The kernel or the bus gives the numbers of the user and the groups. Their names come from
// another thread, because a name service can hang. Root never waits for it. Private to lvs_dbus. Owner: Published.
#pragma once

#include <systemd/sd-bus.h>

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/api/dbus/io/places.hpp"
#include "lvsd/base/base.hpp"
#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::dbus {

struct Account {
    Credentials credentials{};
    std::string name{};                // "uid 1000" if it is not known in time
    std::vector<std::string> names{};  // for `may_drain`: "deploy", and "@web-team" for each group
};

class Accounts {
public:
    static constexpr std::size_t kWaitingMax = 48;  // calls: of one connection for the bus, of one user for names
    static constexpr std::chrono::seconds kNameTimeout{3};
    using Done = std::function<void(const Account&)>;
    using OnSender = std::function<void(const std::optional<Credentials>&)>;  // absent: the bus does not say

    explicit Accounts(asio::io_context& loop);

    // Returns the peer of a Unix socket (SO_PEERCRED in unix(7)), or nothing if the kernel does not name it.
    [[nodiscard]] std::optional<Credentials> credentials_of(int socket) const;

    // Looks up the names of the user and the groups. It calls `done` once, at once or within kNameTimeout. It never
    // fails: Account::names is empty for root, after a timeout, and if too many lookups wait.
    void find_names(const Credentials& client, const Done& done);

    // Asks the bus who has sent `call`. It calls `done` once, at once or later. `done` gets nothing if the bus does not
    // name the sender, or if kWaitingMax calls of this sender wait already.
    void find_sender(sd_bus_message* call, const OnSender& done);

    // Drops the waiting calls of find_sender(). Their callbacks never run.
    void on_bus_lost() { questions_.clear(); }

    // Drops the waiting calls of find_names(). Their callbacks never run.
    void stop() { searches_.clear(); }

private:
    struct Question {
        Accounts* owner = nullptr;
        std::string sender{};
        std::vector<OnSender> calls{};
        std::unique_ptr<sd_bus_slot, Freer<sd_bus_slot_unref>> slot{};
    };
    struct Search {
        Timer timer;
        Done done;  // null: it has timed out
        Place place;
    };
    static int on_credentials(sd_bus_message* answer, void* userdata, sd_bus_error* error);
    [[nodiscard]] bool has_our_group(const Credentials& client) const;

    asio::io_context& loop_;
    std::optional<gid_t> group_;                 // kGroup, as it was at the start
    std::map<std::string, Question> questions_;  // by sender
    Places search_places_{{.all = 4 * kWaitingMax, .reserved = kWaitingMax, .per_user = kWaitingMax}};
    std::list<std::shared_ptr<Search>> searches_;  // handlers hold weak pointers
    BlockingWorker worker_{loop_};
};

}  // namespace lvs::dbus
