// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/service_parts.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace lvs::director {
namespace {

const std::string& name_in_config(const engine::ServiceStatus* service) {
    return service->config->name;
}

std::size_t rows_of(const engine::ServiceStatus& service) {
    return 1 + service.servers.size() + service.config->routes.size();
}

// The wall clock may have been set back.
Duration age_of(status::WallTime time, status::WallTime now) {
    return std::chrono::abs(now - time);
}

}  // namespace

const status::Services& ServiceParts::update(const Readings& readings, const engine::Engine& engine,
                                             status::Problems& problems) {
    const Sources sources{readings, engine, engine.service_list()};
    follow_order(sources);

    rows_ = 0;
    for (std::size_t position = 0; position < parts_.size(); ++position) {
        const auto& service = *sources.services[position];
        rows_ += rows_of(service);

        auto facts = facts_of(service, readings, problems);
        if (parts_[position].facts == facts) continue;
        parts_[position].facts = std::move(facts);
        build(sources, position);
    }

    if (readings.wanted || is_old(readings.taken)) sweep(sources);
    if (readings.wanted)
        for (const auto position : select_services(services_, *readings.wanted).positions)
            read_counters(sources, position);

    updated_ = readings.taken;
    return services_;
}

bool ServiceParts::is_old(status::WallTime now) const {
    const auto oldest = next_ < parts_.size() ? parts_[next_].swept : updated_;
    return age_of(oldest, now) >= std::max(kOldAtLeast, kOldPerRow * static_cast<std::int64_t>(rows_));
}

// A service keeps its part for as long as it keeps its name.
void ServiceParts::follow_order(const Sources& sources) {
    if (std::ranges::equal(parts_, sources.services, {}, &Part::name, name_in_config)) return;

    auto former_parts = std::exchange(parts_, {});
    const auto former_services = std::exchange(services_, {});
    std::map<std::string, std::size_t> former_positions;
    for (std::size_t position = 0; position < former_parts.size(); ++position)
        former_positions.emplace(former_parts[position].name, position);

    parts_.reserve(sources.services.size());
    for (const auto* service : sources.services) {
        const auto former = former_positions.extract(name_in_config(service));
        if (former) {
            parts_.push_back(std::move(former_parts[former.mapped()]));
            services_.share(former_services, former.mapped());
        } else {
            parts_.push_back({.name = name_in_config(service), .swept = sources.readings.taken});
            services_.push_back({});
        }
    }
    next_ = 0;
}

void ServiceParts::build(const Sources& sources, std::size_t position) {
    const auto& readings = sources.readings;
    auto& part = parts_[position];

    auto service = build_service(*sources.services[position], part.facts.value(), readings, sources.engine);
    part.rates.fill(readings.daemon.ipvs.counted, readings.taken, service);
    part.failing.fill(readings.taken, service);

    part.built = readings.taken;
    services_.replace(position, std::move(service));
}

void ServiceParts::read_counters(const Sources& sources, std::size_t position) {
    const auto age = age_of(parts_[position].built, sources.readings.taken);
    if (age >= kFreshPerRow * static_cast<std::int64_t>(rows_)) build(sources, position);
}

void ServiceParts::sweep(const Sources& sources) {
    credit_ += kSweptRows;
    for (std::size_t count = 0; count < parts_.size(); ++count) {
        const auto rows = rows_of(*sources.services[next_]);
        if (rows > credit_) return;

        credit_ -= rows;
        read_counters(sources, next_);
        parts_[next_].swept = sources.readings.taken;
        next_ = (next_ + 1) % parts_.size();
    }
    credit_ = 0;
}

}  // namespace lvs::director
