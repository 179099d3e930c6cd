// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/warden/warden.hpp"

#include <algorithm>
#include <sstream>

namespace lvs::warden {
namespace {

constexpr Duration kShortestHang = std::chrono::seconds(5);  // a busy lvsd must not count as hanging

}  // namespace

std::optional<WardenConfig> warden_config_of(const model::Config& config) {
    const bool has_proxy = config.uses(model::Planes::proxy);
    const bool has_results = has_checks(config);  // the next lvsd needs them
    if (config.routers.empty() && !config.announcing.table && !has_proxy && !has_results) return std::nullopt;
    return WardenConfig{.lease = config.global.restart_lease, .table = config.announcing.table.value_or(0)};
}

Duration longest_silence(const WardenConfig& config) {
    return config.table != 0 ? kShortestHang : Duration(std::chrono::hours(1));
}

std::string print_grants(const std::optional<model::Grants>& grants) {
    if (!grants) return "off";
    std::string out;
    for (const auto& [address, end] : grants->ends)
        out += to_string(address) + " " + std::to_string(end.time_since_epoch().count()) + "\n";
    return out;
}

std::optional<model::Grants> parse_grants(std::string_view text) {
    if (text == "off") return std::nullopt;
    model::Grants out;
    std::istringstream lines{std::string(text)};
    std::string word;
    for (Duration::rep end = 0; lines >> word >> end;)
        if (const auto address = IpAddress::parse(word)) out.ends[*address] = Time(Duration(end));
    return out;
}

Lease::Lease(Time now, Duration lease, std::optional<Duration> proxy_lease) : end_(now + lease) {
    if (proxy_lease) lowering_ = now + *proxy_lease;
}

void Lease::on_start_failed(Time now) {
    if (lowering_) lowering_ = now;
}

void Lease::release() {
    end_ = {};
    successor_.reset();
    lowering_.reset();
}

bool Lease::take_lowering(Time now) {
    if (successor_ || !lowering_ || now < *lowering_) return false;
    lowering_.reset();
    has_lowered_ = true;
    return true;
}

}  // namespace lvs::warden
