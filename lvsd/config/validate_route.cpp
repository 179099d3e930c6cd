// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules for the keys of routes, and for the keys that a service shares with its routes.
#include <fmt/core.h>

#include <cctype>

#include "lvsd/base/host.hpp"
#include "lvsd/base/path.hpp"
#include "lvsd/base/regex.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

// lvsd-proxy writes these headers itself, because they say where a message ends.
constexpr std::array<std::string_view, 7> kFraming{"connection", "content-length",    "keep-alive", "proxy-connection",
                                                   "te",         "transfer-encoding", "upgrade"};

bool is_header_name(std::string_view name) {
    return !name.empty() && consists_of(name, "A-Za-z0-9_.-");
}

// Whether a request line can have this text.
bool is_visible(std::string_view text) {
    return consists_of(text, "!-~");
}

// The error in one item of a header rule; empty: the item is valid.
std::string_view header_fault(std::string_view text, bool has_value, bool may_be_host) {
    constexpr std::size_t kMaxHeader = 2048;
    auto name = lower_case(std::string(text.substr(0, text.find(':'))));

    if (!is_header_name(name) || text.contains(':') != has_value)
        return has_value ? "expected \"Name: value\"" : "expected the name of a header";
    if (text.size() > kMaxHeader || std::ranges::any_of(text, [](unsigned char c) { return c < 0x20 || c == 0x7f; }))
        return "expected one line of at most 2048 bytes";
    if (std::ranges::count(kFraming, name) != 0 || (name == "host" && !may_be_host))
        return "but lvsd-proxy writes this header itself; remove it";
    return {};
}

// Why no request has this path; empty: one can.
std::string path_fault(const std::string& path, bool is_prefix, bool merges_slashes) {
    if (path.contains('*'))
        return fmt::format("but * is no wildcard here; write `path_prefix = {}`, or use `path_suffix` or `path_regex`",
                           toml_text(path.substr(0, path.find('*'))));
    if (path.contains('?') || path.contains('#')) return "which can never match; a path has no query, so use `query`";
    if (!is_visible(path)) return "which can never match; write spaces and other characters as escapes such as %20";

    auto normal = normalise_path(is_prefix ? path + 'x' : path, merges_slashes);
    if (!normal) return "which can never match, because lvsd-proxy refuses such a path";
    if (is_prefix) normal->pop_back();
    return *normal == path ? "" : "which can never match, because paths are normalised; write " + toml_text(*normal);
}

// Whether `wide` gets every request that `narrow` matches. Priorities aside, only a route with the same hosts and paths
// can do that.
bool shadows(const RouteMatch& wide, const RouteMatch& narrow, bool is_earlier) {
    if (wide.priority < narrow.priority || !includes(wide, narrow)) return false;

    const auto best = [](const RouteMatch& match, auto choose) {
        std::vector<Precedence> all;
        for (const auto& host : host_patterns(match))
            for (const auto& path : path_patterns(match))
                all.push_back(precedence_of(match, host, path));
        return choose(all);
    };
    const bool is_alike = host_patterns(wide) == host_patterns(narrow) && path_patterns(wide) == path_patterns(narrow);
    const auto order =
        (is_alike ? best(wide, std::ranges::max) : best(wide, std::ranges::min)) <=> best(narrow, std::ranges::max);
    return order > 0 || (order == 0 && is_earlier);
}

// Checks the keys of one table: of a route, or of a service.
class KeyRules {
public:
    KeyRules(const VirtualService& service, const Fields& fields, Report& report)
        : service_(service), fields_(fields), report_(report) {}

