// SPDX-License-Identifier: GPL-2.0-or-later
//
// One file for all directors: puts [director.NAME] and `preferred` into the tables that they change. Copied entries
// keep their place, so an error is reported in [director.NAME].
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

constexpr std::int64_t kPreference = 50, kHighestPriority = 254;

// Null: the value is no table, or does not have this key.
template <class V>
V* value_in(V& owner, std::string_view key) {
    auto* table = std::get_if<Table>(&owner.data);
    if (table == nullptr) return nullptr;
    const auto found = std::ranges::find(*table, key, &Entry::key);
    return found == table->end() ? nullptr : &found->value;
}

// Empty: the value is null or no table.
template <class V>
auto entries_in(V* owner) {
    auto* table = owner != nullptr ? std::get_if<Table>(&owner->data) : nullptr;
    using Span = decltype(std::span(*table));
    return table != nullptr ? Span(*table) : Span();
}

std::string_view text_in(const Value* value) {
    const auto* text = value != nullptr ? std::get_if<std::string>(&value->data) : nullptr;
    return text != nullptr ? std::string_view(*text) : std::string_view();
}

void put(Value& owner, const Entry& entry) {
    if (auto* value = value_in(owner, entry.key))
        *value = entry.value;
    else if (auto* table = std::get_if<Table>(&owner.data))
        table->push_back(entry);
}

bool has_key(std::span<const KeySpec> keys, std::string_view key) {
    return std::ranges::find(keys, key, &KeySpec::key) != keys.end();
}

// ---- `interfaces` -----------------------------------------------------------------------------------------

// The value of `key`, with the director's name of the interface.
std::string renamed(std::string_view key, std::string_view text, const Value& names) {
    if (key != "interface" && key != "dev" && key != "iif" && key != "oif" && key != "label") return std::string(text);
    const auto name = key == "label" ? text.substr(0, text.find(':')) : text;
    const auto other = text_in(value_in(names, name));
    return fmt::format("{}{}", other.empty() ? name : other, text.substr(name.size()));
}

// "192.0.2.1/24 dev eth1"
std::string renamed_words(std::string_view text, const Value& names) {
    std::string out;
    std::string_view key;
    while (!text.empty()) {
        const auto word = text.substr(0, text.find_first_of(" \t"));
        out += renamed(key, word, names);
        out += text.substr(word.size(), 1);
        if (!word.empty()) key = word;
        text.remove_prefix(std::min(word.size() + 1, text.size()));
    }
    return out;
}

void rename_interfaces(std::string_view key, Value& value, const Value& names) {
    if (auto* text = std::get_if<std::string>(&value.data)) {
        const bool is_item = key.ends_with("addresses") || key == "routes" || key == "rules";
        *text = is_item ? renamed_words(*text, names) : renamed(key, *text, names);
    }
    if (auto* list = std::get_if<List>(&value.data))
        for (auto& item : *list)
            rename_interfaces(key, item, names);
    for (auto& entry : entries_in(&value))
        rename_interfaces(entry.key, entry.value, names);
}

// ---- the section of one director --------------------------------------------------------------------------

// Checks the keys of a section while it applies them. build() checks their values.
class DirectorSection {
public:
    DirectorSection(const Entry& section, Value& file, Report& report)
        : section_(section), file_(file), report_(report), where_("director." + toml_header(section.key)) {}

    void apply() {
        if (!is_table(section_)) return;
        const auto& entries = std::get<Table>(section_.value.data);
        if (const auto* names = find(entries, "interfaces")) apply_interfaces(*names);
        for (const auto& entry : entries)
            if (has_key(director_keys(), entry.key)) apply_to_routers(entry);

        for (const auto& entry : entries) {
            const auto table = std::ranges::find(local_sections(), entry.key, &LocalSection::name);
            if (table != local_sections().end())
                apply_table(entry, *table);
            else if (entry.key != "interfaces" && !has_key(director_keys(), entry.key))
                refuse_in_section(entry);
        }
    }

private:
    bool is_table(const Entry& entry) {
        if (std::holds_alternative<Table>(entry.value.data)) return true;
        report_.add(entry.value.place, fmt::format("`{}` is {}, expected a table", entry.key, show(entry.value)));
        return false;
    }

