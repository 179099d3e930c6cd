// SPDX-License-Identifier: GPL-2.0-or-later
//
// Text -> Value tree. This is the only file that includes toml++. toml++ stops at the first syntax error; all other
// errors are reported together.
//
// These macros are documented options of toml++. Its assertions do nothing, so an invalid file gets the normal error.
// With NDEBUG they would become assumptions of the optimiser.
#undef NDEBUG
#define TOML_ASSERT(expression) static_assert(true)
#define TOML_EXCEPTIONS 0
#define TOML_HEADER_ONLY 1
#define TOML_ENABLE_FORMATTERS 0
#define TOML_MAX_NESTED_VALUES 32

#include <fmt/core.h>
#include <toml++/toml.h>

#include <algorithm>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

static_assert(TOML_MAX_NESTED_VALUES == kMaxNestedValues);

Place place_of(const toml::source_region& source, std::uint32_t file) {
    return {source.begin.line, source.begin.column, file};
}

Value convert(toml::node& node, std::uint32_t file);

// Frees each node after converting it, so that a large file never has two whole trees in memory.
List convert_list(toml::array&& array, std::uint32_t file) {
    List out;
    out.reserve(array.size());
    for (auto& node : array)
        out.push_back(convert(node, file));
    array.clear();
    return out;
}

// toml++ orders a table by key; we want the order of the file.
Table convert_table(toml::table&& table, std::uint32_t file) {
    std::vector<std::pair<Place, toml::table::iterator>> order;
    order.reserve(table.size());
    for (auto at = table.begin(); at != table.end(); ++at)
        order.emplace_back(place_of(at->first.source(), file), at);
    std::ranges::sort(order, {}, &decltype(order)::value_type::first);

    Table entries;
    entries.reserve(order.size());
    for (const auto& [place, at] : order) {
        entries.push_back({std::string(at->first.str()), place, convert(at->second, file)});
        table.erase(at);
    }
    return entries;
}

Value convert(toml::node& node, std::uint32_t file) {
    Value out{place_of(node.source(), file), Other{"nothing"}};
    if (auto* table = node.as_table()) out.data = convert_table(std::move(*table), file);
    if (auto* array = node.as_array()) out.data = convert_list(std::move(*array), file);
    if (auto* text = node.as_string()) out.data = std::move(text->get());
    if (const auto* number = node.as_integer()) out.data = number->get();
    if (const auto* truth = node.as_boolean()) out.data = truth->get();
    if (node.is_floating_point()) out.data = Other{"a number with a fraction"};
    if (node.is_date() || node.is_time() || node.is_date_time()) out.data = Other{"a date or time"};
    return out;
}

// toml++ says "Error while parsing decimal integer: expected digit, saw 's'".
std::string explain(std::string_view description) {
    constexpr std::string_view kPrefix = "Error while parsing ";
    constexpr std::string_view kTwice = "cannot redefine existing ";
    if (description.starts_with(kPrefix)) description.remove_prefix(kPrefix.size());

    if (const auto twice = description.find(kTwice); twice != std::string_view::npos) {
        const auto rest = description.substr(twice + kTwice.size());
        const auto first = rest.find('\'');
        const auto last = rest.rfind('\'');
        if (first != std::string_view::npos && last > first)
            return fmt::format("`{}` is defined twice", rest.substr(first + 1, last - first - 1));
    }

    std::string message = fmt::format("not valid TOML: {}", description);
    if (description.starts_with("inline table") && (description.ends_with("'\\n'") || description.ends_with("'\\r'")))
        return message +
               " ({ ... } must be on one line; write a long one as a section, such as [[virtual_service.NAME.routes]])";
    for (const std::string_view what :
         {"boolean", "decimal integer", "floating-point", "time", "date", "value: could not"})
        if (description.starts_with(what)) return message + " (put text, addresses and durations in quotes)";
    return message;
}

std::string_view without_bom(std::string_view text) {
    return text.starts_with("\xEF\xBB\xBF") ? text.substr(3) : text;
}

// ---- a text -----------------------------------------------------------------------------------------------

// Every director reports the errors in the sections of the others. `own` lends them its services.
void check_other(const OtherDirector& other, Draft& own, std::span<const KindSpec> kinds, const ReadFile& read_file,
                 Report& report) {
    report.set_suffix(fmt::format(" (on director {})", other.name));
    auto draft = build(other.file, kinds, read_file, report);
    const bool borrows = draft.services.empty();
    if (borrows) std::swap(draft.services, own.services);
    find_routers(draft);
    validate(draft, kinds, report);
    if (borrows) std::swap(draft.services, own.services);
}

Loaded conclude(std::vector<Value> files, std::span<const KindSpec> kinds, const ReadFile& read_file,
                std::string_view director, Report& report) {
    auto whole = expand(std::move(files), report);
    auto named = named_directors(whole);
    const auto others = choose_director(whole, director, report);

    auto draft = build(whole, kinds, read_file, report);
    find_routers(draft);
    choose_on_failure(draft);
    validate(draft, kinds, report);
    for (const auto& other : others)
        check_other(other, draft, kinds, read_file, report);

    Loaded loaded{std::nullopt, report.take(), report.take_warnings(), {}};
    loaded.sources.named_directors = std::move(named);
    if (loaded.diagnostics.empty()) loaded.config = finish(std::move(draft));
    return loaded;
}

