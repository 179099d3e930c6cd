// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the rules of a frontend on sets of requests. haproxy.hpp has the idea.
#include <fmt/format.h>

#include <utility>

#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

using Kind = Test::Kind;

constexpr std::size_t kMaxRoutes = 2000, kMaxBranches = 50'000;

bool is_counter(const Literal& literal) {
    return literal.test.kind == Kind::request_rate || literal.test.kind == Kind::connection_rate ||
           literal.test.kind == Kind::connections;
}

bool is_about_clients(const Literal& literal) {
    return literal.test.kind == Kind::requests && literal.test.set.match.clients.is_given();
}

// The value of a test that is the same for all clients that the service takes from this `bind`.
std::optional<bool> constant_of(const Test& test, const Bind& bind, Reads reads) {
    if (test.kind == Kind::always || test.kind == Kind::never) return test.kind == Kind::always;
    if (test.kind == Kind::encrypted) return bind.is_encrypted;
    if (test.kind == Kind::certificate && bind.tls.client_ca.path.empty()) return false;
    if (test.kind == Kind::certificate && bind.tls.client_certificate == model::ClientCertificate::required)
        return true;
    if (test.kind == Kind::hello && reads != Reads::nothing) return reads == Reads::hello;
    if (test.kind == Kind::http && reads != Reads::nothing) return reads == Reads::http;
    if (!test.set.match.snis.empty() && reads == Reads::http) return false;

    if (test.kind != Kind::port || bind.accepts_proxy) return std::nullopt;
    return std::ranges::any_of(test.ports, [port = bind.addresses.front().port](const auto& range) {
        return port >= range.first && port <= range.second;
    });
}

bool has_answer(std::span<const Rule> rules) {
    return std::ranges::count(rules, Rule::Kind::answer, &Rule::kind) != 0;
}

// Whether every backend that the frontend can choose serves every request.
bool has_open_backends(const Proxy& frontend, const File& file) {
    const auto is_open = [&file](const std::string& name) {
        const auto* each = file.backend(name);
        return each != nullptr && !each->is_disabled && !std::ranges::all_of(each->servers, &Server::is_disabled) &&
               !has_answer(each->request_rules) && !has_answer(each->late_rules);
    };
    return is_open(frontend.default_backend.empty() && frontend.is_backend ? frontend.name
                                                                           : frontend.default_backend) &&
           std::ranges::all_of(frontend.switches, is_open, &Rule::name);
}

void join(model::Networks& into, const model::Networks& more) {
    for (const auto& each : more.written)
        if (std::ranges::count(into.written, each) == 0) into.written.push_back(each);
}

// The header of an item in HeaderRules, in lower case.
std::string header_in(const std::string& item) {
    return lower(item.substr(0, item.find_first_of(": ")));
}

bool changes(const model::HeaderRules& rules, const std::string& header) {
    for (const auto* list : {&rules.set, &rules.add, &rules.remove, &rules.replace})
        if (std::ranges::count(*list, lower(header), header_in) != 0) return true;
    return false;
}

void edit(model::HeaderRules& rules, const Rule& rule, const std::string& value) {
    if (rule.kind == Rule::Kind::replace_header) {
        rules.replace.push_back(fmt::format("{} ~ {} => {}", rule.name, rule.header_regex, value));
        return;
    }

    const auto has_name = [&rule](const std::string& each) { return header_in(each) == lower(rule.name); };
    if (rule.kind != Rule::Kind::add_header)
        for (auto* list : {&rules.set, &rules.add, &rules.remove, &rules.replace})
            std::erase_if(*list, has_name);

    auto& list = rule.kind == Rule::Kind::set_header ? rules.set : rules.add;
    if (rule.kind == Rule::Kind::del_header)
        rules.remove.push_back(rule.name);
    else
        list.push_back(rule.name + ": " + value);
}

// The backend that an item of `servers_up` names.
const Proxy* counted_backend(const std::string& condition, const File& file) {
    return file.backend(condition.substr(0, condition.find(' ')));
}

const Proxy* owner_of_table(const File& file, std::string_view name) {
    const auto found = std::ranges::find_if(file.proxies, [name](const Proxy& each) {
        return each.name == name && each.table.request_period + each.table.connection_period != Duration{};
    });
    return found == file.proxies.end() ? nullptr : &*found;
}

