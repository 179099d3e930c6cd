// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/draft.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

namespace lvs::import_from {
namespace {

constexpr std::size_t kMaxRemarks = 2000;

}  // namespace

std::string Draft::valid_name(std::string_view wanted) {
    constexpr std::size_t kLongest = 56;  // leaves room for a number
    std::string out;
    for (const char c : wanted.substr(0, kLongest)) {
        const bool is_valid = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
                              c == '_' || c == '-';
        out += is_valid ? c : '-';
    }
    return out.empty() ? "unnamed" : out;
}

std::uint32_t Draft::add_file(const std::string& path) {
    files_.push_back(as_utf8(path));
    return static_cast<std::uint32_t>(files_.size() - 1);
}

std::string Draft::name(std::string_view section, std::string_view wanted) {
    auto& taken = names_.try_emplace(std::string(section)).first->second;
    const auto first = valid_name(wanted);
    auto out = first;
    for (int number = 2; !taken.insert(out).second; ++number)
        out = fmt::format("{}-{}", first, number);
    return out;
}

std::string Draft::service_name(const model::VirtualService& service) {
    constexpr std::array<std::pair<std::uint16_t, std::string_view>, 12> kNames{{{0, "all-ports"},
                                                                                 {21, "ftp"},
                                                                                 {22, "ssh"},
                                                                                 {25, "smtp"},
                                                                                 {53, "dns"},
                                                                                 {80, "web"},
                                                                                 {443, "https"},
                                                                                 {3306, "mysql"},
                                                                                 {5060, "sip"},
                                                                                 {5432, "postgres"},
                                                                                 {6379, "redis"},
                                                                                 {6443, "kube-api"}}};

    if (service.fwmark) return name("virtual_service", fmt::format("mark-{}", service.fwmark->value()));
    const auto port = service.ports.front().first.port;
    const auto known = std::ranges::find(kNames, port, [](const auto& entry) { return entry.first; });
    return name("virtual_service", known != kNames.end() ? std::string(known->second) : fmt::format("port-{}", port));
}

void Draft::add(Place place, const Target& target, bool matters, std::string text) {
    if (remarks_.size() > kMaxRemarks ||
        !said_.emplace(target.table + '\n' + text, matters ? place.line + 1 : 0).second)
        return;
    if (remarks_.size() == kMaxRemarks) {
        matters = true;
        text = "there are too many remarks; those from here on are missing";
    }

    text = as_utf8(text);
    std::ranges::replace_if(
        text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }, '?');

    const auto of_file = place.line == 0 || place.file == 0 ? "" : " of " + file(place.file);
    const auto line = place.line == 0 ? "" : fmt::format(" (line {}{})", place.line, of_file);
    comments_.push_back({target.table, target.key, fmt::format("{}{}{}", matters ? "LOOK: " : "", text, line)});
    remarks_.push_back({files_.empty() ? "" : file(place.file), place.line, matters, std::move(text)});
}

}  // namespace lvs::import_from