    void check_shared(const Rules& rules, const RouteSettings& settings, std::string_view scheduler) {
        check_headers(rules.request, "headers");
        check_headers(rules.response, "response_headers");
        check_limit(rules.rate_limit);
        check_basic_auth(rules.basic_auth);
        check_compression(settings.compression);
        check_server_tls(settings.tls);

        if (!parse_request_key(settings.hash_by) && fields_.given("hash_by")) refuse_key("hash_by", settings.hash_by);
        if (scheduler != "sh" && scheduler != "mh" && &rules != &service_.proxy.rules)
            needs("hash_by", "`scheduler = \"mh\"`");

        if (service_.tls.client_ca.path.empty() && rules.needs_client_certificate)
            needs("require_client_certificate", "`client_ca` in the service");
        if (!rules.allow.sorted.empty() && rules.deny.contains(rules.allow))
            warn("deny", "`deny` has every client of `allow`, so nobody is served; `allow` alone refuses all others");
        if (rules.allow.is_given() && rules.allow.sorted.empty() && !fields_.is_wrong("allow"))
            warn("allow", "`allow` has no address, so nobody is served");
    }

    void check_route(const HttpRoute& route) {
        groups_ = 0;
        check_servers_up(route.match);
        if (!route.match.passes_tls()) {
            check_match(route.match);
            check_action(route);
        } else if (!fields_.given("servers")) {
            report_.add(fields_.place, "this route needs `servers` or `group`");
        }
        check_shared(route.rules, route.settings, scheduler_of(route));
    }

private:
    // The keys of this table whose rows have this condition.
    std::vector<std::string_view> keys_that(Needs condition) const {
        std::vector<std::string_view> out;
        const auto& rows = model::http_route_members();
        for (const auto& row : rows.keys())
            if (rows.access(row).scope.needs == condition && fields_.given(row.key)) out.push_back(row.key);
        return out;
    }
    std::string_view scheduler_of(const HttpRoute& route) const {
        const auto* pool = pool_of(service_, route);
        return pool != nullptr ? pool->scheduler : service_.scheduler;
    }
    void refuse(std::string_view key, std::string message) { report_.add(fields_.place_of(key), std::move(message)); }
    void warn(std::string_view key, std::string message) { report_.warn(fields_.place_of(key), std::move(message)); }
    void needs(std::string_view key, std::string_view other) {
        if (fields_.given(key)) refuse(key, fmt::format("`{}` needs {}; add that, or remove `{}`", key, other, key));
    }
    void refuse_key(std::string_view key, std::string_view value) {
        refuse(key,
               fmt::format(R"(`{}` is {}, expected "client", "path", "header NAME", "cookie NAME" or "query NAME")",
                           key, in_quotes(value)));
    }

    // `groups`: how many the regular expression of this key has.
    void check_template(std::string_view key, std::string_view text, std::size_t groups = 0) {
        const auto parsed = parse_template(text);
        if (!parsed) {
            refuse(key, fmt::format("`{}` has {}, {}", key, in_quotes(text), parsed.error().context));
            return;
        }

        if (parsed->has(Variable::server) && !key.contains("response"))
            refuse(key, fmt::format("`{}` has ${{server}}, which only the headers of a response can have", key));
        if (parsed->has(Variable::response_header) && !key.contains("response"))
            refuse(key, fmt::format("`{}` has a header of the response, which has not come yet; write ${{header:NAME}}",
                                    key));
        if (parsed->reads_request_headers() && key == "rewrite")
            refuse(key, "`rewrite` cannot have a header, because a client could then choose any path; remove it");

        for (const auto& part : parsed->parts) {
            const bool names_header = part.variable > Variable::group && part.variable != Variable::none;
            if (names_header && !is_header_name(part.name))
                refuse(key, fmt::format("`{}` has {} in a variable, expected the name of a header", key,
                                        in_quotes(part.name)));

            if (part.group > groups && key.starts_with("replace_"))
                refuse(key, fmt::format("`{}` has ${{{}}}, but its expression has fewer groups", key, part.group));
            else if (part.group > groups)
                refuse(key,
                       fmt::format("`{}` has ${{{}}}, which needs `rewrite` or `redirect`, and a `path_regex` with "
                                   "that many groups",
                                   key, part.group));

            // Other programs write a group as $1 or \1.
            for (std::size_t i = 1; i < part.text.size() && groups != 0; ++i)
                if (consists_of(part.text.substr(i - 1, 1), "$\\") && consists_of(part.text.substr(i, 1), "1-9"))
                    refuse(key, fmt::format("`{}` has {}; write ${{{}}} for a group", key, part.text.substr(i - 1, 2),
                                            part.text[i]));
        }
    }

