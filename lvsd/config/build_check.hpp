// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to build.cpp and build_router.cpp: reads `check` and `checks`.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "lvsd/config/value.hpp"

namespace lvs::config {

// Returns the row with this name. The row must exist: otherwise the behaviour is undefined.
inline const KeySpec& spec_of(std::span<const KeySpec> keys, std::string_view name) {
    return *std::ranges::find(keys, name, &KeySpec::key);
}

// Reads the checks of services, routes, servers, groups and trackers, and reports their errors.
class CheckBuilder {
public:
    CheckBuilder(std::span<const KindSpec> kinds, NamedFiles& files, Report& report)
        : kinds_(kinds), files_(files), report_(report) {
        for (const auto& kind : kinds) {
            names_.push_back(kind.kind);
            defaults_.push_back(defaults_of(kind.keys));
        }
    }

    // Sets the protocol of the service whose checks are read next; empty: it has none. It becomes the default of their
    // keys with KeySpec::follows_service. The text is not copied.
    void follow(std::string_view protocol) { protocol_ = protocol; }

    // Returns the checks in `check` or `checks` of `owner`, or nullopt if it has neither key. Errors go to the report.
    // A check without a known kind is left out, and a check with another error stays in the list.
    std::optional<std::vector<CheckDraft>> read(const Fields& owner, std::string_view where) {
        const auto* one = owner.table ? find(*owner.table, "check") : nullptr;
        const auto* many = owner.table ? find(*owner.table, "checks") : nullptr;
        if (one && many)
            report_.add(std::max(one->place, many->place),
                        "`check` and `checks` cannot be used together; remove one of them");

        if (many) return read_list(many->value, where);
        if (!one) return std::nullopt;
        std::vector<CheckDraft> drafts;
        add(one->value, where, drafts);
        return drafts;
    }

    [[nodiscard]] std::span<const KindSpec> kinds() const { return kinds_; }

private:
    std::vector<CheckDraft> read_list(const Value& value, std::string_view where) {
        std::vector<CheckDraft> drafts;
        const auto& spec = spec_of(model::service_members().keys(), "checks");
        const auto* list = std::get_if<List>(&value.data);
        if (!list || list->size() > static_cast<std::size_t>(spec.max)) {
            report_.add(value.place, fmt::format("`checks` {}, expected {}",
                                                 list ? "has too many items" : "is " + show(value), expectation(spec)));
            return drafts;
        }

        for (const auto& item : *list)
            add(item, where, drafts);
        return drafts;
    }

    void add(const Value& value, std::string_view where, std::vector<CheckDraft>& out) {
        auto draft = build_one(value, where);
        if (!draft) return;
        const auto same = std::ranges::find(out, draft->check, &CheckDraft::check);
        if (same != out.end()) report_.add(value.place, "this check is listed twice; remove one");
        out.push_back(std::move(*draft));
    }

    std::optional<CheckDraft> build_one(const Value& value, std::string_view where) {
        if (std::holds_alternative<std::string>(value.data))  // the short form: only the kind
            return from_table({value.place, Table{{"kind", value.place, value}}}, where);
        if (std::holds_alternative<Table>(value.data)) return from_table(value, where);
        report_.add(value.place, fmt::format("a check is {}, expected {}", show(value),
                                             expectation(spec_of(model::service_members().keys(), "check"))));
        return std::nullopt;
    }

    std::optional<CheckDraft> from_table(const Value& value, std::string_view where) {
        const auto name = fmt::format("check in {}", where);
        const auto kind = find_kind(value, name);
        if (!kind) {  // only the keys that every kind has can be checked
            (void)read_fields(common_part(value), name, model::check_members().keys(), report_);
            return std::nullopt;
        }

        const auto errors_before = report_.count();
        const auto& spec = kinds_[*kind];
        CheckDraft draft{{}, value.place};
        auto fields =
            read_object(&draft.check, model::check_members(), value, name, report_, {spec.keys, &defaults_[*kind]});
        files_.read(fields, report_);
        const bool complete = report_.count() == errors_before;

        check_times(draft.check, fields);
        if (!spec.has_socket) check_no_socket(fields, spec);

        draft.check.params = std::exchange(fields.values, {});
        follow_service(spec.keys, draft.check.params);
        if (complete && spec.validate)
            if (const auto valid = spec.validate(spec.kind, with_socket_keys(draft.check)); !valid)
                report_.add_once(place_of_fault(fields, valid.error().context), {name, ": " + valid.error().context});
        return draft;
    }

