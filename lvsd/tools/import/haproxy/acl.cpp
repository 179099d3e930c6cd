// SPDX-License-Identifier: GPL-2.0-or-later
//
// ACLs, conditions and log formats of haproxy.cfg.
#include <fmt/format.h>

#include <utility>

#include "lvsd/base/host.hpp"
#include "lvsd/base/path.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

using Kind = Test::Kind;

constexpr std::size_t kMaxTerms = 256;

// "req.hdr(host),field(1,:),lower"
struct Sample {
    std::string fetch, argument, variable;
    bool is_lower = false, is_without_port = false;
    bool has_converter = false;  // another one than these
    bool is_known = true;        // an ACL can test it

    [[nodiscard]] bool is_host() const { return is_among(fetch, "hdr fhdr") && lower(argument) == "host"; }
};

Sample parse_sample(std::string text, const File& file) {
    Sample sample;
    if (text.starts_with("var(")) {
        sample.variable = text.substr(4, text.find(')') - 4);
        const auto found = file.variables.find(sample.variable);
        if (found != file.variables.end()) text.replace(0, text.find(')') + 1, found->second);
    }

    const auto end = std::min(text.find_first_of("(,"), text.size());
    sample.fetch = text.substr(0, end);
    for (const auto* prefix : {"req.", "req_"})
        if (sample.fetch.starts_with(prefix)) sample.fetch.erase(0, 4);
    text.erase(0, end);
    if (text.starts_with('(') && text.contains(')')) {
        sample.argument = text.substr(1, text.find(')') - 1);
        text.erase(0, text.find(')') + 1);
    }

    const auto takes = [&text](std::string_view converter) {
        const auto at = text.find(converter);
        if (at != text.npos) text.erase(at, converter.size());
        return at != text.npos;
    };
    sample.is_lower = takes(",lower");
    if (sample.is_host())
        sample.is_without_port =
            takes(",field(1,:)") || takes(",word(1,:)") || takes(",host_only") || takes(",regsub(:[0-9]+$,)");
    sample.has_converter = !text.empty();

    // A variable has only the last value of a header, but an ACL tests all of them.
    sample.is_known =
        text.empty() && (sample.variable.empty() || sample.is_host() || is_among(sample.fetch, "path method"));
    return sample;
}

struct Patterns {
    std::string method;  // "str", "beg", "found"; empty: that of the fetch
    bool ignores_case = false;
    Words values{}, files{};

    [[nodiscard]] bool has_any(std::initializer_list<std::string_view> parts) const {
        return std::ranges::any_of(values, [parts](const std::string& value) {
            return std::ranges::any_of(parts, [&value](std::string_view part) { return value.contains(part); });
        });
    }
};

// Takes the method from a name such as "path_beg".
std::optional<Patterns> parse_patterns(Sample& sample, std::span<const std::string> words) {
    Patterns patterns{""};
    if (const auto bar = sample.fetch.rfind('_');
        bar != std::string::npos && is_among(sample.fetch.substr(bar + 1), "beg end sub reg dir dom")) {
        patterns.method = sample.fetch.substr(bar + 1);
        sample.fetch.erase(bar);
    }

    std::size_t at = 0;
    for (; at < words.size() && words[at].starts_with('-'); ++at) {
        const auto& flag = words[at];
        if (flag == "-i" && !patterns.ignores_case && !patterns.files.empty())
            return std::nullopt;  // it is not for these files

        const bool needs_value = flag == "-m" || flag == "-f";
        if (needs_value) ++at;
        const bool has_value = needs_value && at < words.size();
        if (has_value && flag == "-m") patterns.method = words[at];
        if (has_value && flag == "-f") patterns.files.push_back(words[at]);
        patterns.ignores_case |= flag == "-i";
        if (flag == "--") {
            ++at;
            break;
        }
        if (!has_value && flag != "-i" && flag != "-n") return std::nullopt;
    }

    patterns.values.assign(words.begin() + static_cast<std::ptrdiff_t>(std::min(at, words.size())), words.end());
    return patterns;
}