    void check_headers(const HeaderRules& rules, std::string_view suffix) {
        for (const auto& [verb, list] : {std::pair("set", &rules.set), {"add", &rules.add}, {"remove", &rules.remove}})
            for (const auto& text : *list) {
                const auto key = fmt::format("{}_{}", verb, suffix);
                if (const auto fault = header_fault(text, list != &rules.remove, list == &rules.set); !fault.empty())
                    refuse(key, fmt::format("`{}` contains {}, {}", key, in_quotes(text), fault));
                else
                    check_template(key, text);
            }

        for (const auto& text : rules.replace)
            check_replacement(fmt::format("replace_{}", suffix), text);
    }

    void check_replacement(std::string_view key, std::string_view text) {
        const auto rule = parse_replacement(text);
        const auto fault = rule && is_header_name(rule->name)
                               ? header_fault(rule->name + ": " + rule->value, true, true)
                               : "expected \"Name ~ regular expression => value\"";
        if (fault.empty())
            check_template(key, rule->value, check_regex(key, rule->regex));
        else
            refuse(key, fmt::format("`{}` contains {}, {}", key, in_quotes(text), fault));
    }

    // A bad line in the file locks out its user, but does not stop lvsd. No message shows a line.
    void check_basic_auth(const BasicAuth& auth) {
        if (!auth.is_given()) needs("basic_auth_realm", "`basic_auth`");
        if (!consists_of(auth.realm, " -~") || auth.realm.contains('"') || auth.realm.contains('\\'))
            refuse("basic_auth_realm", "`basic_auth_realm` must be ASCII without quotes and backslashes; change it");

        for (std::size_t i = 0; i < auth.users.size(); ++i)
            if (parse_users(auth.users[i]).hashes.size() != 1)
                refuse(
                    "basic_auth_users",
                    fmt::format("item {} of `basic_auth_users` is invalid, expected a line of `htpasswd -nB`", i + 1));

        if (!auth.file.text) return;
        const auto users = parse_users(*auth.file.text);
        if (!users.bad_lines.empty())
            warn("basic_auth", fmt::format("line {} of {} has no password hash that lvsd accepts, so its user cannot "
                                           "log in ({} in all); set the password with `htpasswd -B`",
                                           users.bad_lines.front(), in_quotes(auth.file.path), users.bad_lines.size()));
        else if (users.hashes.empty() && auth.users.empty())
            warn("basic_auth", "`basic_auth` has no user, so nobody is served");
    }

    void check_compression(const Compression& compression) {
        const auto compresses = [](const HttpRoute& route) { return route.settings.compression.is_on; };
        const bool is_used =
            compression.is_on || (fields_.given("routes") && std::ranges::any_of(service_.routes, compresses));
        for (const auto key : {"compress_types", "compress_level", "compress_min_size"})
            if (!is_used && fields_.given(key))
                warn(key, fmt::format("`{}` has no effect without `compress = true`; add that, or remove it", key));

        for (const auto& type : compression.types)
            if (fields_.given("compress_types") && type != "*" &&
                (type.empty() || type.contains('*') || !is_visible(type)))
                refuse("compress_types",
                       fmt::format("`compress_types` has {}, expected the beginning of a type such as \"text/\"",
                                   in_quotes(type)));
    }

