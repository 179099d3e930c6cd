// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_config: from TOML text to a valid Config, or to every error in it.
//
//   text --parse.cpp--> Value tree --read, build--> Draft --validate--> Config --print--> text
//         (toml++: here only)      (by the KeySpec tables)   (cross checks)
//
// `lvsd --check` calls load(), as lvsd does. All errors are reported at once, each with its place in the file.
// Nothing here looks at the system: a configuration can name an interface that does not exist yet.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/config/model/impact.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/config/model/states.hpp"

namespace lvs::config {

using namespace model;
using lvs::to_string;  // the to_string() functions below would hide it
using model::to_string;

inline constexpr std::size_t kMaxFileSize = 16U << 20U;

struct Diagnostic {
    std::string file;
    std::uint32_t line = 0;  // from 1; 0 = the file as a whole
    std::uint32_t column = 0;
    std::string message;                   // the error, and the expected value or the remedy
    std::string command{};                 // a shell command that fixes the error; may be empty
    Audience audience = Audience::admins;  // `message` may quote any part of the file
    model::HostFault host_fault = model::HostFault::none;
    std::string blocked_service{};  // this machine may stop its clients; empty: the error is of another kind
    friend auto operator<=>(const Diagnostic&, const Diagnostic&) = default;
};

// Returns "file:line:column: message", or "file: message" for an error of the file as a whole.
// A `command` follows after "; to fix it: ".
[[nodiscard]] std::string to_string(const Diagnostic& diagnostic);

// Returns the text of to_string(), but a reader who may not see the message gets only its place.
[[nodiscard]] std::string text_for(Audience reader, const Diagnostic& diagnostic);

// Returns an error of a file as a whole that everybody may read. The message must have no value of a secret key.
[[nodiscard]] Diagnostic public_error(std::string file, std::string message);

// The files a configuration was read from. While they are unchanged, they need not be read again.
struct Sources {
    struct File {
        std::string path, text;
        std::string name{};     // the path as the configuration has it; empty: the main file
        bool is_named = false;  // a check names it
    };
    std::vector<File> files;  // the main file first
    // The patterns of `include`, each with the files that it has matched.
    std::vector<std::pair<std::string, std::vector<std::string>>> patterns;
    std::string director{};                       // the argument of load()
    std::vector<std::string> written_patterns{};  // the same patterns, as the main file has them
    std::set<std::string> named_directors{};      // by `preferred` and [director.NAME]
};

// Whether a name in `preferred` or [director.NAME] means the director with this name or host name.
// The name must equal `director`, or its part before the first dot. An empty name means nobody.
[[nodiscard]] bool names_director(std::string_view written, std::string_view director);

// Returns the paths that match a shell pattern, sorted. For a folder that it cannot list it returns that folder's
// pattern, so that the caller gets an error when it reads that path.
[[nodiscard]] std::vector<std::string> files_matching(const std::string& pattern);

// The patterns of `include` in the text of a main file, as it has them. Empty also if the text is no valid TOML.
[[nodiscard]] std::vector<std::string> included_patterns(std::string_view text);

// Reads the main file. It also reads a pipe, and stops one byte after kMaxFileSize. The context of an error is its
// whole reason. The operator names this file on the command line, so the rule of resolved_path.hpp does not apply.
[[nodiscard]] Result<std::string> read_main_file(const std::string& path);

// Reads an included file by the rule of resolved_path.hpp. It stops one byte after kMaxFileSize, which is no error
// here. The context of an error is its whole reason.
[[nodiscard]] Result<std::string> read_included_file(const std::string& path);

// Whether the mode of the file or of a folder above it keeps other users out. False if it does not exist.
[[nodiscard]] bool is_restricted(const std::string& path);

// Reads the files and matches the patterns again, and returns whether nothing has changed. Returns false if a file
// cannot be read, or if `sources` has no files.
[[nodiscard]] bool is_current(const Sources& sources);

struct Loaded {
    std::optional<Config> config;         // absent exactly when there are diagnostics
    std::vector<Diagnostic> diagnostics;  // by line, then column
    std::vector<Diagnostic> warnings;     // settings that are valid but should be changed
    Sources sources;                      // parse() sets only `named_directors`
};

// Reads a file that the configuration names, such as a certificate. The error's context says why it cannot be read.
using ReadFile = std::function<Result<std::string>(const std::string& path)>;

// Parses and validates one text. Returns the configuration, or else all errors as diagnostics. `file` is only the name
// in them; parse() does not follow `include`.
// `kinds` are the checker kinds a check may name, with their keys. Without `read_file`, a key that names a file is an
// error. `director` is the name or the host name of this director, unless the file has `name` in [cluster]. It selects
// [director.NAME] and `preferred`.
[[nodiscard]] Loaded parse(std::string_view text, std::string_view file, std::span<const KindSpec> kinds,
                           const ReadFile& read_file = {}, std::string_view director = {});

// The texts of files, by path.
using Texts = std::map<std::string, std::string>;

// Reads the file, the files it includes and the files that its checks name, then does the same as parse(). A file that
// cannot be read is one error. So is an `include` without wildcards that matches no file.
// With `instead`, `include` matches only the paths in it. Any other file comes from the disk only if `instead` lacks
// it.
[[nodiscard]] Loaded load(const std::string& path, std::span<const KindSpec> kinds, std::string_view director = {},
                          const Texts* instead = nullptr);

// Gives a service, as the file has it, an entry for the servers that commands add to a route (model::own_list_name()).
// `route` is a name_of(); empty: all routes with servers, if they have the same ones. An error changes nothing, and its
// context is a sentence for the operator.
//
// The entry has the settings of VirtualService::added_servers. That is absent if they are those of the service, with
// the checks that all its servers share.
[[nodiscard]] Result<void> add_own_list(model::VirtualService& service, std::string_view route);

// Judges the servers that commands add to a service by the rules of the file.
class AddedServerRules {
public:
    // `service` is as the file has it. With `kinds`, a server without a port is refused if its check needs one.
    explicit AddedServerRules(const model::VirtualService& service, std::span<const KindSpec> kinds = {});

