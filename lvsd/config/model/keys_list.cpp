// SPDX-License-Identifier: GPL-2.0-or-later
#include <fmt/core.h>

#include "lvsd/config/model/keys.hpp"

namespace lvs::model {
namespace {

// "1m", "true", "100ms, 1s": as KeySpec::fallback has it.
struct PlainText {
    std::string operator()(const std::string& value) const { return value; }
    std::string operator()(bool value) const { return value ? "true" : "false"; }
    std::string operator()(std::int64_t value) const { return fmt::format("{}", value); }
    std::string operator()(const FileText& value) const { return value.path; }
    std::string operator()(const StatusRange& value) const {
        return value.first == value.last ? fmt::format("{}", value.first)
                                         : fmt::format("{}-{}", value.first, value.last);
    }
    template <class T>
    std::string operator()(const std::vector<T>& values) const {
        std::string out;
        for (const auto& value : values)
            out += (out.empty() ? "" : ", ") + (*this)(value);
        return out;
    }
    template <class T>
    std::string operator()(const T& value) const {
        return lvs::to_string(value);
    }
};

}  // namespace

Members::Members(std::span<const Member> rows, const void* defaults, Impact impact)
    : defaults_(defaults), impact_(impact) {
    for (const auto& row : rows) {
        auto key = row.key;
        const auto value = row.access.get != nullptr ? row.access.get(defaults) : std::nullopt;
        if (value && !key.required && key.otherwise.empty())
            key.fallback = texts_.emplace_back(std::visit(PlainText{}, *value));
        keys_.push_back(key);
        access_.push_back(row.access);
    }
}

const KeySpec* Members::find(std::string_view key) const {
    const auto found = std::ranges::find(keys_, key, &KeySpec::key);
    return found != keys_.end() ? &*found : nullptr;
}

std::vector<Member> join_rows(std::initializer_list<std::span<const KeyRow>> parts) {
    std::vector<Member> out;
    for (const auto part : parts)
        out.insert(out.end(), part.begin(), part.end());
    return out;
}

}  // namespace lvs::model
