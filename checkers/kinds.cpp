// SPDX-License-Identifier: GPL-2.0-or-later
#include <list>
#include <vector>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"
#include "checkers/tls/tls.hpp"
#include "checkers/wire.hpp"

namespace lvs::checkers {

namespace {

// All kinds of checks, in the order of the manual.
std::span<const Kind* const> all() {
    static const std::vector<const Kind*> all = [] {
        std::vector<const Kind*> out{&kTcp,  &kHttp, &kHttps, &kTls,         &kGrpc,           &kUdp,
                                     &kIcmp, &kDns,  &kSmtp,  &mysql_kind(), &postgres_kind(), &redis_kind()};
        for (const auto tables : {dialog_kinds(), media_kinds()})
            for (const auto& kind : tables)
                out.push_back(&kind);
        out.insert(out.end(), {&kAgent, &kScript, &kFile});
        return out;
    }();
    return all;
}

const Kind* find_kind(std::string_view name) {
    for (const auto* kind : all())
        if (kind->spec.kind == name) return kind;
    for (const auto* only_for_trackers : {&kProcess, &kRoute})
        if (only_for_trackers->spec.kind == name) return only_for_trackers;
    return nullptr;
}

bool has_layers(const Kind& kind) {
    return kind.spec.speaks != nullptr && kind.layers.tls != Layers::Tls::never;
}

std::vector<KeySpec> keys_of(const Kind& kind) {
    std::vector<KeySpec> keys(kind.spec.keys.begin(), kind.spec.keys.end());
    if (!has_layers(kind)) return keys;

    if (kind.layers.tls == Layers::Tls::optional) keys.push_back(kTlsKey);
    if (kind.layers.starttls != nullptr) keys.push_back(kStartTlsKey);
    keys.insert(keys.end(), tls_keys().begin(), tls_keys().end());
    return keys;
}

Result<PlanPtr> make_layered_plan(const Kind& kind, Params params) {
    if (kind.layers.tls == Layers::Tls::always) params["tls"] = true;
    auto plan = kind.make_plan(params);
    if (!plan) return plan;

    const auto use = kind.layers.tls_use != nullptr ? kind.layers.tls_use(params) : TlsUse{};
    if (value_or<bool>(params, "starttls", false) && kind.layers.starttls != nullptr)
        return with_starttls(kind.layers.starttls(params), params, use);
    if (uses_tls(params)) return with_tls(*std::move(plan), params, use);

    const auto unused =
        refuse_tls_keys(params, kind.layers.starttls != nullptr ? "starttls = true or tls = true" : "tls = true");
    if (!unused) return std::unexpected(unused.error());
    return plan;
}

Result<void> validate_params(std::string_view kind, const Params& params) {
    if (const auto plan = make_plan(kind, params); !plan) return std::unexpected(plan.error());
    return {};
}

Result<void> validate_times(const CheckSpec& spec) {
    const auto in_range = [](Duration value) { return value >= Duration::zero() && value <= std::chrono::hours(24); };
    const bool sane = in_range(spec.interval) && in_range(spec.timeout) && in_range(spec.fast_interval) &&
                      in_range(spec.jitter) && spec.interval >= std::chrono::milliseconds(1) &&
                      spec.timeout >= std::chrono::milliseconds(1);
    if (!sane) return fail(std::errc::invalid_argument, "interval and timeout must be 1 ms to 24 h");
    if (spec.rise < 1 || spec.rise > 1000 || spec.fall < 1 || spec.fall > 1000)
        return fail(std::errc::invalid_argument, "rise and fall must be 1 to 1000");
    return {};
}

}  // namespace

std::span<const KindSpec> kinds() {
    static const std::vector<KindSpec> specs = [] {
        static std::list<std::vector<KeySpec>> keys;  // the specs point into it
        std::vector<KindSpec> out;
        for (const auto* kind : all()) {
            auto& spec = out.emplace_back(kind->spec);
            spec.keys = keys.emplace_back(keys_of(*kind));
            spec.validate = validate_params;
        }
        return out;
    }();
    return specs;
}

Result<PlanPtr> make_plan(std::string_view kind, const Params& params) {
    const auto* found = find_kind(kind);
    if (!found) return fail(std::errc::invalid_argument, "no check kind " + excerpt(kind));
    return has_layers(*found) ? make_layered_plan(*found, params) : found->make_plan(params);
}

Result<void> refuse_keys(const Params& params, std::initializer_list<std::string_view> keys, std::string_view why) {
    for (const auto key : keys)
        if (params.contains(key)) return fail(std::errc::invalid_argument, std::string(key).append(" ").append(why));
    return {};
}

std::string_view speaks_protocol(const Params& params) {
    return value_or<std::string>(params, "protocol", "udp") == "tcp" ? "tcp" : "udp";
}

Result<Transport> transport_in(const Params& params) {
    if (speaks_protocol(params) == "tcp") return Transport::tcp;
    if (uses_tls(params)) return fail(std::errc::invalid_argument, "tls needs protocol = \"tcp\"");
    return Transport::udp;
}

bool is_sql(std::string_view kind) {
    return kind == mysql_kind().spec.kind || kind == postgres_kind().spec.kind;
}

bool needs_privileged_socket(const CheckSpec& spec, Transport transport) {
    if (transport == Transport::command || transport == Transport::local) return false;
    return spec.fwmark || !spec.interface.empty() || spec.via_server || transport == Transport::icmp;
}

Result<void> validate_settings(const CheckSpec& spec) {
    if (auto times = validate_times(spec); !times) return times;
    if (!wire::is_encodable(spec)) return fail(std::errc::invalid_argument, "the check's texts are too long");
    if (spec.source && spec.source->family() != spec.target.address.family())
        return fail(std::errc::invalid_argument, "source and target are of different families");
    return {};
}

Result<void> validate(const CheckSpec& spec) {
    if (auto settings = validate_settings(spec); !settings) return settings;
    return validate_params(spec.kind, spec.params);
}

}  // namespace lvs::checkers