    // A kind whose library opens the socket cannot honour all of these keys.
    [[nodiscard]] static Params with_socket_keys(const model::Check& check) {
        auto params = check.params;
        if (check.source) params.emplace("source", true);
        if (!check.interface.empty()) params.emplace("interface", true);
        if (check.fwmark) params.emplace("fwmark", true);
        if (check.via != model::Via::server) params.emplace("via", true);
        return params;
    }

    void follow_service(std::span<const KeySpec> keys, Params& params) const {
        for (const auto& key : keys)
            if (key.follows_service && std::ranges::find(key.choices, protocol_) != key.choices.end())
                params.emplace(key.key, std::string(protocol_));
    }

    // The error from KindSpec::validate begins with the name of the key.
    static Place place_of_fault(const Fields& fields, std::string_view complaint) {
        if (complaint.starts_with('`')) complaint.remove_prefix(1);
        const auto word = complaint.substr(0, complaint.find_first_not_of("abcdefghijklmnopqrstuvwxyz_"));
        return fields.given(word) ? fields.place_of(word) : fields.place;
    }

    std::optional<std::size_t> find_kind(const Value& value, const std::string& where) {
        const auto* entry = find(std::get<Table>(value.data), "kind");
        if (entry == nullptr) {
            report_.add_once(value.place, {where, " has no `kind`", hint_for_kind(std::get<Table>(value.data))});
            return std::nullopt;
        }

        const auto* text = std::get_if<std::string>(&entry->value.data);
        if (!text) return std::nullopt;  // read_fields() reports the error
        const auto found = std::ranges::find(names_, *text);
        if (found != names_.end()) return static_cast<std::size_t>(found - names_.begin());
        report_.add(entry->value.place, fmt::format("unknown kind of check {}, expected one of {}{}", in_quotes(*text),
                                                    listed(names_, '"'), suggest_value(*text, names_)));
        return std::nullopt;
    }

    // A check without `kind` often has it under another key, as in `type = "http"`.
    [[nodiscard]] std::string hint_for_kind(const Table& check) const {
        for (const auto& entry : check) {
            const auto* text = std::get_if<std::string>(&entry.value.data);
            if (text != nullptr && std::ranges::count(names_, *text) != 0)
                return fmt::format("; did you mean `kind = \"{}\"` instead of `{}`?", *text, entry.key);
        }
        return ", expected one of " + listed(names_, '"');
    }

    // Returns the keys that every kind has. A `kind` whose error find_kind() has reported gets a valid value.
    static Value common_part(const Value& value) {
        const auto keys = model::check_members().keys();
        Table out;
        for (const auto& entry : std::get<Table>(value.data)) {
            const bool common = std::ranges::find(keys, entry.key, &KeySpec::key) != keys.end();
            const bool reported = entry.key == "kind" && std::holds_alternative<std::string>(entry.value.data);
            if (common && !reported) out.push_back(entry);
        }
        if (find(out, "kind") == nullptr) out.push_back({"kind", value.place, {value.place, std::string("known")}});
        return {value.place, std::move(out)};
    }

    void check_times(const Check& check, const Fields& fields) {
        if (fields.is_wrong("interval")) return;
        const auto at_most = [&](std::string_view key, Duration value, Duration max, std::string_view what) {
            if (fields.is_wrong(key) || value <= max) return;
            const bool given = fields.given(key);
            report_.add(fields.place_of(given ? key : "interval"),
                        fmt::format("`{}` is {}{}, expected at most {}", key, to_string(value),
                                    given ? "" : " by default", fmt::format(fmt::runtime(what), to_string(max))));
        };

        at_most("fast_interval", check.fast_interval, check.interval, "the `interval` of {}");
        at_most("jitter", check.jitter, check.interval / 4, "{}, which is a quarter of the `interval`");
    }

    void check_no_socket(const Fields& fields, const KindSpec& kind) {
        const auto& rows = model::check_members();
        for (const auto& row : rows.keys())
            if (rows.access(row).scope.needs == Needs::socket && fields.given(row.key))
                report_.add(
                    fields.place_of(row.key),
                    fmt::format("`{}` has no effect on a check of kind \"{}\", which sends no packets; remove it",
                                row.key, kind.kind));
    }

    std::span<const KindSpec> kinds_;
    NamedFiles& files_;
    Report& report_;
    std::vector<std::string_view> names_;
    std::vector<Params> defaults_;  // the defaults of each kind's own keys
    std::string_view protocol_;
};

}  // namespace lvs::config
