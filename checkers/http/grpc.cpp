// SPDX-License-Identifier: GPL-2.0-or-later
//
// grpc: calls the standard health protocol (grpc.health.v1.Health/Check) over HTTP/2, with or without TLS. The server
// must answer SERVING.
#include <fmt/core.h>

#include <array>
#include <vector>

#include "checkers/http/grpc_message.hpp"
#include "checkers/http/http_exchange.hpp"
#include "checkers/http/http_request.hpp"
#include "checkers/kind.hpp"
#include "checkers/reason.hpp"

namespace lvs::checkers {

namespace {

constexpr std::uint64_t kMaxAnswer = std::uint64_t{128} * 1024;  // framing included

constexpr std::array kGrpcKeys{
    KeySpec{.key = "service",
            .shown_to = Audience::everybody,
            .doc = "The gRPC service to check.",
            .example = "\"example.Greeter\"",
            .otherwise = "the server as a whole"},
    KeySpec{.key = "host",
            .shown_to = Audience::everybody,
            .doc = "The authority of the call (the Host of HTTP/2).",
            .example = "\"grpc.example.org\"",
            .otherwise = "the address of the server"},
};

struct GrpcPlan final : Plan {
    HttpRequest request;
    std::string service;
    std::string host;
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class GrpcProbe final : public Probe {
public:
    GrpcProbe(const GrpcPlan& plan, const Endpoint& target)
        : plan_(plan),
          exchange_(plan.request, plan.host.empty() ? host_of(target, plan.request.is_encrypted ? 443 : 80) : plan.host,
                    true) {}

    Step on_connected() override { return send_output(); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        received_ += bytes.size();
        const bool valid = exchange_.feed(bytes);

        if (exchange_.has_header() && exchange_.status() != 200)
            return Step::done(Verdict::bad(fmt::format("expected HTTP status 200, got {}", exchange_.status())));
        if (exchange_.is_complete()) return Step::done(evaluate());
        if (!valid) return Step::done(Verdict::bad("not a valid HTTP/2 response: " + exchange_.error()));
        if (received_ > kMaxAnswer) return Step::done(Verdict::bad("more than 128 KiB without an end"));
        return send_output();
    }

    Verdict on_eof(const Progress& progress) override {
        if (progress.received == 0) return Probe::on_eof(progress);
        return Verdict::bad(fmt::format("connection closed after {} bytes, response incomplete", received_));
    }

    Goodbye goodbye() override { return exchange_.goodbye(); }

private:
    Step send_output() {
        output_ = exchange_.take_output();
        return Step::send(output_);
    }

    [[nodiscard]] std::string asked_for() const {
        return plan_.service.empty() ? "the server" : "service " + excerpt(plan_.service);
    }

    [[nodiscard]] Verdict evaluate() const {
        if (const std::string status(exchange_.field("grpc-status")); status != "0") return evaluate_status(status);
        const auto serving = grpc::parse_health(as_bytes(exchange_.body()));
        if (!serving) return Verdict::bad("not a valid health response: " + serving.error().context);
        const auto word = grpc::serving_name(*serving);
        if (*serving == grpc::kServing) return Verdict::good("got SERVING");
        return Verdict::bad(fmt::format("expected SERVING, got {}", word));
    }

    [[nodiscard]] Verdict evaluate_status(const std::string& status) const {
        if (status.empty()) return Verdict::bad("not a gRPC response: no grpc-status");
        const auto name = grpc::status_name(status);
        if (name == "NOT_FOUND") return Verdict::bad(asked_for() + " is unknown to the server (NOT_FOUND)");
        if (name == "UNIMPLEMENTED")
            return Verdict::bad("the server does not offer the health protocol (UNIMPLEMENTED)");

        auto text = "the call failed: " + name;
        if (const auto message = exchange_.field("grpc-message"); !message.empty()) text += " " + excerpt(message);
        return Verdict::bad(text);
    }

    const GrpcPlan& plan_;
    HttpExchange exchange_;
    std::string output_;
    std::uint64_t received_ = 0;
};

std::unique_ptr<Probe> GrpcPlan::start(const Endpoint& target, std::uint64_t /*seed*/) const {
    return std::make_unique<GrpcProbe>(*this, target);
}

Result<PlanPtr> make_grpc(const Params& params) {
    auto plan = std::make_shared<GrpcPlan>();
    plan->service = value_or<std::string>(params, "service", "");
    plan->host = value_or<std::string>(params, "host", "");
    if (plan->service.size() > 255) return fail(std::errc::invalid_argument, "service has at most 255 bytes");
    if (plan->host.size() > 255 || !is_plain(plan->host, false))
        return fail(std::errc::invalid_argument, "host must have no spaces or line breaks");

    plan->request = {.version = HttpVersion::v2,
                     .is_encrypted = uses_tls(params),
                     .method = "POST",
                     .path = "/grpc.health.v1.Health/Check",
                     .fields = {{"content-type", "application/grpc"}},
                     .body = grpc::encode_health_request(plan->service)};
    return plan;
}

TlsUse tls_for_grpc(const Params& params) {
    return {
        .default_name = name_of_host(value_or<std::string>(params, "host", "")), .alpn = {"h2"}, .alpn_required = true};
}

}  // namespace

const Kind kGrpc{
    {.kind = "grpc",
     .doc = "Calls the standard gRPC health protocol, grpc.health.v1.Health/Check. The server must answer SERVING.",
     .keys = kGrpcKeys,
     .speaks = speaks_tcp},
    make_grpc,
    {.tls_use = tls_for_grpc}};

}  // namespace lvs::checkers