// The limit that a test of a counter stands for. `tracks`: the rules that have begun to count, by counter.
std::optional<model::RateLimit> limit_of(const Test& test, const std::map<std::string, const Rule*>& tracks,
                                         const Proxy& proxy, const File& file) {
    const auto track = test.counter.empty() ? tracks.begin() : tracks.find(test.counter);
    if (track == tracks.end() || test.above < 1) return std::nullopt;

    const auto& default_table = test.counter.empty() ? proxy.name : track->second->table;
    const auto* owner = owner_of_table(file, test.table.empty() ? default_table : test.table);
    if (owner == nullptr) return std::nullopt;

    const auto period = test.kind == Kind::request_rate ? owner->table.request_period : owner->table.connection_period;
    if (period == Duration{} || owner->name != track->second->table ||
        (test.counter.empty() && track->second->value != "client"))
        return std::nullopt;
    return model::RateLimit{fmt::format("{}/{}", test.above, lvs::to_string(period)), track->second->value,
                            Draft::valid_name(owner->name)};
}

// A set of requests at one point of the rules.
struct Walk {
    enum class Stage : std::uint8_t {
        monitor,
        request,
        late,
        switches,
        backend_request,
        backend_late,
        forwarded,
        backend_response,
        response,
        backend_after,
        after,
        done
    };
    Outcome outcome{};
    Stage stage = Stage::monitor;
    std::size_t rule = 0, term = 0;
    const Rule* rewrite = nullptr;
    std::map<std::string, const Rule*> tracks{};
    Words variables{};                 // `set-var` has set these
    const Proxy* answering = nullptr;  // the backend whose rule has answered

    [[nodiscard]] bool is_at_response() const { return stage >= Stage::backend_response; }

    // Goes on at the first rule of a stage.
    void enter(Stage next) {
        stage = next;
        rule = 0;
        term = 0;
    }
};

class Splitter {
public:
    Splitter(const Proxy& frontend, const Bind& bind, Reads reads, const File& file, const Scope& scope)
        : frontend_(frontend),
          bind_(bind),
          reads_(reads),
          file_(file),
          scope_(scope),
          has_open_backends_(has_open_backends(frontend, file)) {}

    // The top of the stack is the next set in the order of the routes.
    std::vector<Outcome> run() {
        auto& first = stack_.emplace_back();
        for (const auto* rules : {&frontend_.connection_rules, &frontend_.session_rules, &frontend_.content_rules})
            for (const auto& rule : *rules)
                if (rule.kind == Rule::Kind::track) first.tracks.emplace(rule.name, &rule);

        // Independent rules multiply. So many routes would be no use to anybody.
        const auto max = std::min(kMaxRoutes, 250 + 4 * (frontend_.request_rules.size() + frontend_.switches.size()));
        for (std::size_t branches = 0; !stack_.empty(); ++branches) {
            if (branches == kMaxBranches || done_.size() == max) {
                scope_.unsafe(frontend_.head->place, "the rules need too many routes; the rest is left out");
                break;
            }
            auto walk = std::move(stack_.back());
            stack_.pop_back();
            if (std::ranges::none_of(
                    done_, [&walk](const Walk& each) { return includes(each.outcome.set, walk.outcome.set); }))
                advance(std::move(walk));
        }

        std::vector<Outcome> outcomes;
        for (auto& walk : done_) {
            const bool needs_regex = walk.rewrite != nullptr && !walk.rewrite->value.contains("${path}");
            const auto regex = walk.rewrite != nullptr ? walk.rewrite->regex : "";
            walk.outcome.route.match = walk.outcome.set.as_match(needs_regex && regex.empty() ? "^/" : regex);
            outcomes.push_back(std::move(walk.outcome));
        }
        return outcomes;
    }

private:
    std::span<const Rule> rules_of(const Walk& walk) const {
        using enum Walk::Stage;
        const auto* backend = walk.answering != nullptr ? walk.answering : walk.outcome.backend;
        const bool is_other = backend != nullptr && backend != &frontend_;
        if (reads_ != Reads::http && walk.stage != switches) return {};

        const auto& added =
            backend != nullptr && backend->forwarded_for ? backend->forwarded_for : frontend_.forwarded_for;
        static const std::vector<Rule> none;
        // clang-format off
        switch (walk.stage) {
            case monitor: return frontend_.monitor;
            case request: return frontend_.request_rules;
            case late: return frontend_.late_rules;
            case switches: return frontend_.switches;
            case backend_request: return is_other ? backend->request_rules : none;
            case backend_late: return is_other ? backend->late_rules : none;
            case backend_response: return is_other ? backend->response_rules : none;
            case response: return frontend_.response_rules;
            case forwarded: return added ? std::span(&*added, 1) : std::span<const Rule>();
            case backend_after: return is_other ? backend->after_rules : none;
            case after: return frontend_.after_rules;
            case done: break;
        }
        // clang-format on
        return {};
    }