    // Fails, with a sentence for the operator, if the file could not have a server with this address.
    [[nodiscard]] Result<void> validate(const Endpoint& address) const;

private:
    model::VirtualService service_;  // without its servers
    model::RealServer settings_;
    std::span<const KindSpec> kinds_;
};

// The effective configuration as TOML, every default written out. parse(print_effective(c)) == c.
[[nodiscard]] std::string print_effective(const Config& config, std::span<const KindSpec> kinds);

// A comment for print_brief(). It is printed above its key. If the key is empty or not printed, it goes above the
// table. If the table is empty or not printed, it goes at the top of the file.
struct Comment {
    std::string table;  // "virtual_router.web", without the quotes that TOML wants for some names
    std::string key;
    std::string text;  // print_brief() wraps it
};

// The configuration as a person would write it: without defaults, and in the short forms. parse(print_brief(c)) == c.
[[nodiscard]] std::string print_brief(const Config& config, std::span<const KindSpec> kinds,
                                      std::span<const Comment> comments = {});

// Names of the objects that a reload changes; each list is in the order of the file. An object that only moved within
// the file is not a change.
struct NameChanges {
    std::vector<std::string> added, removed, changed;
    [[nodiscard]] bool empty() const { return added.empty() && removed.empty() && changed.empty(); }
    friend bool operator==(const NameChanges&, const NameChanges&) = default;
};
struct Changes {
    bool global = false;
    NameChanges routers;
    NameChanges services;
    NameChanges sync_groups;
    NameChanges trackers;
    NameChanges providers{};
    [[nodiscard]] bool empty() const {
        return !global && routers.empty() && services.empty() && sync_groups.empty() && trackers.empty() &&
               providers.empty();
    }
    friend bool operator==(const Changes&, const Changes&) = default;
};

// The value of a new part whose keys all have their defaults.
inline constexpr std::string_view kOnlyDefaults = "{}";

// A key that has another value, or a part that comes or goes. Values are written as in the file, or are kHidden.
// The value of a new part is an inline table of its keys that differ from their defaults.
struct KeyChange {
    std::string part;  // "global", "server 10.0.0.1:80", "check", "route example.org/"; empty: the object itself
    std::string key;   // empty: the part as a whole
    std::string before, after;  // empty: not set, or not there
    Impact impact = Impact::visible;
    bool is_local = false;  // the directors of a cluster may have different values
    bool needs_restart = false;
};

// Returns one line for people: "check: port: 80 -> 8080". An empty value is shown as "default". A part that comes or
// goes is "+ PART VALUE" or "- PART".
[[nodiscard]] std::string to_string(const KeyChange& change);

// Returns the keys of a router or a service that differ. `before` is null for a new object. `kinds` has the defaults of
// the checks. `reader` is admins or everybody; a value that it may not see becomes kHidden.
[[nodiscard]] std::vector<KeyChange> changed_keys(const VirtualRouter* before, const VirtualRouter& after,
                                                  std::span<const KindSpec> kinds, Audience reader);
[[nodiscard]] std::vector<KeyChange> changed_keys(const VirtualService* before, const VirtualService& after,
                                                  std::span<const KindSpec> kinds, Audience reader);

// Returns the keys that differ outside of the routers and the services.
[[nodiscard]] std::vector<KeyChange> changed_keys(const Config& before, const Config& after, Audience reader);

// Calls take(object, key, text) for every setting that should be the same on all directors of a cluster and is not the
// default: ("service www", "scheduler", "\"mh\""). It also calls take() once with an empty key for each named object.
// The settings of a server have its service as `object`. `key` points to a literal.
using TakeSetting = std::function<void(std::string_view object, std::string_view key, std::string_view text)>;
void each_shared_setting(const Config& config, std::span<const KindSpec> kinds, const TakeSetting& take);

// Compares the objects of two configurations by their names.
// A renamed object is removed and added. `global` is true if any section without a name differs, such as [cluster].
[[nodiscard]] Changes diff(const Config& before, const Config& after);

// Returns one line for the log: "services: +a -b ~c", or "no change". It names at most 20 objects of each kind.
[[nodiscard]] std::string to_string(const Changes& changes);

// The tables behind the parser; the manual and the schema are made from them.
struct Section {
    std::string_view name;  // "virtual_router.NAME"
    std::string_view doc;
    std::span<const KeySpec> keys;
    std::string_view keys_of = {};  // the section that describes these keys; empty: this one
    std::string_view title = {};    // for a value of a key: "A server"; empty: it is a table of the file
};

// Returns all sections of lvsd.toml. The list is static.
[[nodiscard]] std::span<const Section> sections();

// JSON Schema (draft 2020-12) for editors and CI: keys, types, ranges, defaults; not the cross checks.
[[nodiscard]] std::string json_schema(std::span<const KindSpec> kinds);

// lvsd.toml(5) in roff.
[[nodiscard]] std::string manual(std::span<const KindSpec> kinds);

}  // namespace lvs::config
