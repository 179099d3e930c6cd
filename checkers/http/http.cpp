// SPDX-License-Identifier: GPL-2.0-or-later
//
// http: sends a request. The server must answer with an accepted status and, if configured, the expected text.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "checkers/http/http_exchange.hpp"
#include "checkers/http/http_request.hpp"
#include "checkers/http/patroni.hpp"
#include "checkers/kinds/database.hpp"
#include "checkers/reason.hpp"
#include "checkers/watch.hpp"
#include "lvsd/base/regex.hpp"
#include "lvsd/config/model/proxied_check.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array<std::string_view, 5> kMethods{"GET", "HEAD", "POST", "PUT", "OPTIONS"};
constexpr std::array<std::string_view, 3> kVersions{"1.0", "1.1", "2"};
constexpr std::uint64_t kMaxReceived = std::uint64_t{512} * 1024;  // framing included

constexpr std::array kHttpKeys{
    KeySpec{.key = "http",
            .type = ValueType::choice,
            .fallback = "1.1",
            .choices = kVersions,
            .doc = "The HTTP version. For HTTP/2, the kind http sends it from the first byte, and the kind https "
                   "negotiates it by ALPN. The check fails if the server does not offer it. A request of 1.0 has only "
                   "the headers of `host` and `headers`, as in HAProxy. Behind lvsd-proxy the default follows "
                   "`server_protocol`.",
            .example = "\"2\"",
            .is_left_unset = true},
    KeySpec{.key = "method",
            .type = ValueType::choice,
            .choices = kMethods,
            .doc = "The request method. With HEAD, the server sends no body.",
            .example = "\"HEAD\"",
            .otherwise = "GET, or POST if `send` is set"},
    KeySpec{.key = "path",
            .shown_to = Audience::admins,
            .fallback = "/",
            .doc = "The path to request. It may have a query. With OPTIONS it may be `*`.",
            .example = "\"/health?full=1\""},
    KeySpec{.key = "host",
            .shown_to = Audience::everybody,
            .doc = "The Host header. With an empty text, a request of HTTP/1 has none.",
            .example = "\"www.example.org\"",
            .otherwise = "the address of the server"},
    KeySpec{.key = "headers",
            .type = ValueType::strings,
            .doc = "More request headers, each \"Name: value\". User-Agent and Accept replace those of lvsd.",
            .example = "[\"X-Check: lvsd\"]"},
    KeySpec{.key = "send", .doc = "The body of the request.", .example = "\"{\\\"probe\\\": true}\""},
    KeySpec{.key = "status",
            .type = ValueType::ranges,
            .fallback = "200-299",
            .min = 100,
            .max = 599,
            .doc = "The accepted status codes. The check does not follow redirects. Accept 301 if the server should "
                   "redirect.",
            .example = "[200, \"300-399\"]"},
    KeySpec{.key = "body",
            .doc = "Text that must occur in the first 64 KiB of the body. Without it, the check ends when the header "
                   "is complete.",
            .example = "\"ready\""},
    KeySpec{.key = "body_regex",
            .shown_to = Audience::admins,
            .doc = "A regular expression (PCRE2) that must match in the first 64 KiB of the body. The check reads the "
                   "whole body first. It fails if the search needs too many steps.",
            .example = "'ready: (yes|[1-9])'"},
    KeySpec{.key = "role",
            .type = ValueType::choice,
            .choices = kRoles,
            .doc = "The request asks whether the server has this role. A server that answers 503 is then a standby: it "
                   "gets no connections and raises no alert.",
            .example = "\"primary\"",
            .otherwise = "\"primary\" for Patroni's paths /primary, /master, /leader and /read-write, \"replica\" for "
                         "/replica, and otherwise none"},
    KeySpec{.key = "cluster_manager",
            .type = ValueType::boolean,
            .doc =
                "With a role: whether lvsd believes the answer, as that of the program that elects the primary. Its "
                "word then brings back a deposed primary. Write `false` for an agent that knows only its own server.",
            .example = "false",
            .otherwise = "true"},
    kWatchKey,
};

