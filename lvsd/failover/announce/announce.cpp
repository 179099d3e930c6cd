// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/announce/announce.hpp"

#include <algorithm>

namespace lvs::announce {
namespace {

constexpr std::array kBetter{Preference::low_preference, Preference::full};  // the levels of Past::below

}  // namespace

std::string_view word_of(Preference preference) {
    switch (preference) {
        case Preference::withdrawn:
            return "withdrawn";
        case Preference::low_preference:
            return "low preference";
        case Preference::full:
            return "announced";
    }
    return {};
}

// The result omits an address that never had a level, while one of its services has no check results.
Announcements::Wanted Announcements::wanted(const std::vector<Offer>& offers, Preference limit) {
    struct Range {
        Preference worst = Preference::full, best = Preference::withdrawn;
        bool has_all = true, has_any = false;
    };

    std::map<IpAddress, Range> found;
    std::set<std::string> known;
    for (const auto& offer : offers) {
        const bool is_known = offer.has_results || known_.contains(offer.service);
        if (is_known) known.insert(offer.service);
        for (const auto& address : offer.addresses) {
            auto& range = found[address];
            range.has_all = range.has_all && is_known;
            if (!is_known) continue;
            range.has_any = true;
            range.worst = std::min(range.worst, offer.preference);
            range.best = std::max(range.best, offer.preference);
        }
    }
    known_ = std::move(known);

    Wanted levels;
    for (const auto& [address, range] : found) {
        const auto past = past_.find(address);
        if (!range.has_all && past == past_.end()) continue;

        auto level = range.worst == range.best ? range.worst : std::min(range.best, Preference::low_preference);
        if (!range.has_any) level = past->second.wanted;
        levels.emplace(address, std::min(level, limit));
    }
    return levels;
}

Preference Announcements::level_of(Time now, Past& past, Preference wanted) const {
    auto out = Preference::withdrawn;
    for (std::size_t i = 0; i < kBetter.size(); ++i) {
        const auto level = kBetter.at(i);
        auto& below = past.below.at(i);
        if (wanted < level || past.wanted < level) below = now;  // past.wanted was valid until now
        if (wanted >= level && (!below || now - *below >= hold_down_)) out = level;
    }
    past.wanted = wanted;
    return out;
}

std::vector<Announced> Announcements::update(Time now, Duration hold_down, const std::vector<Offer>& offers,
                                             Preference limit, Preference cap) {
    hold_down_ = hold_down;
    cap_ = cap;

    std::map<IpAddress, Past> past;
    std::map<IpAddress, Preference> levels;
    for (const auto& [address, level] : wanted(offers, limit)) {
        const auto before = past_.find(address);
        auto& each = past[address];
        each = before == past_.end() ? Past{.wanted = level, .below = {}} : before->second;
        levels.emplace(address, std::min(level_of(now, each, level), cap));
    }

    std::vector<Announced> changes;
    for (const auto& [address, level] : levels_)
        if (!levels.contains(address) && level != Preference::withdrawn)
            changes.push_back({address, level, Preference::withdrawn});
    for (const auto& [address, level] : levels) {
        const auto before = levels_.find(address);
        const auto from = before == levels_.end() ? Preference::withdrawn : before->second;
        if (from != level) changes.push_back({address, from, level});
    }

    past_ = std::move(past);
    levels_ = std::move(levels);
    return changes;
}

std::optional<Time> Announcements::deadline() const {
    std::optional<Time> out;
    for (const auto& [address, past] : past_)
        for (std::size_t i = 0; i < kBetter.size(); ++i) {
            const auto& below = past.below.at(i);
            if (!below || std::min(past.wanted, cap_) < kBetter.at(i) || levels_.at(address) >= kBetter.at(i)) continue;
            out = std::min(out.value_or(Time::max()), *below + hold_down_);
        }
    return out;
}

}  // namespace lvs::announce