// With `has_commas`, each member of a list is a value. `after` follows the end of a value.
// Absent: the method is unknown.
std::optional<std::string> regex_of(const Patterns& patterns, bool has_commas, std::string_view after = "$") {
    const auto* delimiters = patterns.method == "dir" ? "/?" : "";
    if (patterns.method == "dom") delimiters = "/?.:";

    Words items;
    for (const auto& value : patterns.values) {
        const auto first = std::min(value.find_first_not_of(delimiters), value.size());
        items.push_back(patterns.method == "reg"
                            ? value
                            : regex_for(value.substr(first, value.find_last_not_of(delimiters) + 1 - first)));
    }

    const std::string begin = has_commas ? "(?:^|,)\\s*" : "^", end = has_commas ? "\\s*(?:,|$)" : std::string(after);
    const std::map<std::string, std::pair<std::string, std::string>> frames{{"str", {begin, end}},
                                                                            {"beg", {begin, ""}},
                                                                            {"end", {"", end}},
                                                                            {"sub", {}},
                                                                            {"reg", {}},
                                                                            {"dir", {"(?:^|[/?])", "(?:[/?]|$)"}},
                                                                            {"dom", {"(?:^|[/?.:])", "(?:[/?.:]|$)"}}};
    const auto frame = frames.find(patterns.method);
    if (frame == frames.end()) return std::nullopt;
    return any_of(frame->second.first, items, frame->second.second, patterns.ignores_case);
}

// Whether the keys `path` and so on take these values as they are.
bool are_paths(const Patterns& patterns) {
    return std::ranges::all_of(patterns.values, [&patterns](const std::string& value) {
        const auto whole = (patterns.method == "end" ? "/x" : "") + value + (patterns.method == "beg" ? "x" : "");
        return !value.empty() && whole.starts_with('/') && value.find_first_of("*?# ") == value.npos &&
               normalise_path(whole) == whole;
    });
}

bool read_paths(const Patterns& patterns, Test& test) {
    auto& match = test.set.match;
    test.reads_path = true;
    if (patterns.method == "found") return true;
    if (patterns.has_any({"//", "/./", "..", "\\.\\.", "%", "/{2", ".{2"}))
        test.doubt = "lvsd normalises a path before it compares it";

    if (is_among(patterns.method, "str beg end") && are_paths(patterns)) {
        if (patterns.method == "str") match.exact_paths = patterns.values;
        if (patterns.method == "beg") match.prefixes = patterns.values;
        if (patterns.method == "end") match.suffixes = patterns.values;
        match.ignores_case = patterns.ignores_case;
        return true;
    }

    const auto regex = regex_of(patterns, false);
    if (regex) test.set.regexes = {*regex};
    return regex.has_value();
}

// Empty: a value is no name, and no wildcard below a name.
Words as_hosts(const Patterns& patterns, bool may_have_port) {
    Words out;
    for (const auto& value : patterns.values) {
        const auto host = (patterns.method == "end" ? "*" : "") + lower(value);
        const auto name = may_have_port ? host.substr(0, host.rfind(':')) : host;
        const bool has_port = name == host || parse_number(host.substr(name.size() + 1)).value_or(65536) < 65536;
        if (!is_among(patterns.method, "str end") || value.starts_with('*') || !has_port ||
            normalise_pattern(name) != name)
            return {};
        if (std::ranges::count(out, host) == 0) out.push_back(host);
    }
    return out;
}

// Whether regex_of() finds in a whole line exactly the matches that HAProxy finds in the members of its list.
bool fits_lists(const Patterns& patterns) {
    if (patterns.has_any({",", "\""}) || is_among(patterns.method, "dir dom")) return false;
    return patterns.method != "reg" || !patterns.has_any({"^", "$", ".", "[", "\\", "(?"});
}

