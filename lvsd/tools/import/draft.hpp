// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: the configuration under construction, and the remarks about it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/config/config.hpp"
#include "lvsd/tools/import/import.hpp"
#include "lvsd/tools/import/text.hpp"

namespace lvs::import_from {

struct Place {
    std::uint32_t file = 0;  // a result of Draft::add_file()
    std::uint32_t line = 0;  // from 1; 0: the file as a whole
};

// Where a comment stands in the result.
struct Target {
    std::string table;  // "virtual_router.web"; empty: the beginning
    std::string key;    // empty: above the table
};

// Mail alerts, in the terms of mail-notify.
struct Mail {
    Place place{};
    std::string server{}, helo{}, from{};
    Words to{};
    std::set<std::string> only{};  // "vrrp-state/ROUTER", "server-state/SERVICE/SERVER"; empty: it sends none
};

class Statement;

class Draft {
public:
    model::Config config;
    std::vector<Mail> mails;
    bool is_recognised = true;  // false: the text has words, but none of its format
    // Whether the loss of a statement, or of one of its words, is unsafe. Null: the present format has no access rules.
    bool (*may_protect)(const Statement&) = nullptr;

    // Registers a file, and returns its number for Place::file.
    std::uint32_t add_file(const std::string& path);

    // Returns the path for a result of add_file(). Throws std::out_of_range for any other number.
    [[nodiscard]] const std::string& file(std::uint32_t number) const { return files_.at(number); }

    // Adds a remark about a difference that does not change the behaviour.
    void note(Place place, const Target& target, std::string text) { add(place, target, false, std::move(text)); }

    // Adds a remark that the result behaves differently from the original, or lacks a feature.
    void warn(Place place, const Target& target, std::string text) { add(place, target, true, std::move(text)); }

    // Adds a remark that the result may admit something that the original refused. lvsd then refuses the result.
    void unsafe(Place place, const Target& target, const std::string& text) {
        is_unsafe_ = true;
        warn(place, target, "UNSAFE: " + text);
    }

    // Returns true after any call of unsafe().
    [[nodiscard]] bool is_unsafe() const { return is_unsafe_; }

    // Shortens a name, and replaces the characters that lvsd refuses by '-'. An empty name becomes "unnamed".
    [[nodiscard]] static std::string valid_name(std::string_view wanted);

    // Reserves and returns a valid name like `wanted` that no other object of the section has. A name that is taken
    // gets "-2", "-3" and so on.
    [[nodiscard]] std::string name(std::string_view section, std::string_view wanted);

    // Reserves and returns a name for the service, after its port or its firewall mark.
    [[nodiscard]] std::string service_name(const model::VirtualService& service);

    // Returns the remarks in the order of their addition. Repeated ones are dropped, and after 2000 a last one says
    // that the rest is missing.
    [[nodiscard]] const std::vector<Remark>& remarks() const { return remarks_; }

    // Returns the same remarks as comments for lvsd.toml. One that matters begins with "LOOK: ".
    [[nodiscard]] const std::vector<config::Comment>& comments() const { return comments_; }

private:
    void add(Place place, const Target& target, bool matters, std::string text);

    bool is_unsafe_ = false;
    std::vector<std::string> files_;
    std::vector<Remark> remarks_;
    std::vector<config::Comment> comments_;
    std::set<std::pair<std::string, std::uint32_t>> said_;  // a table gets a note once, and a LOOK once a line
    std::map<std::string, std::set<std::string>, std::less<>> names_;  // by section
};

}  // namespace lvs::import_from