    void check_servers_up(const RouteMatch& match) {
        for (const auto& text : match.servers_up) {
            const auto condition = parse_health_condition(text);
            const auto is_named = [&condition](const HttpRoute& route) {
                return route.name == condition->route && takes_servers(route);
            };
            if (!condition)
                refuse("servers_up",
                       fmt::format(R"(`servers_up` has {}, expected "ROUTE < 2" or "ROUTE >= 2")", in_quotes(text)));
            else if (std::ranges::none_of(service_.routes, is_named))
                refuse("servers_up",
                       fmt::format("`servers_up` names {}, but no route with servers in this service has that `name`",
                                   in_quotes(condition->route)));
        }
    }

    void check_limit(const RateLimit& limit) {
        if (!limit.rate.empty() && !parse_rate(limit.rate))
            refuse("rate_limit", fmt::format("`rate_limit` is {}, expected 1 to {} requests in a time from 100ms to "
                                             "24h, such as \"100/10s\" or \"5/s\"",
                                             in_quotes(limit.rate), Rate::kMaxRequests));
        if (!parse_request_key(limit.by)) refuse_key("rate_limit_by", limit.by);

        if (fields_.given("rate_limit")) return;
        needs("rate_limit_by", "`rate_limit`");
        needs("rate_limit_zone", "`rate_limit`");
        if (service_.proxy.max_client_connections == 0) needs("rate_limit_except", "`rate_limit`");
    }

    void check_server_tls(const ServerTls& tls) {
        for (const auto key : keys_that(Needs::server_tls))
            if (!tls.is_on && !fields_.given("routes")) needs(key, "`server_tls = true`");
        if (tls.certificate.path.empty()) needs("server_client_key", "`server_client_certificate`");
        if (tls.verify == Verify::none && fields_.given("server_ca"))
            warn("server_ca", "`server_ca` has no effect with `server_verify = \"none\"`; remove one of them");

        const bool is_name =
            tls.name == "${host}" ? service_.runs_on(Planes::layer7) : normalise_host(tls.name) == tls.name;
        if (fields_.given("server_name") && !is_name && !IpAddress::parse(tls.name))
            refuse("server_name", fmt::format("`server_name` is {}, expected a host name in lower case, or with "
                                              "`routes` \"${{host}}\"",
                                              in_quotes(tls.name)));
    }

    void check_paths(std::string_view key, const std::vector<std::string>& paths) {
        for (const auto& path : paths) {
            const bool is_prefix = key == "path_prefix" || (key == "path" && path.ends_with('/'));
            if (!path.starts_with('/'))
                refuse(key, fmt::format("`{}` is {}, expected a path that begins with \"/\"", key, in_quotes(path)));
            else if (const auto fault = path_fault(path, is_prefix, service_.proxy.merges_slashes); !fault.empty())
                warn(key, fmt::format("`{}` is {}, {}", key, in_quotes(path), fault));
        }
    }

    std::size_t check_regex(std::string_view key, const std::string& pattern) {
        const auto regex = Regex::compile(pattern, {.is_metered = true});
        if (!regex) refuse(key, fmt::format("`{}` has {}, which {}", key, in_quotes(pattern), regex.error().context));
        return regex ? regex->group_count() : 9;
    }

    void check_conditions(std::string_view key, const std::vector<std::string>& items, char equals) {
        for (const auto& item : items) {
            const auto condition = parse_condition(item, equals);
            const bool has_valid_name = equals == ':' ? is_header_name(condition.name)
                                                      : !condition.name.empty() && !condition.name.contains(' ');
            if (!has_valid_name)
                refuse(key, fmt::format(R"(`{}` has {}, expected "name", "name{}value" or "name ~ expression")", key,
                                        in_quotes(item), equals == ':' ? ": " : "="));
            if (condition.test == Condition::Test::regex) check_regex(key, condition.value);
        }
    }

