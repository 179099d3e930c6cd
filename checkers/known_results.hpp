// SPDX-License-Identifier: GPL-2.0-or-later
//
// Gives new checks the health that old checks have found, when a reload changes the checks. If only the times of a
// check changed, the new check takes the old result. If a new check replaces another one for the same server, it takes
// the result of the check it replaces. If several old checks disagree, the new check starts as unknown.
#pragma once

#include <map>

#include "checkers/wire.hpp"

namespace lvs::checkers {

// Compares two of Transition or Status: true if health, weight and advice are equal.
template <class One, class Other>
[[nodiscard]] bool is_same_result(const One& a, const Other& b) {
    return a.state == b.state && a.weight_percent == b.weight_percent && a.advice == b.advice;
}

// Returns whether the health, the weight, the advice or the finding has changed.
template <class One, class Other>
[[nodiscard]] bool is_news(const One& now, const Other& before) {
    return !is_same_result(now, before) || now.finding != before.finding;
}

class KnownResults {
public:
    // Only a reload gives a server another kind of question. Otherwise such a check is for the next owner of the address.
    explicit KnownResults(bool is_reload) : is_reload_(is_reload) {}

    // Adds an existing check. `goes`: the new configuration no longer has it.
    void add(const CheckSpec& spec, const Transition& last, bool goes) {
        const auto found_out = last.is_assumed ? Transition{} : last;
        note(by_question_, question_of(spec), found_out);
        if (goes) note(by_target_, target_of(spec), found_out);
    }

    [[nodiscard]] bool empty() const { return by_question_.empty(); }

    // Returns the result that a new check starts with. Its state is `unknown` if there is none.
    [[nodiscard]] Transition find(const CheckSpec& spec) const {
        if (const auto same = by_question_.find(question_of(spec)); same != by_question_.end()) return same->second;
        const auto other = by_target_.find(target_of(spec));
        return other == by_target_.end() ? Transition{} : other->second;
    }

private:
    using Known = std::map<Datagram, Transition>;

    static CheckSpec without_question(const CheckSpec& spec) {
        CheckSpec out{{.kind = spec.kind, .fwmark = spec.fwmark}};
        out.target = spec.target;
        out.via_server = spec.via_server;
        return out;
    }
    [[nodiscard]] Datagram target_of(const CheckSpec& spec) const {
        auto out = without_question(spec);
        if (!is_reload_) out.params = spec.params;
        return wire::encode_spec(out);
    }
    static Datagram question_of(const CheckSpec& spec) {
        auto out = without_question(spec);
        out.source = spec.source;
        out.interface = spec.interface;
        out.proxy_protocol = spec.proxy_protocol;
        out.params = spec.params;
        return wire::encode_spec(out);
    }
    static void note(Known& known, Datagram key, const Transition& last) {
        const auto [at, is_new] = known.try_emplace(std::move(key), last);
        if (!is_new && !is_same_result(at->second, last)) at->second = {};
    }

    bool is_reload_;
    Known by_question_;
    Known by_target_;
};

}  // namespace lvs::checkers
