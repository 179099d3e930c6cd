// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_config: the file as a tree of values, each with its place. parse.cpp makes it from the tree of toml++,
// so no other file includes toml++. It exists during one parse().
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/base/suggest.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/config/model/keys.hpp"
#include "lvsd/config/model/pools.hpp"

namespace lvs::config {

struct Place {  // from 1; line 0 = the file as a whole
    std::uint32_t line = 0;
    std::uint32_t column = 0;
    std::uint32_t file = 0;  // 0 = the main file, then the included files in their order
    friend auto operator<=>(const Place&, const Place&) = default;
};

struct Value;
struct Entry;
using List = std::vector<Value>;
using Table = std::vector<Entry>;  // in the order of the file; TOML makes sure that keys are unique

struct Other {  // a TOML type that no key accepts
    std::string_view name;
};

struct Value {
    Place place;
    std::variant<std::string, bool, std::int64_t, Other, List, Table> data;
};

struct Entry {
    std::string key;
    Place place;
    Value value;
    bool is_inherited = false;  // expand() has copied it from [service_defaults]
};

// Returns the entry with this key, or null if there is none. The search is linear, so loop over a large table instead.
[[nodiscard]] const Entry* find(const Table& table, std::string_view key);

// The value as a message shows it: "text", 42, a list.
[[nodiscard]] std::string show(const Value& value);

// Returns the text in double quotes, for a message. It is shortened, and its control characters are escaped.
[[nodiscard]] std::string in_quotes(std::string_view text);

// Returns the names with commas between them, each in the given quotes: `"a", "b"`.
[[nodiscard]] std::string listed(std::span<const std::string_view> names, char quote);

// Collects diagnostics, each once; after kMaxDiagnostics it only counts.
class Report {
public:
    static constexpr std::size_t kMaxDiagnostics = 1000;

    // `file` is the name of the main file, which gets the number 0.
    explicit Report(std::string_view file) : files_{std::string(file)} {}

    // Registers a file. Returns its number for Place::file.
    std::uint32_t add_file(std::string_view file);

    // "line 7", or "line 7 of FILE" when `from` is in another file.
    [[nodiscard]] std::string where(Place place, Place from) const;

    // New messages end with this text. It does not count in the search for duplicates.
    void set_suffix(std::string suffix) { suffix_ = std::move(suffix); }

    // Reports an error. The same message at the same place is listed only once.
    void add(Place place, std::string message, Audience audience = Audience::admins);

    // An error in defaults or in a group is found once for each user. Only `fault` identifies it.
    struct Parts {
        std::string table, fault, hint{};  // the message is all three
    };

    // Reports an error like add(), but does not list it if this place already has one with the same `fault`.
    void add_once(Place place, const Parts& message, Audience audience = Audience::admins);

    // Whether an error was listed for exactly this place. Warnings do not count.
    [[nodiscard]] bool has_error_at(Place place) const;

    // Reports a warning, which does not make the file invalid. The same message at the same place is listed only once.
    void warn(Place place, std::string message);

    // Returns the number of errors so far, including the repeated ones and those beyond kMaxDiagnostics.
    [[nodiscard]] std::size_t count() const { return diagnostics_.size() + suppressed_ + repeated_; }

    // Whether kMaxDiagnostics errors are listed, so that further ones are only counted.
    [[nodiscard]] bool full() const { return diagnostics_.size() >= kMaxDiagnostics; }

    // Removes and returns the errors, sorted by file, line and column. If some were beyond kMaxDiagnostics, a last
    // diagnostic says how many.
    [[nodiscard]] std::vector<Diagnostic> take();