    void check_match(const RouteMatch& match) {
        check_paths("path", match.paths);
        check_paths("path_exact", match.exact_paths);
        check_paths("path_prefix", match.prefixes);

        for (const auto& suffix : match.suffixes)
            if (suffix.empty() || suffix.contains('*') || suffix.contains('?') || !is_visible(suffix))
                warn("path_suffix", fmt::format("`path_suffix` is {}, expected the end of a path such as \".php\"",
                                                in_quotes(suffix)));
        const auto lacks_suffix = [&match](const PathPattern& path) {
            return path.is_exact &&
                   std::ranges::none_of(match.suffixes, [&](const auto& each) { return path.text.ends_with(each); });
        };
        if (!match.suffixes.empty() && !match.ignores_case && std::ranges::all_of(path_patterns(match), lacks_suffix))
            warn("path_suffix", "this route can never match, because its path does not end with `path_suffix`");

        if (!match.regex.empty()) groups_ = check_regex("path_regex", match.regex);
        for (const auto& method : match.methods)
            if (method.empty() || !consists_of(method, "A-Z_-"))
                refuse("method",
                       fmt::format("`method` is {}, expected a method in capitals such as \"GET\"", in_quotes(method)));
        check_conditions("header", match.headers, ':');
        check_conditions("query", match.query, '=');
        if (match.hosts.empty()) needs("exact_host", "`host`");
    }

    void check_rewrite(const HttpRoute& route) {
        const auto& rewrite = route.path.rewrite;
        const auto paths = path_patterns(route.match);
        if (route.path.strips_prefix && !rewrite.empty())
            refuse("rewrite", "`strip_prefix` and `rewrite` cannot be used together; remove one of them");
        if (route.path.strips_prefix && paths.front().text.empty() && paths.size() == 1)
            needs("strip_prefix", "`path` or `path_prefix`");

        if (rewrite.empty()) return;
        check_template("rewrite", rewrite, groups_);
        if (!is_visible(rewrite) || rewrite.contains('#') || (!rewrite.starts_with('/') && !rewrite.starts_with("${")))
            refuse("rewrite", fmt::format("`rewrite` is {}, expected a path such as \"/v2/\"", in_quotes(rewrite)));

        const bool is_partial = route.match.regex.empty() && !rewrite.contains("${path}");
        if (is_partial && !rewrite.ends_with('/') && !paths.front().is_exact && route.match.prefixes.empty())
            warn("rewrite", "`rewrite` replaces a prefix that ends with a slash, so it should end with one, too");
    }

    template <class... Actions>
    void check_one_action(const std::variant<ToPool, Actions...>& /*action*/) {
        const std::array keys{Actions::kKey...};
        const auto count =
            std::ranges::count(std::array{fields_.given(ToPool::kKey), fields_.given(Actions::kKey)...}, true);
        if (count == 1) return;

        const auto others =
            fmt::format("{} and `{}`", listed(std::span(keys).first(keys.size() - 1), '`'), keys.back());
        report_.add(fields_.place,
                    count == 0
                        ? "this route needs one of `servers`, `group`, " + others
                        : fmt::format("only one of servers, {} can be used in a route; remove the others", others));
    }

    void check_action(const HttpRoute& route) {
        check_one_action(route.action);
        for (const auto key : keys_that(Needs::servers))
            if (!fields_.given("servers"))
                refuse(key, fmt::format("this route passes no HTTP to servers; remove `{}`", key));
        if (!fields_.given("respond")) needs("body", "`respond`");
        if (!fields_.given("redirect")) needs("redirect_status", "`redirect`");
        check_rewrite(route);
        std::visit([&](const auto& action) { this->check(action, route); }, route.action);
    }

    void check(const ToPool& /*action*/, const HttpRoute& /*route*/) {}

    void check(const Respond& action, const HttpRoute& /*route*/) {
        if (!action.body.empty() && (action.status == 204 || action.status == 304))
            refuse("body", fmt::format("a response with status {} has no body; remove `body`", action.status));
    }

