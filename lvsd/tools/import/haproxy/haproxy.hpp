// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: haproxy.cfg, of versions 1.8 to 3.
//
//   text --read.cpp--> Statements --read.cpp, servers.cpp, rules.cpp, acl.cpp--> Proxies --services.cpp--> Draft
//                                                                                      routes.cpp, request_set.hpp
//
// HAProxy runs its rules in order, and lvsd takes the most specific route. So routes.cpp runs the rules on sets of
// requests instead of on one request: each condition splits the set. That gives a list of routes of which the first
// match counts. A route gets a `priority` only where lvsd would otherwise prefer a later one.
//
// Reading takes the words of the statements (statement.hpp). The later steps add remarks, and take the few lines that
// Proxy names.
//
// lvsd must refuse every request that HAProxy refused. So a lost word is unsafe unless harmless.cpp lists it, and an
// inexact condition is unsafe unless Splitter::is_safe() shows that it admits nobody.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "lvsd/tools/import/haproxy/request_set.hpp"
#include "lvsd/tools/import/statement.hpp"

namespace lvs::import_from::haproxy {

// ---- conditions

// One line of an ACL.
struct Test {
    enum class Kind : std::uint8_t {
        requests,  // it holds for `set`
        never,
        encrypted,  // the client uses TLS
        port,       // the client has connected to one of `ports`
        always,
        hello,         // the client has sent a ClientHello
        http,          // the client has sent a request
        request_rate,  // the counter is above `above`
        connection_rate,
        connections,
        certificate,  // the client has shown one
        login,        // the client is one of `users`
        unknown,
    };
    Kind kind = Kind::unknown;
    RequestSet set{};
    bool is_inverted = false;
    std::vector<std::pair<std::uint16_t, std::uint16_t>> ports{};
    std::int64_t above = 0;
    std::string counter{};  // "0" for sc0; empty: the client's address
    std::string table{};
    Words users{};           // "name:hash"
    std::string header{};    // in lower case, if it reads one
    std::string variable{};  // it reads this one, so `set-var` must have run
    bool reads_path = false, reads_http = false;
    bool reads_host_name = false;  // neither the port nor the case of the header Host counts
    std::string doubt{};           // how lvsd differs, or why it cannot follow; empty: it has the same meaning
};
struct Literal {
    Test test;
    bool is_negated = false;
};
using Term = std::vector<Literal>;    // all must hold
using Condition = std::vector<Term>;  // one must hold
inline const Condition kAlways{Term{}};

// ---- rules

struct Rule {
    enum class Kind : std::uint8_t {
        accept,  // skips the other rules of its list
        answer,
        use_backend,
        set_header,
        add_header,
        del_header,
        replace_header,
        rewrite,
        track,
        set_variable,
    };
    Kind kind = Kind::accept;
    const Statement* source = nullptr;
    Condition condition = kAlways;
    std::string name{};          // the header, the backend, the counter or the variable
    std::string value{};         // a model::Template; for `track`, a value of `rate_limit_by`
    std::string header_regex{};  // `replace_header`
    std::string regex{};         // `rewrite`: the path must match it; empty: the value replaces every path
    std::string table{};
    model::RouteAction answer{};
    std::vector<std::string> answer_headers{};
    std::optional<std::string> realm{};  // the answer asks for a login
};

// ---- proxies

struct Bind {
    const Statement* source = nullptr;
    std::vector<Endpoint> addresses{};
    bool is_encrypted = false, accepts_proxy = false;
    std::vector<std::string> certificates{};
    model::TlsSettings tls{};
    std::string alpn{};
    bool offers_http2 = true;
    std::uint32_t max_connections = 0;  // 0: no limit
};

// The options of `server` and `default-server`.
struct Server {
    const Statement* source = nullptr;
    model::RealServer server{};
    bool is_checked = false, is_backup = false, is_disabled = false, closes_sessions = false;
    bool closes_backup_sessions = false;
    model::Check check{.interval = std::chrono::seconds(2), .rise = 2, .fall = 3};  // its times and its target
    std::optional<bool> checks_tls{};
    std::string check_name{};  // for TLS
    std::optional<std::uint16_t> agent_port{};
    bool has_agent = false, checks_proxy = false, speaks_http2 = false;
    bool forces_http2 = false;  // `proto h2`, which also counts for its check
    std::optional<bool> checks_http2{};
    std::string resolvers{};
    Duration agent_interval = std::chrono::seconds(2);
    Duration slow_start{};
    std::optional<Duration> down_interval{};
    model::ServerTls tls{};
    std::string sni{};
    model::ProxyProtocol proxy_protocol = model::ProxyProtocol::off;
};

// The steps of `http-check` or `tcp-check` on one connection. They become one check of lvsd.
struct CheckSteps {
    Params params{};                           // the keys from `http-check`
    std::vector<const Statement*> dialogue{};  // `tcp-check`
    std::optional<std::uint16_t> port{};
    std::optional<IpAddress> address{};
    bool follows_server = true;  // the options of the server choose TLS, the PROXY protocol and HTTP/2
    bool uses_tls = false, sends_proxy = false, speaks_http2 = false;
    std::string sni{};
    std::set<std::string> seen{};  // the kinds of steps
};

struct Compression {
    bool is_on = false, offloads = false;
    Words types{};               // empty: all
    std::uint32_t min_size = 0;  // bytes
};

// A time as the file has it. Its limits depend on its use.
struct WrittenTime {
    Duration value{};  // 0: for ever
    const Statement* source = nullptr;
};

struct StickTable {
    WrittenTime expire{};
    Duration request_period{}, connection_period{};
};

// A section `defaults`, `frontend`, `backend` or `listen`.
struct Proxy {
    const Statement* head = nullptr;
    std::string name{};
    bool is_frontend = false, is_backend = false, is_http = false, is_disabled = false;
    bool is_for_operators = false;  // it has a page of statistics or metrics
    std::map<std::string, WrittenTime> timeouts{};
    std::vector<Bind> binds{};