bool read_header(const Sample& sample, const Patterns& patterns, Test& test) {
    auto& match = test.set.match;
    const auto& name = sample.argument;
    test.header = lower(name);
    if (name.empty() || name.contains(',')) return false;

    // lvsd-proxy removes the headers about the connection before it finds the route. Only an upgrade stays.
    const bool is_upgrade = patterns.values.size() == 1 && lower(patterns.values.front()) == "upgrade";
    if (is_among(test.header, "transfer-encoding te keep-alive proxy-connection") ||
        (test.header == "connection" && !is_upgrade))
        return false;
    if (patterns.method == "found") {
        match.headers = {name};
        return true;
    }

    const bool is_list = sample.fetch == "hdr" && !sample.is_host();
    if (is_list && !fits_lists(patterns))
        test.doubt = "lvsd compares the whole line of the header, and not each value between its commas";
    if (sample.is_without_port && (is_among(patterns.method, "reg dir") || patterns.has_any({":"})))
        test.doubt = "lvsd compares the header Host with its port";
    const auto regex = regex_of(patterns, is_list, sample.is_without_port ? "(?::|$)" : "$");
    if (!regex) return false;

    test.reads_host_name =
        sample.is_host() && patterns.ignores_case && (sample.is_without_port || patterns.method == "dom");
    if (sample.is_host()) match.hosts = as_hosts(patterns, !sample.is_without_port);
    match.exact_host = !match.hosts.empty() && !sample.is_without_port;
    if (match.hosts.empty() || !patterns.ignores_case) match.headers = {fmt::format("{} ~ {}", name, *regex)};
    const bool is_lower =
        std::ranges::all_of(patterns.values, [](const std::string& each) { return each == lower(each); });
    if (!match.hosts.empty() && !patterns.ignores_case && is_lower && patterns.method == "str")
        match.headers = {"Host ~ ^[^A-Z]*$"};
    return true;
}

bool read_parameter(const Sample& sample, Patterns patterns, Test& test) {
    const auto& name = sample.argument;
    const bool is_found = patterns.method == "found";
    if (name.empty() || name.contains(',')) return false;

    if (sample.fetch.starts_with("url")) {
        const auto regex = regex_of(patterns, false);
        test.doubt = "unlike HAProxy, lvsd decodes a query, and does not split it at \";\"";
        test.set.match.query = {is_found ? name : fmt::format("{} ~ {}", name, regex.value_or(""))};
        return is_found || regex;
    }

    test.header = "cookie";
    if (!is_found && !is_among(patterns.method, "str beg")) return false;
    std::ranges::transform(patterns.values, patterns.values.begin(), regex_for);
    const auto values =
        is_found ? ""
                 : any_of("", patterns.values, patterns.method == "str" ? "\\s*(?:[;,]|$)" : "", patterns.ignores_case);
    test.set.match.headers = {fmt::format("Cookie ~ (?:^|[;,])\\s*{}\\s*=\\s*{}", regex_for(name), values)};
    return true;
}

// Absent: the comparison is no lower limit.
std::optional<std::int64_t> lower_limit(const Words& values) {
    const auto number = values.size() == 2 ? parse_integer(values[1]) : std::nullopt;
    if (!number || !is_among(values[0], "gt ge")) return std::nullopt;
    return *number - (values[0] == "ge" ? 1 : 0);
}

// "sc0_http_req_rate", "sc_conn_cur(1,table)", "src_conn_rate(table)"
bool read_counter(const Sample& sample, const Patterns& patterns, Test& test) {
    const auto owner = sample.fetch.substr(0, sample.fetch.find('_')),
               name = sample.fetch.substr(std::min(owner.size() + 1, sample.fetch.size()));
    const auto comma = std::min(sample.argument.find(','), sample.argument.size());
    const auto above = lower_limit(patterns.values);
    if (!is_among(owner, "src sc sc0 sc1 sc2") || !above) return false;

    if (owner == "sc") {
        test.counter = sample.argument.substr(0, comma);
        test.table = sample.argument.substr(std::min(comma + 1, sample.argument.size()));
    } else {
        test.counter = owner == "src" ? "" : owner.substr(2);
        test.table = sample.argument;
    }
    test.above = *above;

    test.kind = Kind::unknown;
    if (name == "http_req_rate") test.kind = Kind::request_rate;
    if (name == "conn_rate") test.kind = Kind::connection_rate;
    if (name == "conn_cur") test.kind = Kind::connections;
    return test.kind != Kind::unknown;
}