    void check(const Redirect& action, const HttpRoute& /*route*/) {
        if (action.status >= 304 && action.status <= 306)
            refuse("redirect_status",
                   fmt::format("`redirect_status` is {}, expected 301, 302, 303, 307 or 308", action.status));

        const auto& url = action.url;
        if (url.empty() || url == "https") return;
        check_template("redirect", url, groups_);
        if (!is_visible(url) || !(url.starts_with('/') || url.starts_with("${") || url.contains("://")))
            refuse("redirect", fmt::format(R"(`redirect` is {}, expected "https", a URL or a path such as "/new/")",
                                           in_quotes(url)));
    }

    void check(const Webroot& action, const HttpRoute& route) {
        if (!action.directory.starts_with('/'))
            refuse("webroot", fmt::format("`webroot` is {}, expected an absolute path", in_quotes(action.directory)));
        const auto& paths = route.match.paths;
        if (paths.size() != 1 || !paths.front().ends_with('/') || path_patterns(route.match).size() != 1)
            refuse("webroot",
                   "`webroot` needs a `path` that ends with a slash, such as \"/.well-known/acme-challenge/\"");
        if (route.path.is_given())
            refuse("webroot", "`webroot` cannot be used together with `strip_prefix` or `rewrite`; remove one of them");
    }

    const VirtualService& service_;
    const Fields& fields_;
    Report& report_;
    std::size_t groups_ = 0;  // how many `path_regex` has
};

// Only the routes for the same host or for a wider one are compared, and only up to a limit.
void warn_of_shadows(const ServiceDraft& draft, Report& report) {
    const auto& routes = draft.service.routes;
    std::map<std::string, std::vector<std::size_t>> by_host;
    for (std::size_t i = 0; i < routes.size(); ++i)
        for (auto& host : host_patterns(routes[i].match))
            by_host[std::move(host)].push_back(i);

    const auto is_simple = [](const RouteMatch& match) {
        return match.paths.size() == 1 && match.paths.front() != "/" && count_conditions(match) == 0 &&
               match.hosts.size() <= 1 && match.exact_paths.empty() && match.prefixes.empty() && !match.ignores_case;
    };
    std::size_t budget = 100'000;
    for (std::size_t i = 0; i < routes.size(); ++i) {
        const auto& own = routes[i].match;
        const auto is_in_front = [&](std::size_t other) {
            const auto& wide = routes[other].match;
            if (budget == 0 || other == i || wide.priority < own.priority) return false;
            --budget;
            return !(wide.priority == own.priority && is_simple(wide) && is_simple(own)) &&
                   name_of(routes[other]) != name_of(routes[i]) && shadows(wide, own, other < i);
        };

        // Try the host, then its wildcards from the longest to the shortest, and last the routes for any host.
        for (auto host = host_patterns(own).front(); budget != 0;) {
            const auto& others = by_host[host];
            if (const auto found = std::ranges::find_if(others, is_in_front); found != others.end()) {
                report.warn(draft.routes[i].place,
                            fmt::format("this route can never match, because the route on {} gets all its requests",
                                        report.where(draft.routes[*found].place, draft.routes[i].place)));
                break;
            }

            if (host.empty()) break;
            const auto dot = host.find('.', host.starts_with('*') ? 2 : 0);
            host = dot == host.npos ? "" : '*' + host.substr(dot);
        }
    }
}

// The path by which `open` takes requests to the path `guarded` of its servers. Empty: it takes none there.
std::string detour_to(const std::string& guarded, const HttpRoute& open) {
    const auto base = open.path.strips_prefix ? "/" : open.path.rewrite;
    const auto prefix = path_patterns(open.match).front();
    if (!base.ends_with('/') || !guarded.starts_with(base) || prefix.is_exact || !open.match.regex.empty()) return {};
    return prefix.text + guarded.substr(base.size() - (prefix.text.ends_with('/') ? 0 : 1));
}