    std::map<std::string, std::vector<const Statement*>> acls{};
    std::vector<Rule> connection_rules{}, session_rules{}, content_rules{};  // tcp-request
    std::vector<Rule> monitor{}, request_rules{}, late_rules{}, switches{}, response_rules{}, after_rules{};
    std::vector<Rule> monitor_failures{};
    Compression compression{};
    std::uint32_t max_connections = 0;  // 0: no limit
    bool has_log = false, logs_only_errors = false, takes_plain_http2 = true;
    std::optional<Rule> forwarded_for{};
    std::string default_backend{};
    std::string stats_uri{};  // empty: it has no page of statistics
    std::map<int, std::string> error_files{};
    StickTable table{};
    std::map<std::string, const Statement*> email_alert{};  // by its second word

    Server default_server{};
    std::vector<Server> servers{};
    model::Check check{.kind = "tcp"};  // its kind and the keys of the kind
    std::string check_option{};         // "httpchk"
    std::vector<CheckSteps> earlier_steps{};
    CheckSteps steps{};                         // the last connection
    std::string check_command{}, check_path{};  // `external-check`
    std::uint32_t retries = 3;
    std::string scheduler = "wrr", hash_by = "client", cookie{};
    bool sticks_to_client = false, uses_all_backups = false, is_transparent = false, redispatches = false;