bool read_ports(const Patterns& patterns, Test& out) {
    out.kind = Kind::port;
    for (const auto& value : patterns.values) {
        const auto split = value.find_first_of(":-");
        const auto first = parse_port(value.substr(0, split)), last = parse_port(value.substr(split + 1));
        if (first && last) out.ports.emplace_back(*first, *last);
        if ((!first || !last) && value != "eq") return false;
    }
    return true;
}

bool read_clients(const Patterns& patterns, const File& file, Test& test) {
    auto& clients = test.set.match.clients;
    std::vector<Prefix> networks;
    for (const auto& value : patterns.values) {
        const auto slash = value.find('/');
        const auto length = slash != value.npos && value.find('.', slash) != value.npos
                                ? parse_mask(value.substr(slash + 1))
                                : std::nullopt;
        auto text = value == "localhost" ? "127.0.0.1" : value;
        if (length) text = fmt::format("{}/{}", value.substr(0, slash), *length);
        const auto network = parse_prefix(text);
        if (!network) return false;

        // HAProxy also compares an IPv4 client with IPv6 networks, as ::ffff:192.0.2.1.
        const auto mapped = *parse_prefix("::ffff:0:0/96");
        if ((contains(mapped, network->address) || contains(*network, mapped.address)) &&
            std::ranges::count(patterns.values, "0.0.0.0/0") == 0)
            return false;

        networks.push_back(*network);
        clients.written.push_back(text);
    }

    clients.add(std::move(networks));
    for (const auto& name : patterns.files)
        clients.written.push_back(file.path_of(name));
    if (!clients.is_given()) test.kind = Kind::never;
    return true;
}

bool read_names(const Sample& sample, const Patterns& patterns, Test& test) {
    auto& names = sample.fetch == "ssl_sni" ? test.set.match.snis : test.set.match.hosts;
    names = as_hosts(patterns, false);
    if (sample.fetch != "ssl_sni")
        test.doubt = "lvsd compares the host of the request instead of the name in the TLS handshake";
    if (!names.empty() || !is_among(patterns.method, "end dom")) return !names.empty();

    test.doubt = "lvsd matches only these names and the names below them";
    for (const auto& value : patterns.values)
        if (const auto name = normalise_pattern(value.substr(value.starts_with('.') ? 1 : 0)))
            names.insert(names.end(), {*name, "*." + *name});
    return !names.empty();
}

// The fetches that compare texts of the request.
bool read_texts(const Sample& sample, Patterns patterns, const Scope& scope, Test& test) {
    const auto& fetch = sample.fetch;
    if (patterns.method.empty()) patterns.method = "str";
    if (patterns.values.empty() && patterns.method != "found") {
        test.kind = Kind::never;
        return patterns.method != "bool" && is_among(fetch, "path url hdr fhdr ssl_sni ssl_fc_sni");
    }
    if (fetch == "ssl_sni" || fetch == "ssl_fc_sni") return read_names(sample, patterns, test);

    test.reads_http = true;
    // The URL of a request with HTTP/1 is its path and its query.
    if (fetch == "url" && (patterns.method != "beg" || !are_paths(patterns)))
        test.doubt = "lvsd compares only the path, and not the query";
    if (fetch == "path" || (fetch == "url" && !patterns.has_any({"?"}))) return read_paths(patterns, test);
    if (fetch == "hdr" || fetch == "fhdr") return read_header(sample, patterns, test);
    if (is_among(fetch, "urlp url_param cook cookie")) return read_parameter(sample, patterns, test);
    if (fetch == "hdr_cnt" || fetch == "fhdr_cnt") {
        test.is_inverted = patterns.values == Words{"eq", "0"} || patterns.values == Words{"0"};
        return (test.is_inverted || lower_limit(patterns.values) == 0) && read_header(sample, {"found"}, test);
    }

    if (fetch != "method" || patterns.method != "str") return false;
    test.set.match.methods = patterns.values;
    for (auto& each : test.set.match.methods)
        std::ranges::transform(each, each.begin(), [](char c) { return c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c; });
    if (patterns.ignores_case || test.set.match.methods != patterns.values)
        test.doubt = "lvsd matches a method only in capital letters";
    if (std::erase(test.set.match.methods, "CONNECT") != 0) scope.warn({}, "lvsd refuses the method CONNECT");
    if (test.set.match.methods.empty()) test.kind = Kind::never;
    return true;
}