// Rules apply to the path of the client. So a route that changes the path can lead around those of another route.
void warn_of_detours(const ServiceDraft& draft, Report& report) {
    const auto& routes = draft.service.routes;
    const auto access_of = [](const Rules& rules) {
        return std::tie(rules.allow, rules.deny, rules.rate_limit, rules.needs_client_certificate, rules.basic_auth);
    };

    std::set<std::string> named;
    std::vector<std::size_t> guards;
    for (std::size_t i = 0; i < routes.size(); ++i) {
        for (const auto& path : path_patterns(routes[i].match))
            named.insert(path.text);
        if (routes[i].rules.may_refuse() && guards.size() < 100) guards.push_back(i);
    }

    for (std::size_t i = 0; i < routes.size(); ++i)
        for (const auto other : guards) {
            const auto &open = routes[i], &guarded = routes[other];
            const auto path = path_patterns(guarded.match).front().text;
            const auto detour = path.empty() ? "" : detour_to(path, open);
            if (detour.empty() || named.contains(detour) || access_of(open.rules) == access_of(guarded.rules) ||
                open.match.hosts != guarded.match.hosts || guarded.path.is_given())
                continue;

            const auto& servers = route_servers(draft.service, open);
            if (std::ranges::find_first_of(servers, route_servers(draft.service, guarded)) == servers.end()) continue;
            report.warn(
                draft.routes[i].place,
                fmt::format("this route takes {} to {} of its servers, without the rules of the route on {}; add a "
                            "route for {}",
                            detour, path, report.where(draft.routes[other].place, draft.routes[i].place), detour));
        }
}

// A route for a host wins against one for a path. So it can lead around the rules that should hold for every host.
void warn_of_unguarded_hosts(const ServiceDraft& draft, Report& report) {
    const auto& routes = draft.service.routes;
    const auto refuses = [](const HttpRoute& route) {
        return route.rules.filters_clients() || route.rules.needs_client_certificate ||
               route.rules.basic_auth.is_given() || fixed_status(route.action) >= 400;
    };

    std::set<std::pair<Endpoint, std::string>> of_any_host;            // servers, by address and host name
    std::set<std::pair<std::vector<std::string>, std::string>> named;  // hosts and path
    std::vector<std::size_t> guards;
    for (std::size_t i = 0; i < routes.size(); ++i) {
        const auto& match = routes[i].match;
        for (const auto& path : path_patterns(match))
            named.emplace(match.hosts, path.text);
        if (!match.hosts.empty()) continue;
        for (const auto& server : route_servers(draft.service, routes[i]))
            of_any_host.emplace(server.endpoint(), server.host);
        if (refuses(routes[i]) && !path_patterns(match).front().text.empty() && guards.size() < 100)
            guards.push_back(i);
    }

    for (const auto guard : guards) {
        const auto& guarded = routes[guard];
        const auto path = path_patterns(guarded.match).front().text;
        const auto is_guarded = [&](const model::PoolServer& server) {
            return of_any_host.empty() || of_any_host.contains({server.endpoint(), server.host});
        };
        const auto open = std::ranges::find_if(routes, [&](const HttpRoute& each) {
            if (each.match.hosts.empty() || each.match.priority < guarded.match.priority || refuses(each) ||
                std::ranges::none_of(route_servers(draft.service, each), is_guarded) ||
                named.contains({each.match.hosts, path}))
                return false;
            auto for_all_hosts = each.match;
            for_all_hosts.hosts.clear();
            for_all_hosts.exact_host = false;
            return includes(for_all_hosts, guarded.match);
        });

        if (open != routes.end())
            report.warn(draft.routes[guard].place,
                        fmt::format("this route does not guard {} of {}, because a route for a host wins against one "
                                    "without; add `priority = {}`",
                                    path, open->match.hosts.front(), open->match.priority + 1));
    }
}