    void apply_interfaces(const Entry& names) {
        if (!is_table(names)) return;
        for (const auto& entry : entries_in(&names.value))
            if (!read_value(director_keys().front(), entry.value, report_)) return;
        rename_interfaces({}, file_, names.value);
    }

    void apply_to_routers(const Entry& entry) {
        for (auto& router : entries_in(value_in(file_, "virtual_router")))
            if (entry.key != "priority" || value_in(router.value, "preferred") == nullptr) put(router.value, entry);
    }

    void apply_table(const Entry& table, const LocalSection& kind) {
        if (!is_table(table)) return;
        if (value_in(file_, kind.name) == nullptr) put(file_, {table.key, table.place, {table.place, Table{}}});
        auto& shared = *value_in(file_, kind.name);
        if (!kind.is_named) {
            apply_keys(table, shared, *kind.members, table.key);
            return;
        }

        for (const auto& each : entries_in(&table.value)) {
            const auto header = fmt::format("{}.{}", kind.name, toml_header(each.key));
            if (!is_table(each)) continue;
            if (auto* object = value_in(shared, each.key))
                apply_keys(each, *object, *kind.members, header);
            else
                report_.add(each.place, fmt::format("there is no [{}]; define it, or correct this name", header));
        }
    }

    void apply_keys(const Entry& own, Value& shared, const Members& members, const std::string& header) {
        const auto keys = local_keys(members);
        for (const auto& entry : entries_in(&own.value)) {
            if (entry.key == "priority" && value_in(shared, "preferred") != nullptr)
                report_.add(entry.place, fmt::format("`preferred` of [{}] sets the priorities; remove it, or this "
                                                     "`priority`",
                                                     header));
            else if (has_key(keys, entry.key))
                put(shared, entry);
            else if (header == "cluster" && entry.key == "name")
                report_.add(entry.place,
                            fmt::format("[{}] has the name of the director already; remove `name`", where_));
            else if (has_key(members.keys(), entry.key))
                refuse_shared(entry, fmt::format("to [{}]", header));
            else
                refuse_unknown(entry, fmt::format("{}.{}", where_, header), keys, {});
        }
    }

    void refuse_in_section(const Entry& entry) {
        if (has_key(model::router_members().keys(), entry.key)) {
            refuse_shared(entry, "to [virtual_router.NAME]");
            return;
        }

        const auto is_it = [&entry](const Section& each) {
            return each.name.substr(0, each.name.find('.')) == entry.key;
        };
        if (std::holds_alternative<Table>(entry.value.data) && std::ranges::any_of(sections(), is_it)) {
            refuse_shared(entry, fmt::format("out of [{}]", where_));
            return;
        }

        std::vector<std::string_view> more{"interfaces"};
        for (const auto& table : local_sections())
            more.push_back(table.name);
        refuse_unknown(entry, where_, director_keys(), std::move(more));
    }

    void refuse_shared(const Entry& entry, std::string_view whither) {
        report_.add(entry.place, fmt::format("`{}` must be the same on all directors; move it {}", entry.key, whither));
    }

    void refuse_unknown(const Entry& entry, std::string_view header, std::span<const KeySpec> keys,
                        std::vector<std::string_view> names) {
        for (const auto& key : keys)
            names.push_back(key.key);
        report_.add(entry.place, fmt::format("unknown key {} in [{}]{}", in_quotes(entry.key), header,
                                             hint_for_key(entry.key, names)));
    }

    const Entry& section_;
    Value& file_;
    Report& report_;
    std::string where_;
};

void apply_preferred(Value& file, std::string_view director, Report& report) {
    for (auto& router : entries_in(value_in(file, "virtual_router"))) {
        const auto* preferred = value_in(router.value, "preferred");
        if (preferred == nullptr) continue;

        const Value usual{preferred->place, std::int64_t{VirtualRouter{}.priority.value()}};
        const auto* written = value_in(router.value, "priority");
        const auto& [place, data] = written != nullptr ? *written : usual;
        const auto* priority = std::get_if<std::int64_t>(&data);
        if (priority == nullptr || *priority < 1 || *priority > kHighestPriority + 1) continue;  // build() reports it

        if (*priority >= kHighestPriority)
            report.add(place, fmt::format("`priority` is {}, expected less than {}, so that `preferred` can raise it",
                                          *priority, kHighestPriority));
        else if (names_director(text_in(preferred), director))
            put(router.value, {"priority", place, {place, std::min(*priority + kPreference, kHighestPriority)}});
    }
}