struct HttpPlan final : Plan {
    HttpRequest request;
    std::string host;
    std::vector<StatusRange> accepted;
    std::string accepted_text;
    std::string body;
    std::optional<Regex> body_regex;
    Role role = Role::any;
    bool asks_manager = true;
    bool names_target = true;  // the header Host has the address of the server
    [[nodiscard]] bool wants_body() const { return !body.empty() || body_regex; }
    [[nodiscard]] bool reads_body() const { return wants_body() || (role != Role::any && request.method == "GET"); }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class HttpProbe final : public Probe {
public:
    HttpProbe(const HttpPlan& plan, const Endpoint& target)
        : plan_(plan),
          exchange_(plan.request, plan.names_target ? host_of(target, plan.request.is_encrypted ? 443 : 80) : plan.host,
                    plan.reads_body()) {}

    Step on_connected() override { return send_output(); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        received_ += bytes.size();

        // evaluate() comes first: errors after the part of the answer that decides do not matter.
        const bool valid = exchange_.feed(bytes);
        if (!valid && has_role_status()) finished_ = true;
        if (auto verdict = evaluate()) return Step::done(*std::move(verdict));

        if (!valid) return Step::done(Verdict::bad(not_http() + exchange_.error()));
        if (received_ > kMaxReceived) return Step::done(endless());
        return send_output();
    }

    Verdict on_eof(const Progress& progress) override {
        if (progress.received == 0) return Probe::on_eof(progress);
        if (!exchange_.finish() && !has_role_status())
            return Verdict::bad(fmt::format("connection closed after {} bytes, response incomplete", received_));
        finished_ = true;
        return evaluate().value_or(Verdict::bad("connection closed, response incomplete"));
    }

    Verdict on_error(int error_number, const Progress& progress) override {
        return has_role_status() ? on_eof(progress) : Probe::on_error(error_number, progress);
    }
    Verdict on_deadline(const Progress& progress) override {
        return has_role_status() ? on_eof(progress) : Probe::on_deadline(progress);
    }

    Goodbye goodbye() override { return exchange_.goodbye(); }

private:
    Step send_output() {
        output_ = exchange_.take_output();
        return Step::send(output_);
    }

    // The status is enough for a verdict on the role, if the rest of the body does not come.
    [[nodiscard]] bool has_role_status() const {
        return plan_.role != Role::any && !plan_.wants_body() && exchange_.has_header();
    }

    [[nodiscard]] std::string not_http() const {
        return plan_.request.version == HttpVersion::v2 ? "not a valid HTTP/2 response: "
                                                        : "not a valid HTTP response: ";
    }

    [[nodiscard]] std::optional<Verdict> evaluate() {
        auto verdict = evaluate_response();
        const bool names_role = verdict && (verdict->outcome == Outcome::ok || exchange_.status() == 503);
        if (!names_role || plan_.role == Role::any) return verdict;

        const bool may_be_json = exchange_.body().empty() || exchange_.body().starts_with('{');
        if (plan_.reads_body() && may_be_json && !finished_ && !exchange_.is_complete()) return std::nullopt;
        return evaluate_role(with_role(*std::move(verdict), plan_.role));
    }

    [[nodiscard]] Verdict evaluate_role(Verdict verdict) const {
        const auto patroni = read_patroni(exchange_.body()).value_or(PatroniStatus{});
        const bool passes = verdict.outcome == Outcome::ok;
        auto& finding = verdict.finding;

        if (plan_.asks_manager) finding.source = RoleSource::manager;
        if (!passes && plan_.role == Role::primary) finding.role = ReportedRole::not_primary;
        if (patroni.is_stopped) return failed_despite(verdict, "Patroni says that PostgreSQL does not run");

        if (passes && plan_.role == Role::primary)
            finding.role = ReportedRole::primary;
        else if (passes || patroni.is_replica)
            finding.role = ReportedRole::replica;

        const bool is_lagging = !passes && patroni.is_replica && !patroni.is_excluded && plan_.role == Role::replica &&
                                plan_.request.path.contains("lag=");
        if (is_lagging)
            return failed_despite(verdict, "Patroni says that the replica is too far behind", ServerCondition::lagging);
        return verdict;
    }

    [[nodiscard]] std::optional<Verdict> evaluate_response() {
        if (!exchange_.has_header()) return std::nullopt;
        if (!is_accepted())
            return Verdict::bad(fmt::format("expected {}, got {}", plan_.accepted_text, exchange_.status()));
        if (!plan_.wants_body()) return Verdict::good(fmt::format("got {}", exchange_.status()));

        if (!text_found_) text_found_ = is_text_found();
        const bool is_end = finished_ || exchange_.is_complete();
        if (!is_end && (!text_found_ || plan_.body_regex)) return std::nullopt;
        return evaluate_body();
    }

    // Evaluates the body. No more of it will come.
    [[nodiscard]] Verdict evaluate_body() const {
        if (!text_found_) return Verdict::bad("expected the text of `body`, got " + shown_body());
        if (!plan_.body_regex) return Verdict::good(fmt::format("got {} with the expected text", exchange_.status()));

        switch (plan_.body_regex->search(exchange_.body())) {
            case Regex::Found::yes:
                return Verdict::good(fmt::format("got {} with a matching body", exchange_.status()));
            case Regex::Found::no:
                return Verdict::bad("expected a body that matches body_regex, got " + shown_body());
            case Regex::Found::too_costly:
                break;
        }
        return Verdict::bad("body_regex needs too many steps for the body " + shown_body());
    }

    [[nodiscard]] Verdict endless() const {
        if (exchange_.has_header() && plan_.wants_body()) return evaluate_body();
        return Verdict::bad("more than 512 KiB without an end");
    }

    [[nodiscard]] bool is_accepted() const {
        const auto status = exchange_.status();
        return std::any_of(plan_.accepted.begin(), plan_.accepted.end(), [status](const StatusRange& range) {
            return range.first <= status && status <= range.last;
        });
    }

    // Searches the new bytes, and the end of the old ones, where a match may begin.
    bool is_text_found() {
        const auto& body = exchange_.body();
        const auto found = body.find(plan_.body, searched_) != std::string::npos;
        searched_ = body.size() < plan_.body.size() ? 0 : body.size() - plan_.body.size() + 1;
        return found;
    }

    [[nodiscard]] std::string shown_body() const {
        auto sent = plan_.request.path + ' ' + plan_.request.body;
        for (const auto& [name, value] : plan_.request.fields)
            sent += ' ' + value;
        return excerpt(without_echo(exchange_.body(), sent));
    }

    const HttpPlan& plan_;
    HttpExchange exchange_;
    std::string output_;
    std::uint64_t received_ = 0;
    std::size_t searched_ = 0;
    bool text_found_ = false;
    bool finished_ = false;
};

std::unique_ptr<Probe> HttpPlan::start(const Endpoint& target, std::uint64_t /*seed*/) const {
    return std::make_unique<HttpProbe>(*this, target);
}

std::string ranges_text(const std::vector<StatusRange>& ranges) {
    std::string out;
    for (const auto& range : ranges) {
        if (!out.empty()) out += ", ";
        out +=
            range.first == range.last ? fmt::format("{}", range.first) : fmt::format("{}-{}", range.first, range.last);
    }
    return out;
}

HttpVersion version_in(const Params& params) {
    const auto word = value_or<std::string>(params, "http", "1.1");
    if (word == "2") return HttpVersion::v2;
    return word == "1.0" ? HttpVersion::v1_0 : HttpVersion::v1_1;
}

Result<void> read_request(const Params& params, HttpPlan& plan) {
    constexpr std::size_t kMaxRequest = 8192;
    auto& request = plan.request;
    request.version = version_in(params);
    request.is_encrypted = uses_tls(params);
    if (params.contains(model::kIsProxied)) request.tolerance = http::Tolerance::proxy;
    request.path = value_or<std::string>(params, "path", "/");
    request.body = value_or<std::string>(params, "send", "");
    request.method = value_or<std::string>(params, "method", request.body.empty() ? "GET" : "POST");
    plan.host = value_or<std::string>(params, "host", "");

    const bool omits_host =
        request.version == HttpVersion::v1_0 || (request.version == HttpVersion::v1_1 && params.contains("host"));
    plan.names_target = plan.host.empty() && !omits_host;

    const bool asks_whole_server = request.method == "OPTIONS" && request.path == "*";
    if (std::find(kMethods.begin(), kMethods.end(), request.method) == kMethods.end())
        return fail(std::errc::invalid_argument, "method must be GET, HEAD, POST, PUT or OPTIONS");
    if (!(request.path.starts_with('/') || asks_whole_server) || !is_plain(request.path, false))
        return fail(std::errc::invalid_argument, "path must begin with / and have no spaces or line breaks");
    if (!is_plain(plan.host, false))
        return fail(std::errc::invalid_argument, "host must have no spaces or line breaks");
    if (!request.body.empty() && (request.method == "GET" || request.method == "HEAD"))
        return fail(std::errc::invalid_argument, "a " + request.method + " request has no body: remove send");

    auto fields = read_header_fields(value_or<std::vector<std::string>>(params, "headers", {}));
    if (!fields) return std::unexpected(fields.error());
    request.fields = *std::move(fields);

    std::size_t size = request.path.size() + plan.host.size();
    for (const auto& [name, value] : request.fields)
        size += name.size() + value.size() + 4;
    if (size > kMaxRequest)
        return fail(std::errc::invalid_argument, "path, host and headers have at most 8192 bytes together");
    if (request.body.size() > 4096) return fail(std::errc::invalid_argument, "send has at most 4096 bytes");
    return {};
}

Result<void> read_expectations(const Params& params, HttpPlan& plan) {
    plan.role = model::wanted_role("http", params);
    if (const auto* asks = param<bool>(params, "cluster_manager")) {
        if (plan.role == Role::any) return fail(std::errc::invalid_argument, "cluster_manager needs role");
        plan.asks_manager = *asks;
    }

    plan.accepted = value_or<std::vector<StatusRange>>(params, "status", {StatusRange{}});
    plan.accepted_text = ranges_text(plan.accepted);
    plan.body = value_or<std::string>(params, "body", "");
    if (plan.accepted.empty()) return fail(std::errc::invalid_argument, "status must name at least one code");
    if (plan.body.size() > 4096) return fail(std::errc::invalid_argument, "body has at most 4096 bytes");

    if (const auto* pattern = param<std::string>(params, "body_regex")) {
        auto regex = Regex::compile(*pattern);
        if (!regex) return fail(std::errc::invalid_argument, "body_regex " + regex.error().context);
        plan.body_regex = *std::move(regex);
    }
    if (plan.wants_body() && plan.request.method == "HEAD")
        return fail(std::errc::invalid_argument,
                    "the response to HEAD has no body: use another method for body checks");
    return {};
}

Result<PlanPtr> make_http(const Params& params) {
    if (auto watch = validate_watch(params); !watch) return std::unexpected(watch.error());

    auto plan = std::make_shared<HttpPlan>();
    if (auto request = read_request(params, *plan); !request) return std::unexpected(request.error());
    if (auto expected = read_expectations(params, *plan); !expected) return std::unexpected(expected.error());
    return plan;
}

TlsUse tls_for_http(const Params& params) {
    const bool is_http2 = version_in(params) == HttpVersion::v2;
    return {.default_name = name_of_host(value_or<std::string>(params, "host", "")),
            .alpn = {is_http2 ? "h2" : "http/1.1"},
            .alpn_required = is_http2};
}

}  // namespace

const Kind kHttp{
    {.kind = "http",
     .doc = "Sends a request by HTTP/1.1 or HTTP/2. The server must answer with an accepted status and, with `body` or "
            "`body_regex`, with the expected text. The check does not follow redirects. It reads at most 64 KiB of "
            "header and 64 KiB of body. Once it has its result, it discards up to 1 MiB of the rest, and closes the "
            "connection in order. For a larger page, set `method = \"HEAD\"`.",
     .keys = kHttpKeys,
     .speaks = speaks_tcp},
    make_http,
    {.tls_use = tls_for_http}};

const Kind kHttps{{.kind = "https",
                   .doc = "As http, inside TLS 1.2 or later with a valid certificate. The days until it expires are "
                          "reported.",
                   .keys = kHttpKeys,
                   .speaks = speaks_tcp},
                  make_http,
                  {.tls = Layers::Tls::always, .tls_use = tls_for_http}};

}  // namespace lvs::checkers
