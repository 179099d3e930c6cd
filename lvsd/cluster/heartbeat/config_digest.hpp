// SPDX-License-Identifier: GPL-2.0-or-later
//
// A hash tree of a configuration. With it, two directors find the first setting that differs without sending their
// files. Part of lvs_heartbeat. Pure.
//
// Every setting has a number: 32 bits from the name of its object ("service www"), 32 bits from its key ("weight"). The
// tree has 16 branches at each level, by the digits of these numbers. A director sends the sums of the 16 branches
// below one of its branches, a few hundred bytes. The other director descends into the first branch whose sum differs.
// It takes about ten steps to find one setting among a hundred thousand.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/base/hash.hpp"

namespace lvs::heartbeat {

struct Branch {  // all settings whose numbers begin with the first `digits` hexadecimal digits of `number`
    std::uint64_t number = 0;
    std::uint8_t digits = 0;  // 0..16
    friend bool operator==(const Branch&, const Branch&) = default;
};

struct SettingName {
    std::string object;  // "service www"
    std::string key;     // "weight"; empty: the object as a whole
    friend bool operator==(const SettingName&, const SettingName&) = default;
};

struct Sums {  // the sums of the 16 branches below one branch
    struct Sum {
        std::uint32_t count = 0;  // number of settings
        std::uint64_t hash = 0;
        friend bool operator==(const Sum&, const Sum&) = default;
    };
    std::array<Sum, 16> below;
    SettingName first;  // the first setting in the branch; empty if there is none
    friend bool operator==(const Sums&, const Sums&) = default;
};

struct Difference {
    enum class Where : std::uint8_t { both, here, there };  // the directors that have this setting
    SettingName setting;
    Where where = Where::both;
    friend bool operator==(const Difference&, const Difference&) = default;
};

class ConfigDigest {
public:
    // Adds one setting. `key` must outlive the ConfigDigest: it is a name from a table of keys. Settings that are added
    // with one name count as one setting, whatever their order.
    void add(std::string_view object, std::string_view key, std::string_view text);

    // Builds the tree. Call it after the last add().
    void finish();

    [[nodiscard]] std::uint64_t hash() const { return hash_; }  // equal for equal settings; never 0 after finish()

    // Returns the count and the hash of the settings in each of the 16 branches below `branch`; all zero if it has
    // none. Call finish() first.
    [[nodiscard]] Sums sums(Branch branch) const;

    // Returns the next branch to compare, or the first difference, or monostate if both directors agree on this branch.
    [[nodiscard]] std::variant<std::monostate, Branch, Difference> compare(Branch branch, const Sums& theirs) const;

private:
    struct Item {
        std::uint64_t number = 0;
        std::uint64_t hash = 0;
        std::uint32_t object = 0;
        std::string_view key;
    };
    [[nodiscard]] SettingName name_of(const Item& item) const { return {objects_[item.object], std::string(item.key)}; }
    std::vector<std::string> objects_;
    std::vector<Item> items_;  // by number, after finish()
    std::uint64_t hash_ = 0;
};

}  // namespace lvs::heartbeat