    // Removes and returns the warnings, sorted by file, line and column.
    [[nodiscard]] std::vector<Diagnostic> take_warnings() { return sorted(warnings_); }

private:
    struct Noted {
        Place place;
        std::string message;
        Audience audience = Audience::admins;
    };
    std::vector<std::string> files_;
    std::string suffix_;
    [[nodiscard]] std::vector<Diagnostic> sorted(std::vector<Noted>& notes) const;
    std::vector<Noted> diagnostics_;
    std::vector<Noted> warnings_;
    std::set<std::pair<Place, std::string>> reported_, warned_;
    std::size_t suppressed_ = 0;  // because there are too many
    std::size_t repeated_ = 0;
};

// Deeper keys and values are refused before toml++ reads the text, because it recurses over them.
inline constexpr std::size_t kMaxKeyParts = 16;
inline constexpr std::size_t kMaxNestedValues = 32;
struct ScanError {
    Place place;
    std::string message;
};

// Finds the first key with more than kMaxKeyParts parts, or the first misplaced character that is not ASCII.
// Returns nothing if there is neither. It finds no other errors of syntax.
[[nodiscard]] std::optional<ScanError> prescan(std::string_view text);

// Parses the text of one file, whose number for Place::file is `file`. Returns nothing after it has reported an error.
[[nodiscard]] std::optional<Value> read_toml(std::string_view text, Report& report, std::uint32_t file = 0);

// ---- a table read by its key table ------------------------------------------------------------------------

// The values of a table that belong to no member of the model.
struct Fields {
    const Table* table = nullptr;  // null: the file has a string instead ("10.0.0.1:80")
    Place place;
    Params values;                        // keys without a member, and MoreKeys::defaults; no key with an error
    std::vector<std::string_view> wrong;  // keys whose values could not be read

    // Returns the entry of `values`. Null: there is none, or it has another type than T.
    template <class T>
    [[nodiscard]] const T* get(std::string_view key) const {
        return param<T>(values, key);
    }

    // Returns the entry of `values`, or `otherwise` if there is none of type T.
    template <class T>
    [[nodiscard]] T get_or(std::string_view key, T otherwise) const {
        const T* found = get<T>(key);
        return found ? *found : otherwise;
    }

    // Whether the table has the key, even with an invalid value. A default does not count.
    [[nodiscard]] bool given(std::string_view key) const { return table && find(*table, key); }

    // Whether the table has the key with a value that could not be read. The error is already reported.
    [[nodiscard]] bool is_wrong(std::string_view key) const;