// "nbsrv(app) lt 2"
bool read_server_count(const Sample& sample, const Words& values, Test& test) {
    if (values.empty() || values.size() > 2) return false;
    const auto number = parse_number(values.back());
    const auto relation = values.size() == 2 ? values.front() : "eq";
    if (!number || sample.argument.empty() || !is_among(relation, "lt le eq ge gt")) return false;

    const auto name = Draft::valid_name(sample.argument);
    auto& all = test.set.match.servers_up;
    if (is_among(relation, "lt le eq"))
        all.push_back(fmt::format("{} < {}", name, *number + (relation == "lt" ? 0 : 1)));
    const auto least = *number + (relation == "gt" ? 1 : 0);
    if (is_among(relation, "eq ge gt") && least != 0) all.push_back(fmt::format("{} >= {}", name, least));
    return true;
}

// "http_auth(users)", "http_auth_group(users) admins"
bool read_login(const Sample& sample, const Patterns& patterns, const File& file, Test& test) {
    const bool has_groups = sample.fetch == "http_auth_group";
    if (has_groups == patterns.values.empty() || !patterns.method.empty()) return false;

    std::set<std::string> users;
    for (const auto& group : has_groups ? patterns.values : Words(1))
        if (const auto found = file.users.find(sample.argument + (has_groups ? ' ' + group : ""));
            found != file.users.end())
            users.insert(found->second.begin(), found->second.end());

    test.kind = Kind::login;
    test.users.assign(users.begin(), users.end());
    return !users.empty();
}

// False: lvsd has no such condition.
bool read_fetch(const Sample& sample, const Patterns& patterns, const File& file, Test& test) {
    static const std::map<std::string, Kind, std::less<>> booleans{
        {"always_true", Kind::always}, {"wait_end", Kind::always},        {"always_false", Kind::never},
        {"ssl_fc", Kind::encrypted},   {"ssl_c_used", Kind::certificate}, {"proto_http", Kind::http}};
    const auto& fetch = sample.fetch;
    const auto compares = [&](std::string_view usual) {
        return !sample.is_lower && (patterns.method.empty() || patterns.method == usual);
    };

    if (const auto found = booleans.find(fetch); found != booleans.end()) {
        test.kind = found->second;
        return compares("bool") && patterns.values.empty();
    }
    if (fetch == "ssl_hello_type") {
        test.kind = Kind::hello;
        return compares("int") && (patterns.values == Words{"1"} || patterns.values == Words{"eq", "1"} ||
                                   lower_limit(patterns.values) == 0);
    }
    if (fetch == "ssl_c_verify") {  // any other result ends the handshake
        test.kind = Kind::encrypted;
        return compares("int") && (patterns.values == Words{"0"} || patterns.values == Words{"eq", "0"});
    }

    if (fetch == "nbsrv") return compares("int") && read_server_count(sample, patterns.values, test);
    if (is_among(fetch, "http_auth http_auth_group")) return read_login(sample, patterns, file, test);
    if (fetch == "src") return compares("ip") && read_clients(patterns, file, test);
    if (fetch == "dst_port") return compares("int") && read_ports(patterns, test);
    if (fetch.starts_with("sc") || fetch.starts_with("src_"))
        return compares("int") && read_counter(sample, patterns, test);
    return (!fetch.ends_with("_cnt") || compares("int")) && read_texts(sample, patterns, file.scope, test);
}