    // These lines have a meaning only in some services. Their words stay in the account until one takes them.
    const Statement* sticks_to_address = nullptr;  // `stick on dst`
    const Statement* balances_first = nullptr;
    std::vector<const Statement*> server_rules{};  // `use-server`
};

struct File {
    File(const Options& with, Draft& into) : options(with), draft(into), scope(into) {}
    const Options& options;
    Draft& draft;
    Scope scope;
    std::string directory;  // it has the file
    std::string crt_base, ca_base;
    model::TlsSettings tls;
    model::Verify server_verify = model::Verify::full;  // for servers without `verify`
    model::ProxySettings proxy;                         // from `global`
    std::uint8_t compress_level = 1;
    std::string user = "root";
    bool has_log = false;
    std::map<std::string, std::string> variables;  // "txn.host", and the expression that set-var gives it
    std::vector<Proxy> proxies;
    std::map<std::string, std::span<const Statement>> mailers, resolvers;  // the lines of each section
    std::map<std::string, Words> users;  // "name:hash", by "USERLIST" and by "USERLIST GROUP"

    // Resolves a path of the file. A relative path counts from `base`, or else from the working directory if the file
    // is there, or else from `directory`.
    [[nodiscard]] std::string path_of(const std::string& written, const std::string& base = {}) const;

    // Returns the lines of another file, without comments and empty lines. Absent: it cannot be read.
    [[nodiscard]] std::optional<Words> lines_in(const std::string& written) const;