    [[nodiscard]] Place place_of(std::string_view key) const;  // the place of the key's value, or else of the table
};

// Returns the defaults by key, without those of keys with `is_left_unset`. Asserts that each default is valid.
[[nodiscard]] Params defaults_of(std::span<const KeySpec> keys);

// Reads a table by its keys, and reports unknown, missing and invalid ones. Structural keys are accepted but not read.
// It adds no defaults. `where` names the table in messages: "[virtual_router.web]".
// Asserts that `value` is a table. The result points into `value`.
[[nodiscard]] Fields read_fields(const Value& value, std::string_view where, std::span<const KeySpec> keys,
                                 Report& report);

// Further keys without members, and their defaults.
struct MoreKeys {
    std::span<const KeySpec> keys;
    const Params* defaults = nullptr;
};

// Reads a table, and reports unknown, missing and invalid keys. It stores the valid value of a key with a member in
// `object`, and returns the values of the other keys. `object` must have the type that `members` describes.
// Asserts that `value` is a table. The result points into `value`.
[[nodiscard]] Fields read_object(void* object, const Members& members, const Value& value, std::string_view where,
                                 Report& report, MoreKeys more = {});

// Reads one value by the rules of its key, which must not be structural. Returns nothing after reporting an error.
[[nodiscard]] std::optional<ParamValue> read_value(const KeySpec& key, const Value& value, Report& report);

// An item in a list of ValueType::items is a table or a string. The string has the value of the main key, then further
// keys with their values ("198.51.100.0/24 via 192.0.2.1 table 100").
struct ItemSpec {
    std::string_view section;
    std::string_view main;     // the key a string begins with; empty: none
    std::string_view noun;     // "routes such as ...": for messages and the manual
    std::string_view pattern;  // regular expression of the string, for the JSON Schema
    const Members& (*members)();
    [[nodiscard]] std::span<const KeySpec> keys() const { return members().keys(); }
};
[[nodiscard]] std::span<const ItemSpec> item_specs();

// Returns the entry of item_specs() for this section. Asserts that there is one.
[[nodiscard]] const ItemSpec& item_spec(std::string_view section);

// Calls take(table, where) for each item of `key`. Strings are turned into tables first.
// It does nothing if `owner` lacks the key. It reports and skips an item that is neither a table nor a valid string,
// and the whole value if that is no list of an allowed length.
void each_item(const Fields& owner, const KeySpec& key, std::string_view where, Report& report,
               const std::function<void(const Value& table, std::string_view where)>& take);

// Returns the values that a key accepts, for messages and the manual: "an integer from 1 to 255".
[[nodiscard]] std::string expectation(const KeySpec& key);

// Whether the key has limits. It has none if `min` and `max` are both 0.
[[nodiscard]] bool has_range(const KeySpec& key);

// Splits the default of a list type, which is written "a, b".
[[nodiscard]] std::vector<std::string_view> split_list(std::string_view text);

// Whether every character of `text` is in `chars`, which may have ranges: "A-Za-z0-9._-". True for an empty text.
[[nodiscard]] bool consists_of(std::string_view text, std::string_view chars);

// ---- the key tables (sections.cpp); most are those of lvsd/config/model/keys.hpp ------------------------------

[[nodiscard]] std::span<const KeySpec> group_keys();
[[nodiscard]] std::span<const KeySpec> top_keys();  // keys outside of tables

// Calls visit(name, members, pointer to the member of Config) for each section that a file has only once. The reader,
// the printer, the JSON schema and diff() use this list, in this order.
void each_singleton(auto visit) {
    visit("global", model::global_members(), &Config::global);
    visit("notify", model::notify_members(), &Config::notify);
    visit("metrics", model::metrics_members(), &Config::metrics);
    visit("cluster", model::cluster_members(), &Config::cluster);
    visit("sync", model::sync_members(), &Config::sync);
    visit("announce", model::announce_members(), &Config::announcing);
    visit("acme", model::acme_members(), &Config::acme);
}

// ---- [director.NAME] and `preferred` (directors.cpp) ------------------------------------------------------

inline constexpr std::size_t kMaxDirectors = 32;
// A table of the file that [director.NAME] can have, too. There it has only its local keys (Access::local).
struct LocalSection {
    std::string_view name;
    const Members* members = nullptr;
    bool is_named = false;  // [name.NAME]
};

// Returns the tables that [director.NAME] can have. The list is static.
[[nodiscard]] std::span<const LocalSection> local_sections();

// Returns copies of the keys that may differ between directors (Access::local). None of the copies is required.
[[nodiscard]] std::vector<KeySpec> local_keys(const Members& members);

// Returns the local keys of a virtual router. Directly in [director.NAME] they apply to all routers.
[[nodiscard]] std::span<const KeySpec> director_keys();

// The directors compare their settings without the names of interfaces.
inline constexpr std::string_view kSomeInterface = "*";

// Puts kSomeInterface in place of each interface that the router's addresses, labels, routes and rules name. It does
// not change VirtualRouter::interface.
void hide_interface_names(VirtualRouter& router);

struct OtherDirector {
    std::string name;
    Value file;  // as that director reads it; without the services, unless its section changes them
};

// Returns the names in `preferred` and in [director.NAME].
[[nodiscard]] std::set<std::string> named_directors(const Value& file);

// Removes [director.NAME] from the result of expand(), and applies the section and the `preferred` of this director.
// Returns the file as each other director with a section reads it. Errors go to `report`.
// `name` in [cluster] overrides `name`. A director without a section keeps the shared settings.
[[nodiscard]] std::vector<OtherDirector> choose_director(Value& file, std::string_view name, Report& report);

// ---- all settings as a flat list, for diff.cpp (print.cpp) ------------------------------------------------

enum class Style : std::uint8_t { full, brief };  // brief: without the keys that have their defaults
struct Setting {
    std::string text;
    Audience audience = Audience::nobody;
    Impact impact = Impact::visible;
    bool is_local = false, needs_restart = false;
};
struct FlatPart {
    Impact impact = Impact::visible;  // when it comes or goes
    std::map<std::string, Setting> keys{};
};
using FlatSettings = std::map<std::string, FlatPart>;  // by KeyChange::part

// Returns the settings of the router as texts, by part and key. Secret values are not hidden.
[[nodiscard]] FlatSettings flat_settings(const VirtualRouter& router, std::span<const KindSpec> kinds, Style style);

// Returns the settings of the service as texts, by part and key. Secret values are not hidden.
[[nodiscard]] FlatSettings flat_settings(const VirtualService& service, std::span<const KindSpec> kinds, Style style);

// Returns the settings outside of routers and services as texts, by part and key. Secret values are not hidden.
[[nodiscard]] FlatSettings flat_settings(const Config& config, std::span<const KindSpec> kinds, Style style);

// ---- the file as objects, before the rules of validate.cpp ------------------------------------------------

struct CheckDraft {
    Check check;
    Place place;
};
struct GivenKey {
    std::string_view name;
    const KeyScope* scope = nullptr;
    Place place;
    bool is_inherited = false;
};

// Returns the keys in this table that apply only to some data planes. `fields.table` must not be null.
[[nodiscard]] std::vector<GivenKey> plane_keys(const Members& members, const Fields& fields);

struct ServerDraft {
    RealServer server;
    Place place;                                    // the place of its address
    std::optional<std::vector<CheckDraft>> checks;  // absent: the server uses the checks of the service
    bool address_known = false;                     // false: it could not be read, so no rule uses it
    bool forward_known = false;
    std::vector<GivenKey> keys{};  // from plane_keys()
};
using ServerReference = std::pair<std::string, Endpoint>;  // the host name and the address, as in PoolServer
struct ServiceDraft {
    VirtualService service;  // without servers
    Fields fields;
    std::shared_ptr<const Value> table;  // `fields` point here if some defaults were skipped
    bool match_known = false;
    std::vector<CheckDraft> checks;  // for servers without their own
    std::vector<Fields> routes;      // parallel to service.routes
    // `routes` point here, because a route in words has no table in the file.
    std::vector<std::shared_ptr<const Value>> route_tables;
    std::map<ServerReference, std::size_t> route_servers;  // indices into `servers`
    std::vector<ServerDraft> servers;
    std::optional<ServerDraft> sorry_server;
    ServerDraft added_servers;  // without an address
};
struct RouterDraft {
    VirtualRouter router;
    Fields fields;
    bool addresses_known = false;
    // Places of the items, in the order of the router's lists.
    std::vector<Place> address_places, excluded_places, route_places, rule_places, track_places, peer_places;
};
struct SyncGroupDraft {
    SyncGroup group;
    Fields fields;
};
struct TrackerDraft {
    Tracker tracker;
    Fields fields;
    bool kind_known = false;
};
struct Draft {
    Config config;  // only the providers and the sections of each_singleton(); finish() adds the lists below
    std::vector<RouterDraft> routers;
    std::vector<SyncGroupDraft> sync_groups;
    std::vector<TrackerDraft> trackers;
    std::vector<ServiceDraft> services;
    Fields witness{};
};

// ---- from values to drafts (build*.cpp, groups.cpp, witness.cpp) ------------------------------------------

// Reads [virtual_router.NAME]. Errors go to `report`, and the lists of the draft lack their invalid items. Asserts that
// `value` is a table. The draft points into it.
[[nodiscard]] RouterDraft build_router(const std::string& name, const Value& value, Report& report);

// Reads [sync_group.NAME]. It returns a draft even after it has reported errors. Asserts that `value` is a table. The
// draft points into it.
[[nodiscard]] SyncGroupDraft build_sync_group(const std::string& name, const Value& value, Report& report);

// Reads [tracker.NAME]. It returns a draft even after it has reported errors. Asserts that `value` is a table. The
// draft points into it.
[[nodiscard]] TrackerDraft build_tracker(const std::string& name, const Value& value, std::span<const KindSpec> kinds,
                                         const ReadFile& read_file, Report& report);

// Reads [provider.NAME] and the files that it names. It returns a provider even after it has reported errors. Asserts
// that `value` is a table.
[[nodiscard]] model::Provider build_provider(const std::string& name, const Value& value, const ReadFile& read_file,
                                             Report& report);

// Reads [cluster.witness] and the files that it names into `out`, and reports their errors. A `value` that is no table
// is an error, and leaves `out` without a witness.
void build_witness(const Value& value, const ReadFile& read_file, Draft& out, Report& report);

// Returns the table of the service without the defaults that its data plane would refuse, or null if there are none.
[[nodiscard]] std::shared_ptr<const Value> without_foreign_defaults(const ServiceDraft& draft);

// Adds a server to a pool, and to the service unless another pool has already added it.
// It reports an error and adds nothing to the pool if the server has port 0, is in the pool already, or has other
// settings in another pool. Only the weight, `upper_threshold` and the checks may differ between pools.
void add_server(ServiceDraft& service, Pool& pool, ServerDraft&& server, Report& report);

// Sets HttpRoute::number of the unnamed routes that differ only in `headers` or `query`, so that their names differ.
void number_routes(std::vector<HttpRoute>& routes);

// Leaves PoolServer::checks only where they differ from those of the server. Call it when the servers are complete.
void settle_route_checks(VirtualService& service, const Checks& of_service);

// Sets PoolServer::weight in all pools of a server if it differs from the server's in one, and clears it otherwise.
// It does the same with PoolServer::upper_threshold and PoolServer::tier.
void settle_route_weights(VirtualService& service);

// Gives the `proxy_protocol` of a route to the checks that connect to the server's own address and port.
// It changes only checks over TCP that have no `proxy_protocol` of their own.
void inherit_proxy_protocol(std::vector<CheckDraft>& checks, ProxyProtocol version, std::span<const KindSpec> kinds);

// Returns copies of the checks without their places, in the same order.
[[nodiscard]] Checks checks_in(const std::vector<CheckDraft>& drafts);

// Maps the host name and address of each server to its entry in `service.servers`. The result is empty for a service
// without routes.
[[nodiscard]] std::map<ServerReference, const RealServer*> servers_by_reference(const VirtualService& service);

using ServerGroups = std::map<std::string, ServerGroup, std::less<>>;

// Returns each [server_group.NAME] by its name. It ignores their errors, which expand() has reported.
[[nodiscard]] ServerGroups read_groups(const Value& root);

// Gives a service in lvsd-proxy the settings of its group, if `groups` names exactly one.
// A service in IPVS gets only a warning if the group has such settings. A group with another `persistence` than the
// service is an error.
void take_group(ServiceDraft& draft, const ServerGroups& groups, Report& report);

// Reports violations of the rules of [acme] that its rows cannot express.
void settle_section(model::Acme& out, const Fields& fields, Report& report);

// ---- the parts of validate() (validate_*.cpp, groups.cpp, witness.cpp) ------------------------------------

// Reports the errors in routers, sync groups and trackers that involve several keys or several of them.
void validate_routers(const Draft& draft, Report& report);

// Reports the settings of routers and of [cluster] that do not work with a witness. It does nothing without one.
void validate_witness(const Draft& draft, Report& report);

// Reports each `from` that names no provider, or a list that its provider cannot understand.
void validate_providers(const Draft& draft, Report& report);

// Reports the errors in checks with `via = "service"`, and services whose firewall mark is reserved for such checks.
void validate_via(const Draft& draft, std::span<const KindSpec> kinds, Report& report);

// Reports each key that does not apply to the service, as an error or a warning (KeyScope). It does nothing if
// `forward` is invalid. Call it after all other rules.
void validate_key_scopes(const ServiceDraft& draft, Report& report);

// Reports the values that the service's data plane does not support, also on a host without our IPVS module.
void validate_plane(const ServiceDraft& draft, Report& report);

// Reports the errors and warnings for the routes of a service, and for the keys that it shares with them.
void validate_route_keys(const ServiceDraft& draft, Report& report);

// Reports an error if the users of a group with `persistence` have different servers. Warns if a service in IPVS has
// `upper_threshold` and shares a group.
void validate_groups(const Draft& draft, Report& report);

// Reports the faults in the hosts and the challenge port of each HTTP service with `acme`.
void validate_acme(const Draft& draft, Report& report);

// Reports the settings that do not suit the `select` of their service, and too many services with `select = "one"`.
void validate_select(const Draft& draft, Report& report);

// Reports each check with `proxy_protocol` that does not speak TCP, or that goes via a service which adds the header.
void validate_check_headers(const Draft& draft, std::span<const KindSpec> kinds, Report& report);

// Reports violations of the rules for `forward = "fullnat"` and `source_addresses`.
void validate_full_nat(const Draft& draft, Report& report);

// Warns of checks that, over all services, open more connections without a login than their server tolerates.
void validate_load(const Draft& draft, std::span<const KindSpec> kinds, Report& report);

// ---- helpers, and the steps of parse() --------------------------------------------------------------------

// Returns the value as a TOML basic string: in double quotes, with escapes.
[[nodiscard]] std::string toml_text(std::string_view value);

// Returns to_string(value) as a TOML basic string, in double quotes.
template <class T>
[[nodiscard]] std::string toml_text_of(const T& value) {
    return toml_text(to_string(value));
}

// Returns the name for a table header: bare if it has only characters of [A-Za-z0-9_-], and otherwise in quotes.
[[nodiscard]] std::string toml_header(std::string_view name);

// Returns the end of the message about an unknown key in a table with these `keys`. It names another key only for a
// reason, such as a typing error or the word of another program. Otherwise it points to the manual.
[[nodiscard]] std::string hint_for_key(std::string_view written, std::span<const std::string_view> keys);

using ForeignWord = std::pair<std::string_view, std::string_view>;  // theirs, ours

// Returns the words of other programs that the hints translate, each with our word for it.
[[nodiscard]] std::span<const ForeignWord> foreign_words();

// Returns a hint such as "; `lb_algo` of other programs is `scheduler` here". It is empty unless the word is one of
// foreign_words().
[[nodiscard]] std::string translate(std::string_view word);

// Returns a hint for a wrong value of a key with these choices: ", did you mean "nat"?" for "masq". For a word that no
// other program has, it returns the result of suggest().
[[nodiscard]] std::string suggest_value(std::string_view word, std::span<const std::string_view> choices);

// Merges the files into one value, and puts groups and defaults into the services that use them. The main file comes
// first. Errors go to `report`, and it still returns a value.
[[nodiscard]] Value expand(std::vector<Value> files, Report& report);

// Expands an item of `addresses`, such as "192.0.2.10-192.0.2.13:80" or "[2001:db8::1]:80-82/udp", to the ports of each
// of its addresses, in their order. `usual` is the protocol if the text names none. Returns nothing if the text is
// invalid or has more than `max` addresses.
[[nodiscard]] std::optional<std::vector<model::VirtualPorts>> parse_virtual_ports(std::string_view text,
                                                                                  model::Protocol usual,
                                                                                  std::size_t max);

// Returns "0.0.0.0:80" for ":80" and "*:80", which mean all addresses of both families. Returns nothing for a text that
// names an address. It does not check the port.
[[nodiscard]] std::optional<std::string> as_ipv4_wildcard(std::string_view text);

// "web-1.example.org:80" or the name alone. A text that looks like a mistyped IPv4 address is no host name.
struct HostName {
    std::string name;
    std::optional<std::uint16_t> port;
};

// Parses "NAME" or "NAME:PORT". Returns nothing for an IP address, a mistyped one, an invalid name, and a port that is
// not from 1 to 65535. It looks nothing up.
[[nodiscard]] std::optional<HostName> parse_host_name(std::string_view text);

// Returns the address as the file has it: "10.0.0.1:80", "web-1:80". A server with `follows_port` or `srv` has no port.
[[nodiscard]] std::string written_address(const RealServer& server);

// Reports an error for `key` if the first item of the argv is no absolute path, or if an item has a NUL character. An
// empty argv is valid. It does not test whether the program exists.
void check_command(const Fields& fields, std::string_view key, const std::vector<std::string>& command, Report& report);

// Returns a server with the settings that it inherits from its service. The thresholds are missing, because a service
// does not store them.
[[nodiscard]] RealServer inherited_from(const VirtualService& service);

// Sets VirtualService::added_servers, or clears it if `settings` are the usual ones. Call it after the servers are set.
void set_added_servers(VirtualService& service, RealServer settings);

// Whether the service has servers, and all of them have the same checks in all pools.
[[nodiscard]] bool share_checks(const VirtualService& service);

// Reads the objects of the file, and checks each one alone. It goes on after an error.
// Errors go to `report`. The draft points into `root`, which must be a table.
[[nodiscard]] Draft build(const Value& root, std::span<const KindSpec> kinds, const ReadFile& read_file,
                          Report& report);

// Gives each service with `active = "master"` and no `router` the router that has its address.
// `router` stays empty if no router has the first address, or if the service has a firewall mark.
void find_routers(Draft& draft);

// Returns the IP version of a dual-stack service that none of its servers has, if there is one.
[[nodiscard]] std::optional<Family> family_without_servers(const ServiceDraft& draft);

// Gives each service without `on_failure` the default from usual_on_failure().
void choose_on_failure(Draft& draft);

// Sets `out.listen` from `fields`, and normalises `out.hosts`. Reports invalid values, and `page` without `listen`.
void settle_section(Metrics& out, const Fields& fields, Report& report);

// Checks the rules about several keys or several objects. Errors and warnings go to `report`.
void validate(const Draft& draft, std::span<const KindSpec> kinds, Report& report);

// Checks each service with its servers and checks, as a part of validate(). Errors and warnings go to `report`.
void validate_services(const Draft& draft, std::span<const KindSpec> kinds, Report& report);

// Moves the objects of the draft into a Config. Servers get their inherited checks, and pools are merged and named. The
// draft must have no errors.
[[nodiscard]] Config finish(Draft&& draft);

// ---- files that the file names (files.cpp) ----------------------------------------------------------------

inline constexpr std::size_t kMaxNamedFile = 32768;    // bytes
inline constexpr std::size_t kMaxPemFile = 1U << 20U;  // bytes; the authorities of a system have about 200 KiB

// Fills in the texts of FileText values, each file read once.
class NamedFiles {
public:
    // `read_file` must outlive this object. If it is empty, every file is an error.
    explicit NamedFiles(const ReadFile& read_file) : read_file_(read_file) {}