    void next_stage(Walk& walk) const {
        if (walk.stage == Walk::Stage::switches && walk.outcome.backend == nullptr) {
            if (!frontend_.default_backend.empty())
                walk.outcome.backend = file_.backend(frontend_.default_backend);
            else if (frontend_.is_backend)
                walk.outcome.backend = &frontend_;

            if (walk.outcome.backend == nullptr || walk.outcome.backend->is_disabled) {
                answer(walk, {.answer = model::Respond{503}});
                return;
            }
        }

        walk.enter(static_cast<Walk::Stage>(std::to_underlying(walk.stage) + 1));
    }

    // Goes on until the set ends in a route or splits.
    void advance(Walk walk) {
        while (walk.stage != Walk::Stage::done) {
            const auto rules = rules_of(walk);
            if (walk.rule >= rules.size()) {
                next_stage(walk);
            } else if (walk.term >= rules[walk.rule].condition.size()) {
                ++walk.rule;
                walk.term = 0;
            } else {
                const auto& rule = rules[walk.rule];
                split(std::move(walk), rule);
                return;
            }
        }
        done_.push_back(std::move(walk));
    }

    void doubt(const Rule& rule, std::string_view why, bool is_safe = false) const {
        const auto text = fmt::format("{}: {}", rule.source->text(), why);
        if (is_safe)
            scope_.warn(rule.source->place, text);
        else
            scope_.unsafe(rule.source->place, text);
    }

    // Why no route can make this test here. Empty: one can.
    std::string blocker_of(const Test& test, const Walk& walk) const {
        if (test.kind == Kind::unknown) return test.doubt;
        if (is_counter({test})) return "lvsd has no limit like this one";
        if (test.kind == Kind::login || test.kind == Kind::certificate)
            return "lvsd can only demand a login or a certificate, with `basic_auth` or `require_client_certificate`";

        for (const auto& each : test.set.match.servers_up) {
            if (reads_ == Reads::nothing)
                return "a TCP service has one list of servers (add those of the fallback with `tier = 1`)";
            if (counted_backend(each, file_) == nullptr) return "this file lacks the backend of `nbsrv`";
        }

        if (test.reads_http && reads_ != Reads::http)
            return "lvsd reads no request in `mode tcp` (give the frontend and its backends `mode http`, and import "
                   "again)";
        if (test.kind != Kind::requests || (!test.set.match.snis.empty() && reads_ != Reads::hello) ||
            (!test.set.match.hosts.empty() && reads_ != Reads::http))
            return "lvsd cannot test this in such a connection";
        if (test.reads_http && walk.is_at_response()) return "lvsd has no conditions about responses";
        if (!test.variable.empty() && std::ranges::count(walk.variables, test.variable) == 0)
            return fmt::format("{} has no value here", test.variable);
        return {};
    }

    // Whether an inexact test admits nobody. A test that counts as false can only widen a refusal that negates it.
    // A similar test may choose a backend if all of them serve everybody.
    bool is_safe(const Literal& literal, const Rule& rule, bool counts_as_false) const {
        return counts_as_false ? literal.is_negated && fixed_status(rule.answer) >= 400
                               : rule.kind == Rule::Kind::use_backend && has_open_backends_;
    }

    // The value that follows from the `bind`, or from the demands of earlier rules.
    std::optional<bool> known_value(const Test& test, const Walk& walk) const {
        const auto& rules = walk.outcome.route.rules;
        if (test.kind == Kind::certificate && rules.needs_client_certificate) return true;
        if (test.kind == Kind::login && rules.basic_auth.is_given() &&
            std::ranges::includes(test.users, rules.basic_auth.users))
            return true;
        return constant_of(test, bind_, reads_);
    }

    // Absent: it depends on the request.
    std::optional<bool> fixed_value(const Literal& literal, const Walk& walk, const Rule& rule) const {
        const auto& test = literal.test;
        if (const auto value = known_value(test, walk)) return value;
        if (const auto why = blocker_of(test, walk); !why.empty()) {
            doubt(rule, why + ", so the condition counts as false", is_safe(literal, rule, true));
            return false;
        }

        if (!test.doubt.empty()) doubt(rule, test.doubt, is_safe(literal, rule, false));
        if (is_among(test.header, "connection upgrade") && rule.kind != Rule::Kind::use_backend)
            doubt(rule, "lvsd sees this header only in a valid upgrade");

        const auto& headers = walk.outcome.route.rules.request;
        const auto is_changed = [&test](const std::string& each) {
            return header_in(each) == test.header && !(test.reads_host_name && each.ends_with(": ${host}"));
        };
        if ((test.reads_path && walk.rewrite != nullptr) || std::ranges::any_of(headers.set, is_changed) ||
            std::ranges::any_of(headers.add, is_changed) || std::ranges::any_of(headers.remove, is_changed) ||
            std::ranges::any_of(headers.replace, is_changed))
            doubt(rule, "an earlier rule changes the request, but lvsd compares the request as the client has sent it");
        return std::nullopt;
    }

