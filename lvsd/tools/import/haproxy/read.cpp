// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lines and sections of haproxy.cfg, and the directives that need no file of their own.
#include <fmt/core.h>

#include <cctype>
#include <charconv>
#include <utility>

#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

constexpr std::string_view kSections =
    "global defaults frontend backend listen resolvers peers userlist cache mailers program ring http-errors "
    "log-forward "
    "fcgi-app crt-store traces acme";

// Quotes join words. Outside of single quotes a backslash protects the next character, or else stays. Between double
// quotes HAProxy replaces $NAME by a variable of its environment.
Words split_line(std::string_view line, bool& has_variable) {
    Words words;
    bool is_open = false;
    char quote = 0;
    for (std::size_t i = 0; i < line.size(); ++i) {
        char c = line[i];
        if (quote == 0 && c == '#') break;
        if (quote == 0 && (c == ' ' || c == '\t' || c == '\r')) {
            is_open = false;
            continue;
        }

        if (!is_open) words.emplace_back();
        is_open = true;
        if (quote == 0 ? c == '"' || c == '\'' : c == quote) {
            quote = quote == 0 ? c : '\0';
            continue;
        }

        const char next = i + 1 < line.size() ? line[i + 1] : '\0';
        const bool begins_name = std::isalpha(static_cast<unsigned char>(next)) != 0 || next == '_' || next == '.';
        has_variable |= c == '$' && (next == '{' || (quote == '"' && begins_name));
        if (c == '\\' && quote != '\'') {
            const auto known = std::string_view(" #\\'\"$rnt").find(next);
            if (known != std::string_view::npos && (next != '$' || quote != 0)) {
                c = " #\\'\"$\r\n\t"[known];
                ++i;
            } else if (std::uint8_t byte = 0; next == 'x' && i + 3 < line.size()) {
                std::from_chars(line.data() + i + 2, line.data() + i + 4, byte, 16);
                c = static_cast<char>(byte);
                i += 3;
            }
        }
        words.back() += c;
    }
    return words;
}

void read_global(const Statement& statement, File& file) {
    const auto& word = statement.keyword();
    if (read_tuning(statement, file)) return;

    if (word == "stats") {
        file.scope.drop(statement, false, "lvsctl replaces the socket of HAProxy");
    } else if (word == "crt-base") {
        file.crt_base = statement.take();
    } else if (word == "ca-base") {
        file.ca_base = statement.take();
    } else if (word == "ssl-server-verify" && is_among(statement.peek(), "none required")) {
        file.server_verify = statement.take() == "none" ? model::Verify::none : model::Verify::full;
    } else if (word == "ssl-default-bind-ciphers") {
        file.tls.ciphers = statement.take();
    } else if (word == "ssl-default-bind-options" || word == "ssl-default-server-options") {
        model::TlsSettings of_servers;
        for (std::size_t at = 1; at < statement.size(); ++at)
            if (!read_tls_option(statement, at, word.contains("bind") ? file.tls : of_servers, file))
                skip_harmless_option(statement, at, file.scope);
        if (of_servers.min_version == model::TlsVersion::v1_3)
            file.scope.leave_out(statement, "lvsd also accepts servers with TLS 1.2");
    } else {
        return;
    }
    statement.take(0);
}

class ProxyReader {
public:
    ProxyReader(Proxy& proxy, File& file) : proxy_(proxy), file_(file), scope_(file.scope) {}

    void read(const Statement& line) {
        const auto& word = line.keyword();
        if (word == "bind")
            read_bind(line, proxy_, file_);
        else if (is_among(word, "server default-server server-template"))
            read_server(line, proxy_, file_);
        else if (word == "acl")
            take_from(line, 0);  // a rule that uses it reports its faults
        else if (word == "use-server")
            proxy_.server_rules.push_back(&line);
        else
            read_directive(line);
    }

private:
    void read_directive(const Statement& line) {
        const auto& word = line.keyword();
        if (word == "stick" && line.peek() == "on" && is_among(line.peek(2), "dst dst_port int(1)") && line.size() == 3)
            proxy_.sticks_to_address = &line;
        if (word == "balance") proxy_.balances_first = line.peek() == "first" ? &line : nullptr;

        if (read_rule(line, proxy_, file_) || read_check(line, proxy_, file_)) return;
        if (read_proxy_tuning(line, proxy_, file_)) return;

        if (word == "compression")
            read_compression(line);
        else if (word == "filter" && line.peek() == "compression")
            take_from(line, 0);
        else if (word == "stats")
            read_stats(line);
        else if (word == "email-alert")
            read_email_alert(line);
        else if (word == "option" || word == "no")
            read_option(line, word == "no" ? 2 : 1);
        else if (read_setting(line))
            line.take(0);
    }