Table take_directors(Value& file, Report& report) {
    auto* value = value_in(file, "director");
    if (value == nullptr) return {};

    Table directors;
    if (auto* table = std::get_if<Table>(&value->data))
        directors = std::move(*table);
    else
        report.add(value->place, fmt::format("`director` is {}, expected tables [director.NAME]", show(*value)));
    std::erase_if(std::get<Table>(file.data), [](const Entry& entry) { return entry.key == "director"; });

    if (directors.size() > kMaxDirectors) {
        report.add(directors[kMaxDirectors].place,
                   fmt::format("there are {} directors, expected at most {}", directors.size(), kMaxDirectors));
        directors.resize(kMaxDirectors);
    }
    for (const auto& entry : directors)
        if (entry.key.empty() || entry.key.size() > kMaxName || !consists_of(entry.key, kNameChars))
            report.add(entry.place, fmt::format("{} is not a valid name, expected 1 to {} characters from [{}]",
                                                in_quotes(entry.key), kMaxName, kNameChars));
    return directors;
}

OtherDirector other_director(const Entry& section, const Value& file, Report& report) {
    OtherDirector out{section.key, {file.place, Table{}}};
    for (const auto& entry : entries_in(&file))
        if (entry.key != "virtual_service" || value_in(section.value, entry.key) != nullptr) put(out.file, entry);
    DirectorSection(section, out.file, report).apply();
    apply_preferred(out.file, section.key, report);
    return out;
}

}  // namespace

bool names_director(std::string_view written, std::string_view director) {
    return !written.empty() && (written == director || written == director.substr(0, director.find('.')));
}

std::set<std::string> named_directors(const Value& file) {
    std::set<std::string> out;
    for (const auto& section : entries_in(value_in(file, "director")))
        out.emplace(section.key);
    for (const auto& router : entries_in(value_in(file, "virtual_router")))
        out.emplace(text_in(value_in(router.value, "preferred")));
    out.erase("");
    return out;
}

std::span<const LocalSection> local_sections() {
    static const std::array kSections{LocalSection{"virtual_router", &model::router_members(), true},
                                      LocalSection{"virtual_service", &model::service_members(), true},
                                      LocalSection{"sync", &model::sync_members()},
                                      LocalSection{"cluster", &model::cluster_members()},
                                      LocalSection{"metrics", &model::metrics_members()},
                                      LocalSection{"notify", &model::notify_members()}};
    return kSections;
}

std::vector<KeySpec> local_keys(const Members& members) {
    std::vector<KeySpec> out;
    for (const auto& key : members.keys())
        if (members.access(key).local) out.emplace_back(key).required = false;
    return out;
}

std::span<const KeySpec> director_keys() {
    static const auto keys = local_keys(model::router_members());
    LVS_ASSERT(keys.front().key == "interface");
    return keys;
}

void hide_interface_names(VirtualRouter& router) {
    const auto hide = [](std::string& name) {
        if (!name.empty()) name.replace(0, name.find(':'), kSomeInterface);
    };

    for (auto* list : {&router.addresses, &router.excluded})
        for (auto& address : *list) {
            hide(address.device);
            hide(address.label);
        }
    for (auto& route : router.routes)
        hide(route.device);
    for (auto& rule : router.rules) {
        hide(rule.input);
        hide(rule.output);
    }
}

std::vector<OtherDirector> choose_director(Value& file, std::string_view name, Report& report) {
    const auto directors = take_directors(file, report);
    const auto* cluster = value_in(file, "cluster");
    const auto written = text_in(cluster != nullptr ? value_in(*cluster, "name") : nullptr);
    const std::string director(written.empty() ? name : written);
    const auto* own = find(directors, director);
    if (own == nullptr) own = find(directors, director.substr(0, director.find('.')));

    std::vector<OtherDirector> others;
    for (const auto& section : directors)
        if (&section != own) others.push_back(other_director(section, file, report));

    if (own != nullptr) DirectorSection(*own, file, report).apply();
    apply_preferred(file, director, report);
    if (own == nullptr && !directors.empty() && !director.empty())
        report.warn(directors.front().place,
                    fmt::format("this director is {} and has no [director.NAME], so it takes the defaults; correct "
                                "the name, or add an empty [director.{}]",
                                in_quotes(director), toml_header(director)));
    return others;
}

}  // namespace lvs::config