    // Returns the section `backend` or `listen` with this name. Null: the file has none.
    [[nodiscard]] const Proxy* backend(std::string_view name) const;
};

// Splits the file into one statement for each line with words. A conditional, a variable of the environment or more
// than kMaxStatements lines add a remark. In read.cpp, like the next three.
[[nodiscard]] std::vector<Statement> read_lines(const SourceFile& source, Draft& draft);

// Reads all sections into `file`. It never fails: unknown words stay in the account, or get a remark. A text without a
// section clears Draft::is_recognised.
void read_proxies(const std::vector<Statement>& statements, File& file);

// Parses a time of HAProxy. A number without a unit counts milliseconds. The result is at most 365 days. Absent: it has
// no number, or an unknown unit.
[[nodiscard]] std::optional<Duration> parse_time(std::string_view text);

// Takes all words from word `first` on.
void take_from(const Statement& statement, std::size_t first);

// Adds a `bind` to the proxy. If lvsd cannot listen on its address, it leaves the line out with a remark. In
// servers.cpp, like the next three.
void read_bind(const Statement& statement, Proxy& proxy, File& file);

// Takes the TLS option at word `at` into `tls`, and moves `at` to its last word. Returns false, and changes nothing,
// for any other word.
[[nodiscard]] bool read_tls_option(const Statement& statement, std::size_t& at, model::TlsSettings& tls, File& file);

// Adds a `server` or `server-template` to the proxy, or updates its `default-server`. If lvsd cannot use the address,
// it leaves the line out with a remark.
void read_server(const Statement& statement, Proxy& proxy, File& file);

// Returns the list of ciphers without the words that this OpenSSL lacks. If no cipher is left, it returns lvsd's
// default with a LOOK.
[[nodiscard]] std::string known_ciphers(const Bind& bind, const File& file, const Scope& scope);

// Drops the inherited check steps unless the section continues the check of `defaults`. Call it before the lines of the
// section are read. In checks.cpp, like the next three.
void begin_checks(std::span<const Statement> section, Proxy& proxy, const Scope& scope);

// Reads a line about health checks into the proxy. Returns false if it does not know the line.
[[nodiscard]] bool read_check(const Statement& statement, Proxy& proxy, File& file);

// Returns the text that a step `tcp-check expect` searches for. Absent: it is another step, or no search for plain text.
[[nodiscard]] std::optional<std::string> expected_text(const Statement& step);

// Returns the checks of a server: one for each distinct connection of the backend's check, and one for its agent.
// Empty: the server has neither `check` nor an agent.
[[nodiscard]] std::vector<model::Check> checks_of(const Server& server, const Proxy& backend, const File& file,
                                                  const Scope& scope);

// Reads a line about the tuning, the limits or the logs of the process, or drops it with a remark. Returns false if it
// does not know the line. In tuning.cpp, like the next three.
[[nodiscard]] bool read_tuning(const Statement& statement, File& file);

// Does the same for a line of a proxy, and stores `log`, `maxconn`, `retries` and options in it.
[[nodiscard]] bool read_proxy_tuning(const Statement& statement, Proxy& proxy, File& file);

// Returns true if word `at` is an option of `bind` or `server` that only tunes HAProxy. It then takes the option's
// value, if it has one, and moves `at` there.
[[nodiscard]] bool read_option_tuning(const Statement& statement, std::size_t& at);

// Takes the value of `maxconn` at word `at`, within the limit of lvsd. 0: there is no limit, or the word is no number.
[[nodiscard]] std::uint32_t connection_limit(const Statement& statement, std::size_t at, const Scope& scope);

// Adds the users of a section `userlist` to File::users. A user with an unsupported hash is left out with a LOOK. In
// users.cpp.
void read_users(std::span<const Statement> section, File& file);

// databases.cpp
// Returns the backend with its check of Redis translated, and with the role that its HTTP check asks for. A comment
// offers the check that lvsd has for the database.
[[nodiscard]] Proxy with_database_check(Proxy backend, const File& file, const Scope& scope);

// Gives a TCP service `select = "one"` if its backend demands one server for all clients. Otherwise a comment offers
// that key where it would help. `service` has its servers already.
void settle_select(const Proxy& backend, const Scope& scope, model::VirtualService& service);

// Splits a dialogue with Redis into checks that lvsd can run. One with a password or with Sentinels becomes a check of
// the kind redis. It leaves other checks alone. In redis.cpp.
void translate_redis(Proxy& backend, const File& file, const Scope& scope);

// acl.cpp
// Reads "if ..." or "unless ..." from word `at` on. Without more words the condition always holds. It takes the words.
// Absent: they are no such condition, or it has too many terms; no word is taken then.
[[nodiscard]] std::optional<Condition> read_condition(const Statement& statement, std::size_t at, const Proxy& proxy,
                                                      const File& file);

// Reads the words that follow the name of an ACL. If lvsd has no such test, the kind is `unknown` and `doubt` says why.
[[nodiscard]] Test read_test(const Words& words, const File& file);

// Turns a log format into a model::Template. It keeps "${tls}" and "${backend}" for routes.cpp.
// Absent: a part is unknown.
[[nodiscard]] std::optional<std::string> read_format(std::string_view text, const File& file);

// harmless.cpp. Takes the option of `bind` or `server` at word `at` with a LOOK, if its loss admits nobody.
void skip_harmless_option(const Statement& line, std::size_t& at, const Scope& scope);

// Adds a Mail to the draft for each checked backend with a complete `email-alert`. `services` are those of this file.
// In mail.cpp.
void import_mail(const File& file, std::span<const model::VirtualService> services);

// Reads a line with a rule into the proxy. Returns false if it is no rule or cannot be translated. In rules.cpp.
[[nodiscard]] bool read_rule(const Statement& statement, Proxy& proxy, File& file);

// routes.cpp
struct Outcome {  // a route, and the backend that has its servers
    RequestSet set{};
    model::HttpRoute route{};
    const Proxy* backend = nullptr;
    bool only_counts = false;  // the servers get no request from this route
};

// The part of a connection that a service reads. It refuses clients that send something else.
enum class Reads : std::uint8_t { nothing, hello, http };

// The routes for the clients of one `bind`, with their matches and priorities.
[[nodiscard]] std::vector<Outcome> routes_of(const Proxy& frontend, const Bind& bind, Reads reads, const File& file,
                                             const Scope& scope);

// Translates the rules of `tcp-request` into keys of the service.
void read_admission(const Proxy& frontend, const Bind& bind, Reads reads, const File& file, const Scope& scope,
                    model::ProxySettings& out);

}  // namespace lvs::import_from::haproxy
