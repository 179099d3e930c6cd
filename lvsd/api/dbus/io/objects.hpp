// SPDX-License-Identifier: GPL-2.0-or-later
//
// The D-Bus objects of one snapshot: which paths exist and what each shows. Immutable. Private to lvs_dbus.
//
// Paths are made once per shape of the configuration (names and addresses) and shared by all snapshots of
// that shape, so an ordinary update neither encodes nor sorts a path.
#pragma once

#include <array>
#include <bitset>
#include <memory>
#include <span>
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

struct Layout {
    std::vector<std::string> paths;      // one for each view, in the order of the snapshot
    std::vector<std::uint32_t> by_path;  // indices, sorted by path, without duplicates
};

class Objects {
public:
    // `previous` may be null. Its paths are reused if the shape is the same.
    Objects(std::shared_ptr<const status::Snapshot> snapshot, const Objects* previous);

    // Returns the object at `path`, or null if there is none.
    [[nodiscard]] const View* find(std::string_view path) const;

    // Returns the indices of all objects whose path begins with the text `prefix`, in the order of their paths. So
    // ".../web" also finds ".../web2".
    [[nodiscard]] std::span<const std::uint32_t> below(std::string_view prefix) const;

    // Returns the indices of all objects, in the order of their paths.
    [[nodiscard]] std::span<const std::uint32_t> all() const { return layout_->by_path; }

    // These two take an index from all() or below(), and do not check it.
    [[nodiscard]] const std::string& path(std::uint32_t index) const { return layout_->paths[index]; }
    [[nodiscard]] const View& view(std::uint32_t index) const { return views_[index]; }
    [[nodiscard]] const status::Snapshot& snapshot() const { return *snapshot_; }
    [[nodiscard]] std::shared_ptr<const status::Snapshot> shared_snapshot() const { return snapshot_; }

    // Returns whether both share one Layout, because it was reused from `previous`. Equal paths are not enough.
    [[nodiscard]] bool same_layout(const Objects& other) const { return layout_ == other.layout_; }

private:
    std::shared_ptr<const status::Snapshot> snapshot_;  // shared with main, which may hold it longer or shorter
    std::shared_ptr<const Layout> layout_;              // shared with earlier and later Objects of the same shape
    std::vector<View> views_;
};

enum class Event : std::uint8_t { changed, added, removed };

using PropertySet = std::bitset<128>;  // bit i = property i of the kind's table

struct Change {
    Event event = Event::changed;
    Kind kind = Kind::manager;
    std::string_view path;     // lives as long as both Objects
    PropertySet properties{};  // for changed
};

// Returns the changes from `before` to `after`, in the order of paths. O(n).
[[nodiscard]] std::vector<Change> difference(const Objects& before, const Objects& after);

}  // namespace lvs::dbus
