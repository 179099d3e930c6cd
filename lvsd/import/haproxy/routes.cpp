// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the rules of a frontend on sets of requests. haproxy.hpp has the idea.
#include <fmt/format.h>

#include <utility>

#include "lvsd/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

using Kind = Test::Kind;

constexpr std::size_t kMaxRoutes = 2000, kMaxBranches = 50'000;
constexpr std::string_view kQueryDiffers = "unlike HAProxy, lvsd decodes a query, and does not split it at \";\"";

bool is_counter(const Literal& literal) {
    return literal.test.kind == Kind::request_rate || literal.test.kind == Kind::connection_rate ||
           literal.test.kind == Kind::connections;
}

bool is_about_clients(const Literal& literal) {
    return literal.test.kind == Kind::requests && literal.test.set.match.clients.is_given();
}

void join(model::Networks& into, const model::Networks& more) {
    for (const auto& each : more.written)
        if (std::ranges::count(into.written, each) == 0) into.written.push_back(each);
}

void edit(model::HeaderRules& rules, const Rule& rule, const std::string& value) {
    const auto has_name = [&rule](const std::string& each) {
        return lower(each.substr(0, each.find(':'))) == lower(rule.name);
    };
    if (rule.kind != Rule::Kind::add_header)
        for (auto* list : {&rules.set, &rules.add, &rules.remove})
            std::erase_if(*list, has_name);
    if (rule.kind == Rule::Kind::del_header) return rules.remove.push_back(rule.name);
    (rule.kind == Rule::Kind::set_header ? rules.set : rules.add).push_back(rule.name + ": " + value);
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
    const auto* owner = owner_of_table(file, !test.table.empty()    ? test.table
                                             : test.counter.empty() ? proxy.name
                                                                    : track->second->table);
    const auto period = owner == nullptr                  ? Duration{}
                        : test.kind == Kind::request_rate ? owner->table.request_period
                                                          : owner->table.connection_period;
    if (period == Duration{}) return std::nullopt;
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
        backend_response,
        response,
        forwarded,
        done
    };
    Outcome outcome{};
    Stage stage = Stage::monitor;
    std::size_t rule = 0, term = 0;
    const Rule* rewrite = nullptr;
    std::map<std::string, const Rule*> tracks{};
    bool has_ended = false;
};

class Splitter {
public:
    Splitter(const Proxy& frontend, const Bind& bind, bool reads_http, const File& file, const Scope& scope)
        : frontend_(frontend), bind_(bind), reads_http_(reads_http), file_(file), scope_(scope) {}

