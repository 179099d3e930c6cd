// SPDX-License-Identifier: GPL-2.0-or-later
//
// The D-Bus objects of one snapshot: which paths exist and what each shows. Private to lvs_dbus.
//
// A path is made only when a caller asks for its service, or when its object changes. So an update costs nothing for a
// service that two snapshots share.
#pragma once

#include <array>
#include <bitset>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/status/status.hpp"

namespace lvs::dbus {

inline constexpr const char* kRoot = "/org/linuxvirtualserver/Lvsd1";

enum class Kind : std::uint8_t { manager, router, service, server, check };
inline constexpr std::array kKinds{Kind::manager, Kind::router, Kind::service, Kind::server, Kind::check};

// The parts of the state that an object shows. Pointers that its kind does not need are null; all others point into the
// snapshot.
struct View {
    Kind kind = Kind::manager;
    const status::Snapshot* snapshot = nullptr;
    const status::Router* router = nullptr;
    const status::RouterInstance* instance = nullptr;
    const status::Service* service = nullptr;
    const status::Server* server = nullptr;
    const status::Check* check = nullptr;
};

[[nodiscard]] std::string path_of(const View& view);

// Returns the name of the service at `path`, or of the one above it. Returns nothing for any other path.
[[nodiscard]] std::optional<std::string> service_in(const std::string& path);

// Returns all objects. `with_servers`: also the servers and their checks.
[[nodiscard]] std::vector<View> views_of(const status::Snapshot& snapshot, bool with_servers = true);

class Objects {
public:
    explicit Objects(std::shared_ptr<const status::Snapshot> snapshot) : snapshot_(std::move(snapshot)) {}

    // Returns the object at `path`, or null if there is none. It lives as long as this.
    [[nodiscard]] const View* find(const std::string& path) const;

    // Returns the paths that begin with the text `prefix`. Without `is_recursive` it may leave out those that are more
    // than one step below it.
    [[nodiscard]] std::vector<std::string> below(const std::string& prefix, bool is_recursive) const;

    [[nodiscard]] const status::Snapshot& snapshot() const { return *snapshot_; }
    [[nodiscard]] std::shared_ptr<const status::Snapshot> shared_snapshot() const { return snapshot_; }

private:
    // The objects of one service, or those of no service, by their paths.
    using Branch = std::map<std::string, View>;
    [[nodiscard]] const Branch& branch_of(const std::string& path) const;

    std::shared_ptr<const status::Snapshot> snapshot_;  // shared with main, which may hold it longer or shorter
    mutable std::map<std::optional<std::string>, Branch> branches_;  // by service; only after a caller has asked
};

enum class Event : std::uint8_t { changed, added, removed };

using PropertySet = std::bitset<128>;  // bit i = property i of the kind's table

struct Change {
    Event event = Event::changed;
    Kind kind = Kind::manager;
    std::string path;
    PropertySet properties{};  // for changed
};

// Returns the changes from `before` to `after`, in any order.
[[nodiscard]] std::vector<Change> difference(const status::Snapshot& before, const status::Snapshot& after);

}  // namespace lvs::dbus