    // Whether a rule that tracks clients gets requests that this term of `rule` is not for.
    bool counts_others(const Walk& walk, const Rule& rule, const Term& term) const {
        const auto is_in_frontend = [this](const Rule* each) {
            return std::ranges::any_of(frontend_.request_rules, [each](const Rule& own) { return &own == each; });
        };
        return std::ranges::any_of(walk.tracks, [&](const auto& track) {
            const auto is_shared = [&track](const Literal& literal) {
                const auto is_same = [&literal](const Literal& each) {
                    return each.is_negated == literal.is_negated && each.test.set == literal.test.set;
                };
                return literal.test.kind != Kind::requests || is_about_clients(literal) ||
                       std::ranges::all_of(track.second->condition,
                                           [&](const Term& each) { return std::ranges::any_of(each, is_same); });
            };
            return !std::ranges::all_of(term, is_shared) || (is_in_frontend(track.second) && !is_in_frontend(&rule));
        });
    }

    // A refusal of clients without a login or a certificate becomes the key that demands one. Removes that literal.
    std::optional<model::Rules> as_demand(const Walk& walk, const Rule& rule, Term& term) const {
        const auto lack = std::ranges::find_if(term, [&](const Literal& each) {
            const bool is_demand =
                each.test.kind == Kind::login || (each.test.kind == Kind::certificate && !rule.realm);
            return is_demand && each.is_negated && !known_value(each.test, walk);
        });
        if (lack == term.end() || fixed_status(rule.answer) < 400) return std::nullopt;

        auto rules = walk.outcome.route.rules;
        auto& login = rules.basic_auth;
        if (lack->test.kind == Kind::certificate) {
            rules.needs_client_certificate = true;
            if (rule.answer != model::RouteAction(model::Respond{403}))
                doubt(rule, "a client without a certificate gets lvsd's page with status 403", true);
        } else {
            if (!login.is_given()) login = {.users = lack->test.users, .realm = rule.realm.value_or(login.realm)};
            std::erase_if(login.users, [&lack](const std::string& each) {
                return !std::ranges::binary_search(lack->test.users, each);
            });
            if (login.users.empty()) return std::nullopt;
            if (!rule.realm) doubt(rule, "these clients get status 401", true);
            if (changes(rules.request, "authorization")) doubt(rule, "lvsd reads the login as the client has sent it");
        }

        term.erase(lack);
        return rules;
    }

    // A refusal by address or by rate becomes `allow`, `deny` or `rate_limit`, and the requests go on. Removes the
    // literals that these keys replace.
    std::optional<model::Rules> as_keys(const Walk& walk, const Rule& rule, Term& term) const {
        auto rules = walk.outcome.route.rules;
        const auto* action = std::get_if<model::Respond>(&rule.answer);
        if (rule.kind != Rule::Kind::answer || action == nullptr || action->status < 400 || rule.realm)
            return std::nullopt;

        const auto counter = std::ranges::find_if(
            term, [](const Literal& each) { return each.test.kind == Kind::request_rate && !each.is_negated; });
        const auto is_exception = [](const Literal& each) { return is_about_clients(each) && each.is_negated; };
        model::Networks excepted;
        for (const auto& each : term)
            if (is_exception(each)) join(excepted, each.test.set.match.clients);

        if (counter != term.end()) {
            const auto limit =
                limit_of(counter->test, walk.tracks,
                         walk.stage < Walk::Stage::backend_request ? frontend_ : *walk.outcome.backend, file_);
            if (walk.tracks.empty() && !counter->test.counter.empty())
                term = {{Test{.kind = Kind::never}}};  // nothing counts these requests
            if (!limit || !rules.rate_limit.rate.empty()) return std::nullopt;

            if (action->status != 429) doubt(rule, "lvsd refuses a client above its rate with status 429", true);
            if (limit->by != "client" && limit->by != "path" && lower(limit->by) != "header host")
                doubt(rule,
                      "lvsd counts by the whole first value, so a client that adds another one escapes the limit");
            if (counts_others(walk, rule, term))
                doubt(rule, "lvsd counts only the requests that this rule can refuse, and HAProxy counted others, too");
            scope_.note(rule.source->place, "lvsd does not count the requests that it refuses");

            rules.rate_limit = *limit;
            rules.rate_limit.except = excepted;
            if (!action->body.empty() && !action->body.starts_with('/'))
                rules.error_pages.push_back("429: " + action->body);
            term.erase(counter);
        } else if (const auto clients = std::ranges::find_if(term, is_about_clients);
                   action->status != 403 || !action->body.empty() || !rule.answer_headers.empty() ||
                   clients == term.end() || (excepted.is_given() && rules.allow.is_given())) {
            return std::nullopt;
        } else if (excepted.is_given()) {
            rules.allow = excepted;
        } else {
            join(rules.deny, clients->test.set.match.clients);
            term.erase(clients);
        }

        std::erase_if(term, is_exception);
        return rules;
    }