void warn_of_other_protocol(const ServiceDraft& draft, Report& report) {
    static const std::map<std::uint16_t, std::string_view> kByPort{
        {22, "SSH"}, {25, "SMTP"}, {389, "LDAP"}, {3306, "MySQL"}, {5432, "PostgreSQL"}, {6379, "Redis"}};
    const auto* address = draft.service.first_address();
    const auto found = address == nullptr ? kByPort.end() : kByPort.find(address->port);
    if (found == kByPort.end() || draft.routes.empty() || draft.service.runs_on(Planes::tls)) return;
    report.warn(draft.routes.front().place,
                fmt::format("`routes` are for HTTP, but port {} is that of {}; for plain TCP, write `servers` instead",
                            found->first, found->second));
}

constexpr std::uint16_t kHttpsPort = 443;

// This mistake is easy to make, because a server without a port takes that of its service. A file that has
// `server_tls = false` means it.
void warn_of_plain_http_to_tls_port(const ServiceDraft& draft, Report& report) {
    const auto& service = draft.service;
    if (!service.runs_on(Planes::http) || draft.fields.given("server_tls")) return;

    for (std::size_t i = 0; i < draft.routes.size(); ++i) {
        const auto& servers = route_servers(service, service.routes[i]);
        if (draft.routes[i].given("server_tls") || std::ranges::count(servers, kHttpsPort, &PoolServer::port) == 0)
            continue;
        report.warn(draft.routes[i].place_of("servers"),
                    "these servers get plain HTTP on port 443; write their port for HTTP, or add `server_tls = true`");
    }
}

// A proxy in front may have ended TLS, or may use TLS for a client that does not.
void warn_of_wrong_scheme(const ServiceDraft& draft, Report& report) {
    const auto& service = draft.service;
    const auto* address = service.first_address();
    if (address == nullptr || address->port != kHttpsPort || draft.routes.empty() || service.runs_on(Planes::tls) ||
        !service.proxy.trusted_proxies.written.empty())
        return;

    if (!service.ends_tls()) {
        report.warn(draft.routes.front().place,
                    "these routes speak plain HTTP on port 443, so no HTTPS client gets a response; add "
                    "`certificates` or `acme`, or pass TLS through with `sni`");
        return;
    }

    for (std::size_t i = 0; i < draft.routes.size(); ++i) {
        const auto& route = draft.routes[i];
        const auto* redirect = std::get_if<Redirect>(&service.routes[i].action);
        const bool changes_path = route.given("rewrite") || route.given("strip_prefix");
        if (redirect != nullptr && redirect->url == "https" && !changes_path)
            report.warn(route.place_of("redirect"),
                        "this service is HTTPS already, so its clients would be redirected for ever; move the route to "
                        "the service on port 80");
    }
}

}  // namespace

void validate_route_keys(const ServiceDraft& draft, Report& report) {
    const auto& service = draft.service;
    KeyRules(service, draft.fields, report)
        .check_shared(service.proxy.rules, service.route_settings, service.scheduler);

    std::map<std::string, Place> names;
    for (std::size_t i = 0; i < draft.routes.size(); ++i) {
        const auto& route = service.routes[i];
        const auto place = draft.routes[i].place;
        KeyRules(service, draft.routes[i], report).check_route(route);
        if (route.match.passes_tls() != service.runs_on(Planes::tls))
            report.add(place,
                       "some routes of this service have `sni` and others have not; use another `address` for one of "
                       "the two kinds");
        if (const auto [found, is_new] = names.try_emplace(name_of(route), place); !is_new)
            report.add(place,
                       fmt::format("the route on {} {}", report.where(found->second, place),
                                   route.name.empty() ? "is for the same requests; put the servers into one route"
                                                      : "has the same `name`; rename one"));
    }

    warn_of_other_protocol(draft, report);
    warn_of_wrong_scheme(draft, report);
    warn_of_plain_http_to_tls_port(draft, report);
    warn_of_shadows(draft, report);
    warn_of_detours(draft, report);
    warn_of_unguarded_hosts(draft, report);
}

}  // namespace lvs::config