std::vector<Test> tests_named(const std::string& name, const Proxy& proxy, const File& file) {
    static const std::map<std::string, Words, std::less<>> predefined{{"TRUE", {"always_true"}},
                                                                      {"FALSE", {"always_false"}},
                                                                      {"HTTP", {"req.proto_http"}},
                                                                      {"WAIT_END", {"wait_end"}},
                                                                      {"LOCALHOST", {"src", "127.0.0.0/8", "::1"}},
                                                                      {"METH_GET", {"method", "GET", "HEAD"}}};

    std::vector<Test> tests;
    if (const auto found = proxy.acls.find(name); found != proxy.acls.end()) {
        for (const auto* line : found->second) {
            Words words;
            for (std::size_t at = 2; at < line->size(); ++at)
                words.push_back(line->peek(at));
            tests.push_back(read_test(words, file));
        }
    } else if (predefined.contains(name) || name.starts_with("METH_")) {
        tests.push_back(
            read_test(predefined.contains(name) ? predefined.at(name) : Words{"method", name.substr(5)}, file));
    } else {
        tests.push_back({.doubt = fmt::format("the ACL `{}` is unknown", name)});
    }
    return tests;
}

// Lines of one ACL that differ only in their values become one.
void join_alike(std::vector<Test>& tests) {
    using model::RouteMatch;
    for (std::size_t i = 1; i < tests.size(); ++i)
        for (const auto list : {&RouteMatch::hosts, &RouteMatch::snis, &RouteMatch::prefixes, &RouteMatch::exact_paths,
                                &RouteMatch::suffixes, &RouteMatch::methods}) {
            auto &first = tests[i - 1], second = tests[i];
            const auto more = std::exchange(second.set.match.*list, first.set.match.*list);
            if (more.empty() || (first.set.match.*list).empty() || first.set != second.set ||
                first.doubt != second.doubt || first.variable != second.variable)
                continue;

            for (const auto& each : more)
                if (std::ranges::count(first.set.match.*list, each) == 0) (first.set.match.*list).push_back(each);
            tests.erase(tests.begin() + static_cast<std::ptrdiff_t>(i--));
            break;
        }
}

Condition both(const Condition& a, const Condition& b) {
    Condition out;
    for (const auto& one : a)
        for (const auto& other : b)
            if (out.size() <= kMaxTerms) std::ranges::copy(other, std::back_inserter(out.emplace_back(one)));
    return out;
}

Condition negation(const Condition& condition) {
    auto out = kAlways;
    for (const auto& term : condition) {
        Condition any;
        for (const auto& [test, is_negated] : term)
            any.push_back({{test, !is_negated}});
        out = both(out, any);
    }
    return out;
}

std::optional<std::string> variable_for(const std::string& expression, const File& file) {
    static const std::map<std::string, std::string, std::less<>> variables{
        {"src", "${client}"},
        {"ci", "${client}"},
        {"src_port", "${client_port}"},
        {"cp", "${client_port}"},
        {"dst_port", "${port}"},
        {"fp", "${port}"},
        {"path", "${path}"},
        {"HPO", "${path}"},
        {"HP", "${path}"},
        {"HQ", "${query}"},
        {"capture.req.uri", "${path}${query}"},
        {"url", "${path}${query}"},
        {"pathq", "${path}${query}"},
        {"HU", "${path}${query}"},
        {"unique-id", "${request_id}"},
        {"ID", "${request_id}"},
        {"uuid()", "${request_id}"},
        {"uuid", "${request_id}"},
        {"srv_name", "${server}"},
        {"s", "${server}"},
        {"be_name", "${backend}"},
        {"b", "${backend}"},
        {"ssl_fc", "${tls}"},
        {"ssl_fc,iif(https,http)", "${scheme}"},
        {"ssl_c_s_dn(,0,rfc2253)", "${client_subject}"}};
    if (const auto found = variables.find(expression); found != variables.end()) return found->second;

    const auto sample = parse_sample(expression, file);
    if (sample.is_known && sample.fetch == "path" && !sample.is_lower) return "${path}";
    const bool is_plain = !sample.has_converter && !sample.is_lower && !sample.argument.empty() && !sample.is_host();
    const auto name = sample.argument.substr(0, sample.argument.find(','));
    if (is_plain && (name == sample.argument || sample.argument.ends_with(",-1"))) {
        if (sample.fetch == "hdr") return "${header_last:" + name + '}';
        if (sample.fetch == "fhdr") return "${header:" + name + '}';
        if (is_among(sample.fetch, "res.hdr res.fhdr")) return "${response_header:" + name + '}';
    }

    if (!sample.is_known || !sample.is_host()) return std::nullopt;
    return sample.is_without_port ? "${host}" : "${authority}";
}

}  // namespace