    // The top of the stack is the next set in the order of the routes.
    std::vector<Outcome> run() {
        auto& first = stack_.emplace_back();
        for (const auto* rules : {&frontend_.connection_rules, &frontend_.content_rules})
            for (const auto& rule : *rules)
                if (rule.kind == Rule::Kind::track) first.tracks.emplace(rule.name, &rule);
        // Independent rules multiply. So many routes would be no use to anybody.
        const auto most = std::min(kMaxRoutes, 250 + 4 * (frontend_.request_rules.size() + frontend_.switches.size()));
        for (std::size_t branches = 0; !stack_.empty(); ++branches) {
            if (branches == kMaxBranches || done_.size() == most) {
                scope_.warn(frontend_.head->place, "the rules need too many routes; the rest is left out");
                break;
            }
            auto walk = std::move(stack_.back());
            stack_.pop_back();
            if (std::ranges::none_of(
                    done_, [&walk](const Walk& each) { return includes(each.outcome.set, walk.outcome.set); }))
                advance(std::move(walk));
        }
        std::vector<Outcome> out;
        for (auto& walk : done_) {
            const bool needs_regex = walk.rewrite != nullptr && !walk.rewrite->value.contains("${path}");
            const auto regex = walk.rewrite != nullptr ? walk.rewrite->regex : "";
            walk.outcome.route.match = walk.outcome.set.as_match(needs_regex && regex.empty() ? "^/" : regex);
            out.push_back(std::move(walk.outcome));
        }
        return out;
    }

private:
    std::span<const Rule> rules_of(const Walk& walk) const {
        using enum Walk::Stage;
        const auto* backend = walk.outcome.backend;
        const bool is_other = backend != nullptr && backend != &frontend_;
        if (!reads_http_ && walk.stage != switches) return {};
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
            case done: break;
        }
        // clang-format on
        return {};
    }

    void next_stage(Walk& walk) const {
        if (walk.stage == Walk::Stage::switches && walk.outcome.backend == nullptr) {
            walk.outcome.backend = !frontend_.default_backend.empty() ? file_.backend(frontend_.default_backend)
                                   : frontend_.is_backend             ? &frontend_
                                                                      : nullptr;
            walk.has_ended = walk.outcome.backend == nullptr || walk.outcome.backend->is_disabled;
            if (walk.has_ended) answer(walk, {.answer = {.respond = 503}});
        }
        walk.stage = static_cast<Walk::Stage>(std::to_underlying(walk.stage) + 1);
        walk.rule = walk.term = 0;
    }

    // Goes on until the set ends in a route or splits.
    void advance(Walk walk) {
        while (!walk.has_ended && walk.stage != Walk::Stage::done) {
            const auto rules = rules_of(walk);
            if (walk.rule >= rules.size()) {
                next_stage(walk);
            } else if (walk.term >= rules[walk.rule].condition.size()) {
                ++walk.rule;
                walk.term = 0;
            } else {
                return split(std::move(walk), rules[walk.rule]);
            }
        }
        done_.push_back(std::move(walk));
    }

    void doubt(const Rule& rule, std::string_view why) const {
        scope_.warn(rule.source->place, fmt::format("{}: {}", rule.source->text(), why));
    }

    // Absent: it depends on the request.
    std::optional<bool> fixed_value(const Test& test, const Walk& walk, const Rule& rule) const {
        if (!test.doubt.empty())
            doubt(rule, test.kind == Kind::unknown ? test.doubt + ", so it counts as false" : test.doubt);
        if (test.reads_http && !reads_http_ && frontend_.inspects)
            doubt(rule, "lvsd does not look for HTTP in a TCP connection");
        if (test.reads_http && !reads_http_) return false;
        if (!test.set.match.snis.empty() && (reads_http_ || bind_.is_encrypted)) return false;
        if (!test.set.match.hosts.empty() && !reads_http_) return false;
        const auto& headers = walk.outcome.route.rules.request;
        const auto is_changed = [&test](const std::string& each) {
            return lower(each.substr(0, each.find(':'))) == test.header &&
                   !(test.reads_host_name && each.ends_with(": ${host}"));
        };
        const bool reads_response = walk.stage == Walk::Stage::response || walk.stage == Walk::Stage::backend_response;
        if (test.reads_http && reads_response) {
            doubt(rule, "lvsd has no conditions about responses, so it counts as false");
            return false;
        }
        if ((test.reads_path && walk.rewrite != nullptr) || std::ranges::any_of(headers.set, is_changed) ||
            std::ranges::any_of(headers.remove, is_changed))
            doubt(rule, "an earlier rule changes the request, but lvsd compares the request as the client has sent it");
        if (!test.set.match.query.empty() && rule.kind == Rule::Kind::answer && rule.answer.respond >= 400)
            doubt(rule, kQueryDiffers);
        else if (!test.set.match.query.empty())
            scope_.note(rule.source->place, std::string(kQueryDiffers));
        const auto has_port = [this](const auto& range) {
            return bind_.addresses.front().port >= range.first && bind_.addresses.front().port <= range.second;
        };
        if (test.kind == Kind::requests) return std::nullopt;
        if (test.kind == Kind::connection_rate || test.kind == Kind::connections || test.kind == Kind::request_rate)
            doubt(rule, "lvsd can only refuse the requests above a rate, so the counter counts as low");
        return test.kind == Kind::encrypted ? bind_.is_encrypted
               : test.kind == Kind::port    ? std::ranges::any_of(test.ports, has_port)
                                            : test.kind == Kind::speaks;
    }

    // Whether a rule that tracks clients gets requests that this term of `rule` is not for.
    bool counts_others(const Walk& walk, const Rule& rule, const Term& term) const {
        const auto is_in_frontend = [this](const Rule* each) {
            return std::ranges::any_of(frontend_.request_rules, [each](const Rule& own) { return &own == each; });
        };
        return std::ranges::all_of(walk.tracks, [&](const auto& track) {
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

    // A refusal by address or by rate becomes `allow`, `deny` or `rate_limit`, and the requests go on. Removes the
    // literals that these keys replace.
    std::optional<model::Rules> as_keys(const Walk& walk, const Rule& rule, Term& term) const {
        auto rules = walk.outcome.route.rules;
        const auto& action = rule.answer;
        if (rule.kind != Rule::Kind::answer || action.respond < 400) return std::nullopt;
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
            if (!limit && walk.tracks.empty()) term = {{Test{.kind = Kind::never}}};  // nothing counts these requests
            if (!limit || !rules.rate_limit.rate.empty()) return std::nullopt;
            if (action.respond != 429) doubt(rule, "lvsd refuses a client above its rate with status 429");
            if (counts_others(walk, rule, term))
                doubt(rule, "lvsd counts only the requests that this rule can refuse, and HAProxy counted others, too");
            scope_.note(rule.source->place, "lvsd does not count the requests that it refuses");
            rules.rate_limit = *limit;
            rules.rate_limit.except = excepted;
            if (!action.body.empty() && !action.body.starts_with('/'))
                rules.error_pages.push_back("429: " + action.body);
            term.erase(counter);
        } else if (const auto clients = std::ranges::find_if(term, is_about_clients);
                   action.respond != 403 || !action.body.empty() || !rule.answer_headers.empty() ||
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
        const auto keys = as_keys(walk, rule, term);
        if (!rule.regex.empty() && !always_matches(rule.regex, walk.outcome.set))
            term.push_back({{.kind = Kind::requests, .set = {.regexes = {rule.regex}}, .reads_path = true}});
        std::expected<RequestSet, NoSet> inside = walk.outcome.set;
        std::vector<const RequestSet*> exceptions;
        for (const auto& [test, is_negated] : term) {
            const auto value = fixed_value(test, walk, rule);
            if (value == is_negated) inside = std::unexpected(NoSet::empty);
            if (!value && is_negated) exceptions.push_back(&test.set);
            if (!value && !is_negated && inside && !includes(test.set, *inside))
                inside = narrow(*inside, test.set, rule);
        }
        stack_.push_back(walk);
        if (!inside) return;
        auto acted = walk;
        acted.outcome.set = *inside;
        keys ? void(acted.outcome.route.rules = *keys) : act(acted, rule);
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

    void answer(Walk& walk, const Rule& rule) const {
        auto& route = walk.outcome.route;
        const auto rewrite = std::exchange(route.action, rule.answer).rewrite;
        route.action.redirect = filled(route.action.redirect, walk);
        if (route.action.redirect.contains("${path}"))
            route.action.rewrite = rewrite;
        else
            walk.rewrite = nullptr;
        route.rules.request = route.rules.response = {};
        for (const auto& line : rule.answer_headers)
            route.rules.response.set.push_back(filled(line, walk));
        walk.outcome.backend = nullptr;
        walk.has_ended = true;
    }

    void act(Walk& walk, const Rule& rule) const {
        auto& route = walk.outcome.route;
        ++walk.rule;
        walk.term = 0;
        if (rule.kind == Rule::Kind::answer) return answer(walk, rule);
        if (rule.kind == Rule::Kind::accept || rule.kind == Rule::Kind::use_backend) walk.rule = SIZE_MAX;
        if (rule.kind == Rule::Kind::use_backend) {
            walk.outcome.backend = file_.backend(rule.name);
            if (walk.outcome.backend != nullptr && walk.outcome.backend->is_disabled)
                answer(walk, {.answer = {.respond = 503}});
        } else if (rule.kind == Rule::Kind::track) {
            walk.tracks.emplace(rule.name, &rule);
        } else if (rule.kind == Rule::Kind::rewrite) {
            const auto uses_path = [](const std::string& each) { return each.contains("${path}"); };
            if (std::ranges::any_of(route.rules.request.set, uses_path) ||
                std::ranges::any_of(route.rules.request.add, uses_path))
                doubt(rule, "in lvsd the headers get the path after it was rewritten");
            if (walk.rewrite != nullptr)
                return doubt(rule, "a route of lvsd rewrites a path only once, so this rule is left out");
            walk.rewrite = &rule;
            route.action.rewrite = filled(rule.value, walk);
        } else if (rule.kind != Rule::Kind::accept) {
            const bool is_response = walk.stage == Walk::Stage::response || walk.stage == Walk::Stage::backend_response;
            if (is_among(lower(rule.name), "connection keep-alive proxy-connection upgrade"))
                return scope_.note(rule.source->place, "lvsd writes the headers about connections itself");
            edit(is_response ? route.rules.response : route.rules.request, rule, filled(rule.value, walk));
        }
    }

    const Proxy& frontend_;
    const Bind& bind_;
    bool reads_http_;
    const File& file_;
    const Scope& scope_;
    std::vector<Walk> stack_, done_;
};

bool may_overlap(const Outcome& a, const Outcome& b) {
    const auto both = intersection(a.set, b.set);
    return both || both.error() != NoSet::empty;
}

// A route is needless if its requests would fall through to a route that does the same.
void remove_needless(std::vector<Outcome>& routes) {
    const auto is_alike = [](Outcome a, Outcome b) {
        const bool has_same_groups = a.route.action.rewrite.empty() || a.route.match.regex == b.route.match.regex;
        a.route.match = b.route.match = {};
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
    Admission(const Proxy& frontend, bool reads_http, const File& file, const Scope& scope, model::ProxySettings& out)
        : frontend_(frontend), reads_http_(reads_http), file_(file), scope_(scope), out_(out) {}

    void read(const std::vector<Rule>& rules) {
        accepted_ = {};
        for (const auto& rule : rules) {
            if (rule.kind == Rule::Kind::track && rule.value == "client") tracks_.emplace(rule.name, &rule);
            for (const auto& term : rule.kind == Rule::Kind::track ? Condition() : rule.condition) {
                const auto waits = [](const Literal& each) { return each.test.kind == Kind::speaks; };
                if (rule.kind == Rule::Kind::accept && std::ranges::all_of(term, waits) &&
                    (term.empty() || !term.front().is_negated))
                    return;
                const auto is_false = [&](const Literal& each) {
                    return each.is_negated ? waits(each) : each.test.kind == Kind::never;
                };
                if (std::ranges::any_of(term, is_false) ||
                    (rule.kind == Rule::Kind::accept ? accept(term) : reject(rule, term)))
                    continue;
                const bool is_last = std::ranges::none_of(std::span(&rule, &rules.back() + 1), [](const Rule& each) {
                    return each.kind == Rule::Kind::answer;
                });
                if (!is_last)
                    scope_.warn(rule.source->place,
                                fmt::format("{} is left out: lvsd admits connections only by address, number and rate",
                                            rule.source->text()));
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
        if (reads_http_) scope_.note(rule.source->place, "lvsd refuses an address with status 403, instead of closing");
        if (term.empty() && !rules.allow.is_given()) {
            (excepted.is_given() ? rules.allow : rules.deny) =
                excepted.is_given() ? excepted : model::Networks{{"0.0.0.0/0", "::/0"}, {}};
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
        if (test.kind == Kind::connections) {  // the new connection counts only if it is tracked already
            out_.max_client_connections = static_cast<std::uint32_t>(
                std::clamp<std::int64_t>(test.above + (tracks_.empty() ? 1 : 0), 1, 1'000'000));
        } else {
            const auto limit = limit_of(test, tracks_, frontend_, file_);
            if (!limit || reads_http_ != (test.kind == Kind::request_rate)) return false;
            rules.rate_limit = *limit;
        }
        rules.rate_limit.except = excepted;
        return true;
    }

    const Proxy& frontend_;
    bool reads_http_;
    const File& file_;
    const Scope& scope_;
    model::ProxySettings& out_;
    model::Networks accepted_;
    std::map<std::string, const Rule*> tracks_;
};

}  // namespace

std::vector<Outcome> routes_of(const Proxy& frontend, const Bind& bind, bool reads_http, const File& file,
                               const Scope& scope) {
    auto out = Splitter(frontend, bind, reads_http, file, scope).run();
    remove_needless(out);
    set_priorities(out);
    return out;
}

void read_admission(const Proxy& frontend, bool reads_http, const File& file, const Scope& scope,
                    model::ProxySettings& out) {
    Admission admission(frontend, reads_http, file, scope, out);
    admission.read(frontend.connection_rules);
    admission.read(frontend.content_rules);
}

}  // namespace lvs::import_from::haproxy