    // Reads the file of each FileText in `fields.values`. It reports a file that is unreadable or too large, and
    // removes that value.
    void read(Fields& fields, Report& report);

    using Text = std::shared_ptr<const std::string>;  // shared by the FileText values

    // Returns the text of the file, or null after it has reported an error about `key`. `max` is in bytes.
    [[nodiscard]] Text read(std::string_view key, const std::string& path, Place place, Report& report,
                            std::size_t max = kMaxNamedFile);

private:
    [[nodiscard]] Result<Text> load(const std::string& path);
    const ReadFile& read_file_;
    std::map<std::string, Result<Text>> known_;
};

// Completes a route or a service after read_object() has read these `fields` (build_route.cpp).
class RouteValues {
public:
    RouteValues(const Fields& fields, NamedFiles& files, Report& report)
        : fields_(fields), files_(files), report_(report) {}

    // Normalises the hosts of the route, and reads its networks, files and error pages. Errors go to the report.
    void read(RouteEntry& entry);

    // Reads the networks, files and error pages of the service itself, not of its routes. Errors go to the report.
    void read(VirtualService& service);

    // Fills in each FileText and Networks of `object`, which must have the type that `members` describes. Errors go to
    // the report.
    void read_files(const Members& members, void* object);

private:
    static constexpr int kAnyStatus = -1;
    [[nodiscard]] Place place_of(std::string_view key, std::size_t item) const;
    void read(std::string_view key, Networks& networks);
    void read_pages(Rules& rules, int also);  // `also`: the status of `respond`
    void read_page(std::size_t item, Rules& rules, int also);
    void read_hosts(std::string_view key, std::vector<std::string>& hosts, bool may_have_port);
    const Fields& fields_;
    NamedFiles& files_;
    Report& report_;
};

// Returns the paths in `texts` that match a shell pattern, sorted. It does not read the disk.
[[nodiscard]] std::vector<std::string> texts_matching(const std::string& pattern, const Texts& texts);

// Reads a file that the configuration names, by the rule of resolved_path.hpp; load() uses it as its ReadFile. Fails if
// the file is unreadable, no regular file, or larger than kMaxFileSize. The context of an error is its whole reason.
[[nodiscard]] Result<std::string> read_named_file(const std::string& path);

}  // namespace lvs::config