Test read_test(const Words& words, const File& file) {
    Test test{.kind = Kind::requests};
    auto sample = parse_sample(words.empty() ? "" : words.front(), file);
    auto patterns = parse_patterns(sample, std::span(words).subspan(words.empty() ? 0 : 1));
    test.variable = sample.variable;

    bool is_known = patterns && sample.is_known && std::ranges::count(words, std::string()) == 0;
    const bool copies_files = is_known && sample.fetch != "src";
    for (const auto& name : copies_files ? patterns->files : Words()) {
        const auto lines = file.lines_in(name);
        if (!lines) return {.doubt = fmt::format("{} cannot be read", name)};
        std::ranges::copy(*lines, std::back_inserter(patterns->values));
        file.scope.note(
            {}, fmt::format("the routes have the values of {}; later changes of that file have no effect", name));
    }

    if (is_known && sample.is_lower && !patterns->ignores_case) {
        patterns->ignores_case = true;
        const auto erased =
            std::erase_if(patterns->values, [](const std::string& each) { return each != lower(each); });
        is_known = erased == 0 || patterns->method != "reg";
    }

    if (is_known && read_fetch(sample, *patterns, file, test)) return test;
    return Test{.doubt = fmt::format("lvsd has no condition like `{:.80}`", fmt::format("{}", fmt::join(words, " ")))};
}

std::optional<Condition> read_condition(const Statement& line, std::size_t at, const Proxy& proxy, const File& file) {
    if (at >= line.size()) return kAlways;
    const auto& head = line.peek(at);
    if (head != "if" && head != "unless") return std::nullopt;

    Condition condition;
    auto term = kAlways;
    bool is_negated = false;
    for (auto next = at + 1; next < line.size(); ++next) {
        auto word = line.peek(next);
        if (word.empty()) return std::nullopt;  // HAProxy takes it for the end of the line
        if (word == "||" || lower(word) == "or") {
            std::ranges::move(std::exchange(term, kAlways), std::back_inserter(condition));
            continue;
        }

        for (; word.starts_with('!'); word.erase(0, 1))
            is_negated = !is_negated;
        if (word.empty()) continue;

        Words inner;
        while (word == "{" && ++next < line.size() && line.peek(next) != "}")
            inner.push_back(line.peek(next));
        auto tests = word == "{" ? std::vector{read_test(inner, file)} : tests_named(word, proxy, file);
        join_alike(tests);

        Condition any;
        for (const auto& test : tests)
            any.push_back({{test, test.is_inverted}});
        term = both(term, is_negated ? negation(any) : any);
        is_negated = false;
        if (term.size() + condition.size() > kMaxTerms) return std::nullopt;
    }

    std::ranges::move(term, std::back_inserter(condition));
    if (head == "unless") condition = negation(condition);
    if (condition.size() > kMaxTerms) return std::nullopt;
    take_from(line, at);
    return condition;
}

std::optional<std::string> read_format(std::string_view text, const File& file) {
    std::string translated;
    while (!text.empty()) {
        if (!text.starts_with('%') || text.starts_with("%%")) {
            translated += text.starts_with("${") ? "$$" : text.substr(0, 1);
            text.remove_prefix(text.starts_with("%%") ? 2 : 1);
            continue;
        }

        const bool is_expression = text.starts_with("%[");
        const auto end =
            std::min(is_expression ? text.find(']')
                                   : text.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", 1),
                     text.size());
        const std::size_t begin = is_expression ? 2 : 1;
        const auto variable = variable_for(std::string(text.substr(begin, end - begin)), file);
        if (!variable) return std::nullopt;
        translated += *variable;
        text.remove_prefix(std::min(end + (is_expression ? 1 : 0), text.size()));
    }
    return translated;
}

}  // namespace lvs::import_from::haproxy