    // The requests that meet a negated test come first and try the next term. Then come those for which the rule acts,
    // and then all others.
    void split(Walk walk, const Rule& rule) {
        auto term = rule.condition[walk.term++];
        const auto is_false = [&](const Literal& each) { return known_value(each.test, walk) == each.is_negated; };
        if (std::ranges::any_of(term, is_false)) {
            stack_.push_back(std::move(walk));
            return;
        }

        auto keys = as_demand(walk, rule, term);
        if (!keys) keys = as_keys(walk, rule, term);
        if (!rule.regex.empty() && !always_matches(rule.regex, walk.outcome.set))
            term.push_back({{.kind = Kind::requests, .set = {.regexes = {rule.regex}}, .reads_path = true}});

        std::expected<RequestSet, NoSet> inside = walk.outcome.set;
        std::vector<const RequestSet*> exceptions;
        for (const auto& literal : term) {
            const auto& [test, is_negated] = literal;
            const auto value = fixed_value(literal, walk, rule);
            if (value == is_negated) inside = std::unexpected(NoSet::empty);
            if (!value && is_negated) exceptions.push_back(&test.set);
            if (!value && !is_negated && inside && !includes(test.set, *inside))
                inside = narrow(*inside, test.set, rule);
        }

        stack_.push_back(walk);
        if (!inside) return;

        auto acted = walk;
        acted.outcome.set = *inside;
        if (keys)
            acted.outcome.route.rules = *keys;
        else
            act(acted, rule);
        stack_.push_back(std::move(acted));

        for (const auto* exception : exceptions)
            if (auto set = includes(*exception, *inside) ? inside : narrow(*inside, *exception, rule))
                stack_.emplace_back(walk).outcome.set = *std::move(set);
    }

    std::expected<RequestSet, NoSet> narrow(const RequestSet& a, const RequestSet& b, const Rule& rule) const {
        auto out = intersection(a, b);
        if (!out && out.error() == NoSet::inexpressible)
            doubt(rule, "a route of lvsd cannot be for the clients that are in two lists, if one is a file");
        return out;
    }

    // "^/api/(.*)" matches every path with the prefix "/api/".
    static bool always_matches(std::string_view regex, const RequestSet& set) {
        if (regex.starts_with('^')) regex.remove_prefix(1);
        for (const auto* rest : {"$", "?", "(.*)"})
            if (regex.ends_with(rest))
                regex.remove_suffix(std::string_view(rest).size());
            else if (rest[0] == '(')
                return false;
        return regex_for(regex) == regex && includes({.match = {.prefixes = {std::string(regex)}}}, set);
    }

    std::string filled(std::string text, const Walk& walk) const {
        const auto* backend = walk.outcome.backend;
        for (const auto& [name, value] :
             {std::pair<std::string, std::string>("${tls}", bind_.is_encrypted ? "1" : "0"),
              {"${backend}", Draft::valid_name(backend != nullptr ? backend->name : frontend_.name)}})
            for (auto at = text.find(name); at != text.npos; at = text.find(name))
                text.replace(at, name.size(), value);
        return text;
    }