// ---- files ------------------------------------------------------------------------------------------------

std::string unreadable(const Error& error) {
    return fmt::format("cannot be read: {}", error.context);
}

std::vector<std::string> patterns_in(const Table::value_type& include, Report& report) {
    const Value only{include.place, Table{include}};
    const auto fields = read_fields(only, "the file", top_keys(), report);
    const auto* patterns = fields.get<std::vector<std::string>>("include");
    return patterns != nullptr ? *patterns : std::vector<std::string>();
}

// Reads the file, the files it includes, and the files that its checks name.
class FileReader {
public:
    FileReader(const std::string& path, std::span<const KindSpec> kinds, const Texts* instead)
        : path_(path), kinds_(kinds), instead_(instead), report_(path) {}

    Loaded read(std::string_view director) {
        sources_.director = director;
        add_toml_file(path_, "", 0);
        if (!files_.empty()) follow_includes();
        if (files_.empty()) return {std::nullopt, report_.take(), {}, {}};

        const auto read_named = [this](const std::string& path) {
            auto text = is_given(path) ? instead_->at(path) : read_named_file(path);
            if (text) sources_.files.push_back({path, *text, path, true});
            return text;
        };
        auto loaded = conclude(std::move(files_), kinds_, read_named, director, report_);
        // lvsd-acme reads this file itself, and reports its errors. As a source it gets to the other directors.
        if (loaded.config && !loaded.config->acme.ca_file.empty()) (void)read_named(loaded.config->acme.ca_file);

        sources_.named_directors = std::move(loaded.sources.named_directors);
        loaded.sources = std::move(sources_);
        return loaded;
    }

private:
    [[nodiscard]] bool is_given(const std::string& path) const {
        return instead_ != nullptr && instead_->contains(path);
    }

    void add_toml_file(const std::string& path, const std::string& name, std::uint32_t number) {
        const auto read_text = name.empty() ? read_main_file : read_included_file;
        auto text = is_given(path) ? instead_->at(path) : read_text(path);
        if (!text) {
            report_.add({0, 0, number}, unreadable(text.error()), Audience::everybody);
            return;
        }

        auto value = read_toml(*text, report_, number);
        sources_.files.push_back({path, std::move(*text), name});
        if (!value) return;

        if (const auto* entry = find(std::get<Table>(value->data), "include"); entry != nullptr && number != 0)
            report_.add(entry->place, "an included file cannot include other files; remove `include`");
        files_.push_back(std::move(*value));
    }

    void follow_includes() {
        const auto* entry = find(std::get<Table>(files_.front().data), "include");
        if (entry == nullptr) return;

        const auto slash = path_.rfind('/');
        const auto folder = slash == std::string::npos ? std::string() : path_.substr(0, slash + 1);
        const auto place = entry->value.place;
        for (const auto& written : patterns_in(*entry, report_)) {
            const auto pattern = written.starts_with('/') ? written : folder + written;
            auto matches = instead_ != nullptr ? texts_matching(pattern, *instead_) : files_matching(pattern);
            const auto& found = sources_.patterns.emplace_back(pattern, std::move(matches)).second;
            sources_.written_patterns.push_back(written);

            const bool has_wildcard = pattern.find_first_of("*?[") != std::string::npos;
            if (found.empty() && !has_wildcard)
                report_.add(place, fmt::format("included file {} does not exist", in_quotes(pattern)));
            for (const auto& path : found)
                add_toml_file(path, path.substr(pattern.size() - written.size()), report_.add_file(path));
        }
    }

    const std::string& path_;
    std::span<const KindSpec> kinds_;
    const Texts* instead_;
    Report report_;
    std::vector<Value> files_;
    Sources sources_;
};

}  // namespace

std::optional<Value> read_toml(std::string_view text, Report& report, std::uint32_t file) {
    if (text.size() > kMaxFileSize) {
        report.add({0, 0, file}, fmt::format("the file has {} bytes, expected at most {}", text.size(), kMaxFileSize));
        return std::nullopt;
    }
    if (const auto error = prescan(without_bom(text))) {
        report.add({error->place.line, error->place.column, file}, error->message);
        return std::nullopt;
    }

    auto parsed = toml::parse(text);
    if (!parsed) {
        report.add(place_of(parsed.error().source(), file), explain(parsed.error().description()));
        return std::nullopt;
    }
    return convert(parsed.table(), file);
}

std::vector<std::string> included_patterns(std::string_view text) {
    Report ignored("");
    const auto root = read_toml(text, ignored);
    const auto* entry = root ? find(std::get<Table>(root->data), "include") : nullptr;
    return entry != nullptr ? patterns_in(*entry, ignored) : std::vector<std::string>();
}

Loaded parse(std::string_view text, std::string_view file, std::span<const KindSpec> kinds, const ReadFile& read_file,
             std::string_view director) {
    Report report(file);
    auto root = read_toml(text, report);
    if (!root) return {std::nullopt, report.take(), {}, {}};
    std::vector<Value> files;
    files.push_back(std::move(*root));
    return conclude(std::move(files), kinds, read_file, director, report);
}

Loaded load(const std::string& path, std::span<const KindSpec> kinds, std::string_view director, const Texts* instead) {
    return FileReader(path, kinds, instead).read(director);
}

}  // namespace lvs::config