    void read_compression(const Statement& line) const {
        auto& compression = proxy_.compression;
        Words values;
        for (std::size_t at = 2; at < line.size(); ++at)
            values.push_back(line.peek(at));

        const auto& name = line.peek();
        if (is_among(name, "algo algo-res")) {
            compression.is_on |= std::ranges::count(values, "gzip") != 0;
            scope_.note(line.place, "lvsd also adds Vary to the responses that it could have compressed");
            if (values != Words{"gzip"}) scope_.warn(line.place, "lvsd compresses only with gzip; see `compress`");
        } else if (is_among(name, "type type-res")) {
            // HAProxy knows no wildcards, so such a type matches nothing.
            for (const auto& each : values)
                compression.types.push_back(each.contains('*') ? "none/none" : each);
        } else if (name == "offload") {
            compression.offloads = proxy_.head->keyword() != "defaults";
            if (compression.offloads) scope_.note(line.place, "lvsd also removes an Accept-Encoding that lacks gzip");
        } else if (const auto size = parse_integer(line.peek(2)); name == "minsize-res" && size) {
            compression.min_size = static_cast<std::uint32_t>(scope_.fit(*size, 0, 1'000'000'000, line));
        } else {
            return;
        }
        take_from(line, 0);
    }

    void read_email_alert(const Statement& line) const {
        if (line.size() != 3 || !is_among(line.peek(), "mailers from to level myhostname")) return;
        proxy_.email_alert[line.peek()] = &line;
        take_from(line, 0);
    }

    void read_stats(const Statement& line) const {
        proxy_.is_for_operators = true;
        if (line.peek() == "uri") proxy_.stats_uri = line.peek(2);
        if (proxy_.stats_uri.empty()) proxy_.stats_uri = "/haproxy?stats";
        scope_.drop(line, false,
                    "lvsd has no page of statistics on a service; use lvsctl top, the page in Cockpit, or [metrics]");
    }

    void read_option(const Statement& line, std::size_t at) {
        const auto& name = line.peek(at);
        const bool is_on = at == 1;
        if (name == "allbackups") {
            proxy_.uses_all_backups = is_on;
            take_from(line, 0);
        } else if (name == "forwardfor") {
            proxy_.forwarded_for.reset();
            if (is_on)
                read_forwarded_for(line);
            else
                take_from(line, 0);
        }
    }

    void read_forwarded_for(const Statement& line) {
        Rule rule{.kind = Rule::Kind::add_header, .source = &line, .name = "X-Forwarded-For", .value = "${client}"};
        bool is_if_none = false;
        line.take(0);
        line.take(1);

        for (std::size_t at = 2; at < line.size(); ++at) {
            is_if_none |= line.take_if(at, "if-none");
            if (line.take_if(at, "header")) {
                rule.name = line.take(++at);
            } else if (line.take_if(at, "except")) {
                if (const auto network = parse_prefix(line.take(++at)); network && network->address.is_loopback())
                    scope_.note(line.place, "requests from the director itself get X-Forwarded-For, too");
                else
                    rule.condition.front().push_back({read_test({"src", line.peek(at)}, file_), true});
            }
        }

        if (is_if_none)
            rule.condition.front().push_back(
                {read_test({fmt::format("hdr({})", rule.name), "-m", "found"}, file_), true});
        proxy_.forwarded_for = std::move(rule);
    }

    bool read_timeout(const Statement& line) {
        const auto& word = line.keyword();
        auto name = word == "timeout" ? line.peek() : "connect";
        if (word == "clitimeout") name = "client";
        if (word == "srvtimeout") name = "server";

        const std::size_t at = word == "timeout" ? 2 : 1;
        const auto time = parse_time(line.peek(at));
        if (!time) return false;

        if (!is_among(name, "client server connect queue tunnel http-request http-keep-alive check tarpit"))
            scope_.leave_out(line, "`stream_timeout` also counts for a connection that one side has closed");
        proxy_.timeouts[name] = {*time, &line};
        line.take(1);
        line.take(at);
        return true;
    }

    // Returns the value of `hash_by` for a line `balance`. Empty: the method is no hash that lvsd has.
    static std::string hash_key_of(const Statement& line, const std::string& method) {
        const auto inner = [](const std::string& text) {
            return text.substr(text.find('(') + 1, text.find(')') - text.find('(') - 1);
        };

        const auto& expression = line.peek(2);
        if (method == "source" || (method == "hash" && expression == "src")) return "client";
        if (method == "uri" || (method == "hash" && expression == "path")) return "path";
        if (method == "hdr") return "header " + inner(line.peek());
        if (method == "url_param") return "query " + expression;
        if (method == "hash" && expression.starts_with("req.cook") && expression.ends_with(')'))
            return "cookie " + inner(expression);
        return {};
    }

    bool read_balance(const Statement& line) {
        const auto method = line.peek().substr(0, line.peek().find('('));
        const auto key = hash_key_of(line, method);
        if (key.empty() && !is_among(method, "roundrobin static-rr random leastconn")) return false;
        line.take(1);
        if (is_among(method, "hash url_param")) line.take(2);

        if (key.empty()) {
            proxy_.scheduler = method == "leastconn" ? "wlc" : "wrr";
            proxy_.hash_by = "client";
        } else {
            proxy_.scheduler = "mh";
            proxy_.hash_by = key;
            scope_.note(line.place, "lvsd has another hash than HAProxy, so clients change their server once");
        }
        return true;
    }

    bool read_cookie(const Statement& line) {
        bool inserts = false;
        for (std::size_t at = 2; at < line.size(); ++at) {
            inserts |= line.take_if(at, "insert");
            if (is_among(line.peek(at), "indirect nocache httponly secure dynamic")) line.take(at);
        }
        if (!inserts) return false;

        proxy_.cookie = line.take(1);
        scope_.note(line.place,
                    "a sticky cookie of lvsd has HttpOnly, and Secure with TLS; the servers see it, too, and the "
                    "response that sets it is `private`");
        return true;
    }

    void read_table(const Statement& line) {
        for (std::size_t at = 1; at < line.size(); ++at) {
            const auto& word = line.peek(at);
            if (word == "expire") proxy_.table.expire = {parse_time(line.peek(at + 1)).value_or(Duration{}), &line};
            for (const auto& [name, period] : {std::pair("http_req_rate(", &proxy_.table.request_period),
                                               {"conn_rate(", &proxy_.table.connection_period}})
                if (const auto begin = word.find(name); begin != word.npos) {
                    const auto rest = word.substr(word.find('(', begin) + 1);
                    *period = parse_time(rest.substr(0, rest.find(')'))).value_or(Duration{});
                }
            if (word == "peers") scope_.note(line.place, "each director of lvsd counts clients for itself");
        }
        take_from(line, 1);
    }

    bool read_setting(const Statement& line) {
        const auto& word = line.keyword();
        if (is_among(word, "timeout clitimeout srvtimeout contimeout")) return read_timeout(line);
        if (word == "balance") return read_balance(line);
        if (word == "cookie") return read_cookie(line);

        if (word == "mode" && is_among(line.peek(), "http tcp")) {
            proxy_.is_http = line.take() == "http";
        } else if (word == "default_backend") {
            proxy_.default_backend = line.take();
        } else if (word == "disabled" || word == "enabled") {
            proxy_.is_disabled = word == "disabled";
        } else if (word == "stick-table") {
            read_table(line);
        } else if (word == "stick" && is_among(line.peek(), "on match store-request") && line.peek(2) == "src" &&
                   line.size() == 3) {
            proxy_.sticks_to_client = true;
            take_from(line, 1);
        } else if (const auto status = parse_number(line.peek()); word == "errorfile" && status && *status < 600) {
            line.take(1);
            proxy_.error_files[static_cast<int>(*status)] = file_.path_of(line.take(2));
        } else if (word == "source" && line.peek().starts_with("0.0.0.0") && line.peek(2) == "usesrc" &&
                   is_among(line.peek(3), "client clientip")) {
            proxy_.is_transparent = true;
            take_from(line, 1);
            scope_.note(line.place, "`transparent` needs routing rules on the director; see the guide layer7.md");
        } else {
            return false;
        }
        return true;
    }

    Proxy& proxy_;
    File& file_;
    const Scope& scope_;
};

void read_resolvers(std::span<const Statement> lines, File& file) {
    file.resolvers.emplace(lines.front().peek(), lines);
    file.scope.note(lines.front().place,
                    "lvsd asks again after the TTL, and keeps the last addresses while a lookup fails");
}

// ACLs and variables count wherever they stand.
void collect(std::span<const Statement> lines, Proxy& proxy, File& file) {
    for (const auto& line : lines) {
        if (line.keyword() == "acl") proxy.acls[line.peek()].push_back(&line);
        const auto& action = line.peek();
        if (line.keyword() != "http-request" || !action.starts_with("set-var(") || !action.ends_with(')')) continue;
        const auto [known, is_new] =
            file.variables.try_emplace(action.substr(8, action.find_first_of(",)") - 8), line.peek(2));
        if (line.size() != 3 || action.contains(',') || known->second != line.peek(2))
            known->second = "?";  // it has no fixed meaning
    }
}

// The requests for the page of statistics have never reached a server.
void refuse_stats(Proxy& proxy, const File& file) {
    const auto& uri = proxy.stats_uri;
    const auto mark = std::min(uri.find('?'), uri.size());
    auto test = read_test({mark == uri.size() ? "path_beg" : "path", uri.substr(0, mark)}, file);
    if (mark + 1 < uri.size()) test.set.match.query = {uri.substr(mark + 1)};
    test.reads_path = false;  // a rewritten path that meets the page by chance is no protection
    proxy.late_rules.insert(proxy.late_rules.begin(), Rule{.kind = Rule::Kind::answer,
                                                           .source = proxy.head,
                                                           .condition = {Term{Literal{test}}},
                                                           .answer = model::Respond{404}});
}

// Each `monitor fail` becomes a rule for the path of `monitor-uri`.
void add_monitor_failures(Proxy& proxy) {
    if (proxy.monitor.empty()) return;
    const auto path = proxy.monitor.back().condition.front().front();
    for (auto rule : proxy.monitor_failures) {
        for (auto& term : rule.condition)
            term.push_back(path);
        proxy.monitor.insert(proxy.monitor.begin(), std::move(rule));
    }
}

void read_proxy(std::span<const Statement> lines, std::map<std::string, Proxy>& defaults, File& file) {
    const auto& head = lines.front();
    const auto& kind = head.keyword();

    Proxy proxy;
    if (head.take_if(2, "from"))
        proxy = defaults[head.take(3)];
    else if (kind != "defaults")
        proxy = defaults[""];
    if (head.peek(2) == "from" && proxy.head == nullptr)
        file.scope.unsafe(head.place, fmt::format("this file lacks the defaults `{}`", head.peek(3)));
    if (proxy.head == nullptr) proxy.default_server.tls.verify = file.server_verify;
    proxy.acls.clear();  // the ACLs of `defaults` count only there
    begin_checks(lines, proxy, file.scope);

    proxy.head = &head;
    head.take(0);
    proxy.name = head.take(1);
    proxy.is_frontend = kind == "frontend" || kind == "listen";
    proxy.is_backend = kind == "backend" || kind == "listen";

    collect(lines, proxy, file);
    if (proxy.is_frontend && !head.is_taken(2)) read_bind(head, proxy, file);  // before version 1.6
    ProxyReader reader(proxy, file);
    for (const auto& line : lines.subspan(1))
        reader.read(line);

    if (kind == "defaults") {
        defaults[proxy.name] = proxy;
        defaults[""] = proxy;
        return;
    }

    add_monitor_failures(proxy);
    if (!proxy.stats_uri.empty()) refuse_stats(proxy, file);
    file.proxies.push_back(std::move(proxy));
}

// Zero: the unit is unknown.
Duration length_of_time_unit(std::string_view unit) {
    using namespace std::chrono;
    if (unit == "us") return microseconds(1);
    if (unit.empty() || unit == "ms") return milliseconds(1);
    if (unit[0] == 's') return seconds(1);
    if (unit[0] == 'm') return minutes(1);
    if (unit[0] == 'h') return hours(1);
    if (unit[0] == 'd') return days(1);
    return {};
}

}  // namespace

std::optional<Duration> parse_time(std::string_view text) {
    using std::chrono::days;
    const auto digits = std::min(text.find_first_not_of("0123456789"), text.size());
    const auto number = parse_number(text.substr(0, digits));
    const Duration one = length_of_time_unit(text.substr(digits));
    if (!number || one == Duration{}) return std::nullopt;
    return static_cast<std::int64_t>(std::min(*number, static_cast<std::uint64_t>(Duration(days(365)) / one))) * one;
}

void take_from(const Statement& statement, std::size_t first) {
    for (auto at = first; at < statement.size(); ++at)
        statement.take(at);
}

std::string File::path_of(const std::string& written, const std::string& base) const {
    if (written.starts_with('/')) return written;
    if (!base.empty())
        return (base.starts_with('/') ? base : path_of(base)) + (base.ends_with('/') ? "" : "/") + written;
    const auto here = options.directory + '/' + written;
    return options.read_files && !options.read_files(here).empty() ? here : directory + '/' + written;
}

std::optional<Words> File::lines_in(const std::string& written) const {
    const auto found = options.read_files ? options.read_files(path_of(written)) : std::vector<SourceFile>();
    if (found.size() != 1) return std::nullopt;
    Words out;
    for (const auto line : lines_of(found.front().text))
        if (const auto text = trim(line); !text.empty() && !text.starts_with('#')) out.emplace_back(text);
    return out;
}

const Proxy* File::backend(std::string_view name) const {
    const auto found =
        std::ranges::find_if(proxies, [name](const Proxy& each) { return each.is_backend && each.name == name; });
    return found == proxies.end() ? nullptr : &*found;
}

std::vector<Statement> read_lines(const SourceFile& source, Draft& draft) {
    std::vector<Statement> statements;
    Place place{draft.add_file(source.path), 0};
    for (std::string_view rest = source.text; !rest.empty();) {
        const auto line = rest.substr(0, rest.find('\n'));
        rest.remove_prefix(std::min(line.size() + 1, rest.size()));
        ++place.line;

        bool has_variable = false;
        auto words = split_line(line, has_variable);
        if (words.empty()) continue;
        if (statements.size() == kMaxStatements) {
            draft.unsafe(place, {}, "the file is too long; the rest is left out");
            break;
        }

        const auto& statement = statements.emplace_back(std::move(words), place);
        if (statement.keyword().starts_with('.'))
            Scope(draft).leave_out(statement, "the import reads all branches; remove the lines that do not apply");
        if (has_variable)
            Scope(draft).report_loss(
                statement,
                fmt::format("{} needs a variable of HAProxy's environment; write its value", statement.text()));
    }
    return statements;
}

void read_proxies(const std::vector<Statement>& statements, File& file) {
    const auto is_head = [](const Statement& line) { return is_among(line.keyword(), kSections); };
    std::map<std::string, Proxy> defaults;
    file.draft.is_recognised &= std::ranges::any_of(statements, is_head);

    std::vector<std::span<const Statement>> sections;
    for (auto begin = std::ranges::find_if(statements, is_head); begin != statements.end();)
        begin += std::ssize(sections.emplace_back(begin, std::find_if(begin + 1, statements.end(), is_head)));

    // A proxy can name a section that comes later.
    const auto is_proxy = [](std::span<const Statement> lines) {
        return is_among(lines.front().keyword(), "defaults frontend backend listen");
    };
    std::ranges::stable_sort(sections, {}, is_proxy);

    for (const auto lines : sections) {
        const auto& kind = lines.front().keyword();
        if (is_proxy(lines)) {
            read_proxy(lines, defaults, file);
            continue;
        }
        if (kind == "mailers") {
            file.mailers.emplace(lines.front().peek(), lines);
            continue;
        }

        for (const auto& line : lines) {
            if (kind == "global" && !is_head(line))
                read_global(line, file);
            else
                take_from(line, 0);
        }

        const bool matters = !is_among(kind, "global resolvers peers userlist ring traces");
        if (kind == "resolvers")
            read_resolvers(lines, file);
        else if (kind == "userlist")
            read_users(lines, file);
        else if (kind != "global")
            file.scope.drop(lines.front(), matters, fmt::format("the section {} is left out", lines.front().text()));
    }
}

}  // namespace lvs::import_from::haproxy