    // The variables of lvsd have the headers as they arrived.
    void check_variables(const std::string& text, const Walk& walk, const Rule& rule) const {
        using enum model::Variable;
        const auto& rules = walk.outcome.route.rules;
        const auto parsed = model::parse_template(filled(text, walk)).value_or(model::Template{});
        for (const auto& part : parsed.parts) {
            const auto name = part.variable == authority ? "host" : part.name;
            if (name.empty()) continue;

            const bool is_of_response = part.variable == response_header;
            if (changes(is_of_response ? rules.response : rules.request, name))
                doubt(rule, fmt::format("an earlier rule changes {}, but lvsd takes its first value", name),
                      part.variable == authority);
            if (part.variable == header || is_of_response)
                scope_.note(rule.source->place, "lvsd takes all values of this header, and not only the last");

            const auto is_set = [&rule](const std::string& each) {
                return rule.source->text().contains("var(" + each + ')');
            };
            const bool needs_variable = walk.is_at_response() || rule.source->text().contains("var(");
            if (!is_of_response && needs_variable && std::ranges::none_of(walk.variables, is_set))
                doubt(rule, fmt::format("HAProxy lacks the request's header {} here, but lvsd has it", name));
        }
    }

    void answer(Walk& walk, const Rule& rule) const {
        auto& route = walk.outcome.route;
        route.action = rule.answer;
        auto* redirect = std::get_if<model::Redirect>(&route.action);
        if (redirect != nullptr) {
            check_variables(redirect->url, walk, rule);
            redirect->url = filled(redirect->url, walk);
        }
        if (redirect == nullptr || !redirect->url.contains("${path}")) {
            route.path = {};
            walk.rewrite = nullptr;
        }

        route.rules.request = {};
        route.rules.response = {};
        for (const auto& line : rule.answer_headers)
            route.rules.response.set.push_back(filled(line, walk));
        if (rule.realm)
            doubt(rule, "lvsd cannot ask for a login like this, so it refuses these requests; see `basic_auth`", true);

        walk.answering = std::exchange(walk.outcome.backend, nullptr);
        walk.enter(Walk::Stage::backend_after);
    }

    void act(Walk& walk, const Rule& rule) const {
        ++walk.rule;
        walk.term = 0;
        if (rule.kind == Rule::Kind::accept || rule.kind == Rule::Kind::use_backend) walk.rule = SIZE_MAX;

        if (rule.kind == Rule::Kind::answer) {
            answer(walk, rule);
        } else if (rule.kind == Rule::Kind::use_backend) {
            walk.outcome.backend = file_.backend(rule.name);
            if (walk.outcome.backend == nullptr && !rule.source->peek().contains('%'))
                doubt(rule, "this file lacks the backend");
            if (walk.outcome.backend != nullptr && walk.outcome.backend->is_disabled)
                answer(walk, {.answer = model::Respond{503}});
        } else if (rule.kind == Rule::Kind::track) {
            walk.tracks.emplace(rule.name, &rule);
        } else if (rule.kind == Rule::Kind::set_variable) {
            walk.variables.push_back(rule.name);
        } else if (rule.kind == Rule::Kind::rewrite) {
            rewrite_path(walk, rule);
        } else if (rule.kind != Rule::Kind::accept) {
            change_header(walk, rule);
        }
    }

    void rewrite_path(Walk& walk, const Rule& rule) const {
        auto& route = walk.outcome.route;
        const auto uses_path = [](const std::string& each) { return each.contains("${path}"); };
        if (std::ranges::any_of(route.rules.request.set, uses_path) ||
            std::ranges::any_of(route.rules.request.add, uses_path))
            doubt(rule, "in lvsd the headers get the path after it was rewritten", true);

        if (walk.rewrite != nullptr) {
            doubt(rule, "a route of lvsd rewrites a path only once, so this rule is left out");
        } else {
            walk.rewrite = &rule;
            route.path.rewrite = filled(rule.value, walk);
        }
    }

    void change_header(Walk& walk, const Rule& rule) const {
        const bool is_response = walk.is_at_response();
        const auto name = lower(rule.name);
        if (name == "upgrade" || (name == "connection" && rule.kind == Rule::Kind::del_header)) {
            doubt(rule, "lvsd passes every upgrade on, unless a route with `header = \"Upgrade\"` refuses it",
                  is_response);
            return;
        }
        if (is_among(name, "connection keep-alive proxy-connection upgrade")) {
            scope_.note(rule.source->place, "lvsd writes the headers about connections itself");
            return;
        }

        // HAProxy inserts its cookie between the rules of `http-response` and those of `http-after-response`.
        const auto* backend = walk.outcome.backend;
        if (is_response && name == "set-cookie" && backend != nullptr && !backend->cookie.empty()) {
            const bool acted_on_it = walk.stage >= Walk::Stage::backend_after && rule.kind != Rule::Kind::add_header;
            if (acted_on_it != (rule.kind == Rule::Kind::replace_header))
                doubt(rule, "in lvsd a replacement always changes the sticky cookie, and no other rule does", true);
        }

        auto& rules = walk.outcome.route.rules;
        auto& headers = is_response ? rules.response : rules.request;
        if (rule.kind == Rule::Kind::replace_header && changes({headers.set, headers.add}, rule.name))
            doubt(rule, "an earlier rule changes this header, too; join the two in one item");
        check_variables(rule.value, walk, rule);
        edit(headers, rule, filled(rule.value, walk));
    }

    const Proxy& frontend_;
    const Bind& bind_;
    Reads reads_;
    const File& file_;
    const Scope& scope_;
    bool has_open_backends_;
    std::vector<Walk> stack_, done_;
};

bool may_overlap(const Outcome& a, const Outcome& b) {
    const auto both = intersection(a.set, b.set);
    return both || both.error() != NoSet::empty;
}

// A route is needless if its requests would fall through to a route that does the same.
void remove_needless(std::vector<Outcome>& routes) {
    const auto is_alike = [](Outcome a, Outcome b) {
        const bool has_same_groups = a.route.path.rewrite.empty() || a.route.match.regex == b.route.match.regex;
        a.route.match = {};
        b.route.match = {};
        return has_same_groups && a.route == b.route && a.backend == b.backend;
    };

    for (auto i = routes.size(); i-- > 0;)
        for (auto later = i + 1; later < routes.size(); ++later) {
            if (!may_overlap(routes[i], routes[later])) continue;
            if (!is_alike(routes[i], routes[later])) break;
            if (!includes(routes[later].set, routes[i].set)) continue;
            routes.erase(routes.begin() + static_cast<std::ptrdiff_t>(i));
            break;
        }
}

// The two routes of `monitor fail if { nbsrv(b) lt N }` become one with `monitor`.
void join_monitor(std::vector<Outcome>& routes, const File& file) {
    if (routes.size() < 2 || routes[0].set.match.servers_up.size() != 1) return;

    const auto text = routes[0].set.match.servers_up.front();
    const auto condition = model::parse_health_condition(text).value();
    auto always = routes[0].set;
    always.match.servers_up.clear();
    if (!condition.is_below || condition.count == 0 || always != routes[1].set ||
        fixed_status(routes[0].route.action) != 503)
        return;

    routes.erase(routes.begin());
    routes[0].route.action = model::ToPool{.monitor = static_cast<std::uint32_t>(condition.count)};
    routes[0].backend = counted_backend(text, file);
    routes[0].only_counts = true;
}

// `servers_up` counts the servers of a route. A backend without one gets a route that never matches.
void add_counted_routes(std::vector<Outcome>& routes, const File& file, const Scope& scope) {
    for (auto i = routes.size(); i-- > 0;)
        for (const auto& text : Words(routes[i].set.match.servers_up)) {
            const auto* backend = counted_backend(text, file);
            if (std::ranges::count(routes, backend, &Outcome::backend) != 0) continue;
            routes.push_back({.route = {.match = {.servers_up = {backend->name + " < 0"}}},
                              .backend = backend,
                              .only_counts = true});
            scope.at("routes").note({}, fmt::format("the route {} is only there to count its servers", backend->name));
        }
}

void set_priorities(std::vector<Outcome>& routes) {
    std::vector<std::ranges::minmax_result<model::Precedence>> ranges;
    for (const auto& each : routes) {
        std::vector<model::Precedence> all;
        for (const auto& host : host_patterns(each.route.match))
            for (const auto& path : path_patterns(each.route.match))
                all.push_back(precedence_of(each.route.match, host, path));
        ranges.push_back(std::ranges::minmax(all));
    }

    for (auto i = routes.size(); i-- > 0;)
        for (auto later = i + 1; later < routes.size(); ++later) {
            auto& priority = routes[i].route.match.priority;
            const auto needed = routes[later].route.match.priority + (ranges[i].min >= ranges[later].max ? 0 : 1);
            if (needed > priority && may_overlap(routes[i], routes[later])) priority = needed;
        }
}

// Translates one list of `tcp-request`.
class Admission {
public:
    Admission(const Proxy& frontend, const Bind& bind, Reads reads, const File& file, const Scope& scope,
              model::ProxySettings& out)
        : frontend_(frontend), bind_(bind), reads_(reads), file_(file), scope_(scope), out_(out) {}

    void read(const std::vector<Rule>& rules) {
        const auto value_of = [this](const Literal& each) { return constant_of(each.test, bind_, reads_); };
        accepted_ = {};
        for (const auto& rule : rules) {
            if (rule.kind == Rule::Kind::track) tracks_.emplace(rule.name, &rule);
            for (auto term : rule.kind == Rule::Kind::track ? Condition() : rule.condition) {
                if (std::ranges::any_of(term, [&](const Literal& each) { return value_of(each) == each.is_negated; }))
                    continue;
                std::erase_if(term, [&](const Literal& each) { return value_of(each).has_value(); });

                if (rule.kind == Rule::Kind::accept && term.empty()) return;
                if (rule.kind == Rule::Kind::accept ? accept(term) : reject(rule, term)) continue;
                if (has_answer(std::span(&rule, &rules.back() + 1)))
                    scope_.leave_out(*rule.source,
                                     "lvsd admits connections only by address, by one number and by one rate");
            }
        }
    }

private:
    bool accept(const Term& term) {
        if (term.size() != 1 || !is_about_clients(term.front()) || term.front().is_negated) return false;
        join(accepted_, term.front().test.set.match.clients);
        return true;
    }

    bool reject(const Rule& rule, Term term) {
        auto& rules = out_.rules;
        auto excepted = accepted_;
        for (const auto& each : term)
            if (is_about_clients(each) && each.is_negated) join(excepted, each.test.set.match.clients);
        std::erase_if(term, [](const Literal& each) { return is_about_clients(each) && each.is_negated; });
        if (reads_ == Reads::http)
            scope_.note(rule.source->place, "lvsd refuses an address with status 403, instead of closing");

        if (term.empty() && !rules.allow.is_given()) {
            if (excepted.is_given())
                rules.allow = excepted;
            else
                rules.deny = model::Networks{{"0.0.0.0/0", "::/0"}, {}};
            return true;
        }

        if (term.size() != 1 || term.front().is_negated) return false;
        const auto& test = term.front().test;
        if (is_about_clients(term.front()) && !excepted.is_given()) {
            join(rules.deny, test.set.match.clients);
            return true;
        }

        const bool has_limit = out_.max_client_connections != 0 || !rules.rate_limit.rate.empty();
        if (!is_counter(term.front()) || (has_limit && excepted != rules.rate_limit.except)) return false;
        if (std::ranges::any_of(tracks_, [](const auto& each) { return each.second->value != "client"; })) return false;

        if (test.kind == Kind::connections) {  // the new connection counts only if it is tracked already
            if (out_.max_client_connections != 0 || test.above < (tracks_.empty() ? 0 : 1)) return false;
            out_.max_client_connections = static_cast<std::uint32_t>(
                scope_.fit(test.above + (tracks_.empty() ? 1 : 0), 1, 1'000'000, *rule.source));
        } else {
            const auto limit = limit_of(test, tracks_, frontend_, file_);
            if (!limit || !rules.rate_limit.rate.empty() ||
                (reads_ == Reads::http) != (test.kind == Kind::request_rate))
                return false;
            rules.rate_limit = *limit;
        }
        rules.rate_limit.except = excepted;
        return true;
    }

    const Proxy& frontend_;
    const Bind& bind_;
    Reads reads_;
    const File& file_;
    const Scope& scope_;
    model::ProxySettings& out_;
    model::Networks accepted_;
    std::map<std::string, const Rule*> tracks_;
};

}  // namespace

std::vector<Outcome> routes_of(const Proxy& frontend, const Bind& bind, Reads reads, const File& file,
                               const Scope& scope) {
    auto out = Splitter(frontend, bind, reads, file, scope).run();
    if (reads == Reads::http && frontend.monitor.size() == 2 && frontend.monitor.front().condition.size() == 1)
        join_monitor(out, file);
    remove_needless(out);
    set_priorities(out);
    add_counted_routes(out, file, scope);
    return out;
}

void read_admission(const Proxy& frontend, const Bind& bind, Reads reads, const File& file, const Scope& scope,
                    model::ProxySettings& out) {
    for (const auto& rule : frontend.connection_rules)
        for (const auto& term : rule.condition)
            if (bind.accepts_proxy ||
                std::ranges::count(term, Kind::encrypted, [](const Literal& each) { return each.test.kind; }) != 0)
                scope.unsafe(
                    rule.source->place,
                    fmt::format("{} acts before the PROXY header and TLS, and the rules of lvsd act after them; "
                                "`proxy_protocol_from` names the peers that may send the header",
                                rule.source->text()));

    Admission admission(frontend, bind, reads, file, scope, out);
    admission.read(frontend.connection_rules);
    admission.read(frontend.session_rules);
    admission.read(frontend.content_rules);
}

}  // namespace lvs::import_from::haproxy
