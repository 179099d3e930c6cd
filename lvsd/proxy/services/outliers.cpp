// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/outliers.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/proxy/member.hpp"

namespace lvs::director {
namespace {

using std::chrono::seconds;

constexpr Duration kShortWindow = seconds(10), kLongWindow = seconds(60);
constexpr std::uint64_t kWanted = 20, kFewest = 5;  // requests
constexpr double kLeastShare = 0.2, kShareFactor = 5;
constexpr double kLeastSeconds = 0.25, kTimeFactor = 4;
constexpr Duration kEjectionStep = seconds(30), kLongestEjection = std::chrono::minutes(5);

proxy::Counts sum_of(const Outliers::Part& part) {
    proxy::Counts out;
    for (const auto& [time, counts] : part.recent)
        out.add(counts);
    return out;
}

// The counters begin again if the service or the server has been away.
void take_sample(Time now, Outliers::Part& part, const proxy::Counts& total) {
    const auto before = std::exchange(part.seen, total);
    const bool has_news = total.duration.count() > before.duration.count() || total.responses[5] > before.responses[5];
    if (has_news && !part.ejected_until) part.recent.emplace_back(now, total.since(before));

    for (auto left = sum_of(part).duration.count(); !part.recent.empty(); part.recent.pop_front()) {
        const auto age = now - part.recent.front().first;
        left -= part.recent.front().second.duration.count();
        if (age < kShortWindow || (age < kLongWindow && left < kWanted)) break;
    }
}

// The checks have reported that outage already. On a quiet route its requests would look like a new one for a minute.
void forget_time_without_servers(Outliers::Part& part, bool lacks_servers) {
    if (part.lacks_servers && !lacks_servers) part.recent.clear();
    part.lacks_servers = lacks_servers;
}

bool lacks_servers(const engine::ServiceStatus& service) {
    return service.state >= engine::ServiceState::sorry;
}

bool lacks_servers(const engine::ServiceStatus& service, std::size_t pool) {
    const auto serves = [&service](std::size_t server) { return service.servers[server].effective_weight != 0; };
    return lacks_servers(service) || std::ranges::none_of(service.pool_servers[pool], serves);
}

// With late binding, a request without a status is one that the kernel has taken over.
void judge_failure(Outliers::Part& part, bool binds_late) {
    constexpr std::uint64_t kEnough = 10;
    const auto sum = sum_of(part);
    const auto requests = sum.duration.count() + (binds_late ? sum.responses[0] : 0);
    const auto errors = sum.responses[5];
    const auto lost = errors + (binds_late ? 0 : sum.responses[0]);

    const auto reaches = [requests](std::uint64_t count, std::uint64_t least, std::uint64_t percent) {
        return count >= least && 100 * count >= percent * requests;
    };
    const bool begins = reaches(errors, kEnough, 40) || reaches(errors, kFewest, 100) || reaches(lost, kEnough, 90);
    const bool goes_on = reaches(errors, 1, 20) || reaches(lost, 1, 80);
    part.is_failing = part.is_failing ? goes_on : begins;
}

// The recent requests of one server.
struct Sample {
    explicit Sample(const Outliers::Part& of) {
        const auto sum = sum_of(of);
        requests = sum.duration.count();
        errors = sum.responses[0] + sum.responses[5];
        share = static_cast<double>(errors) / static_cast<double>(std::max<std::uint64_t>(requests, 1));
        while (median < Histogram::kBounds.size() && 2 * sum.duration.at_most(median) < requests)
            ++median;
    }
    std::uint64_t requests, errors;
    double share;
    std::size_t median = 0;  // its bucket
};

// The lower median of a sorted list without one item that is equal to `own`.
template <class T>
std::optional<T> median_of_others(const std::vector<T>& sorted, std::optional<T> own) {
    const auto others = sorted.size() - (own ? 1 : 0);
    if (others == 0) return std::nullopt;
    const auto middle = (others - 1) / 2;
    return sorted[own && *own <= sorted[middle] ? middle + 1 : middle];
}

std::string time_text(double bound) {
    return bound < 1 ? fmt::format("{:g} ms", 1000 * bound) : fmt::format("{:g} s", bound);
}

// The samples of the servers of one pool that have enough requests.
struct Neighbourhood {
    std::vector<double> shares;
    std::vector<std::size_t> medians;  // without the servers that mostly fail, because errors come fast

    // Absent: there is nobody to compare with. Empty: it is no outlier.
    [[nodiscard]] std::optional<std::string> fault_of(const Sample& own) const {
        const auto share = median_of_others(shares, std::optional(own.share));
        if (!share) return std::nullopt;
        if (own.errors >= kFewest && own.share >= kLeastShare && own.share >= kShareFactor * *share)
            return fmt::format("{:.0f} % of its requests fail, and {:.0f} % of its neighbours'", 100 * own.share,
                               100 * *share);

        const auto median = median_of_others(medians, own.share < 0.5 ? std::optional(own.median) : std::nullopt);
        if (!median || own.median <= *median) return "";
        const double least = Histogram::kBounds.at(own.median - 1), theirs = Histogram::kBounds.at(*median);
        if (least < kLeastSeconds || least < kTimeFactor * theirs) return "";
        return fmt::format("most of its responses take more than {}, and most of its neighbours' less than {}",
                           time_text(least), time_text(theirs));
    }
};

}  // namespace

proxy::Counts connections_as_requests(const proxy::Counts& whole) {
    auto out = whole;
    out.duration.buckets.front() = whole.flow.opened;
    out.responses[5] = whole.failures[proxy::RequestFailure::connect];
    return out;
}

// One update of one service.
struct Outliers::Step {
    Time now;
    const engine::ServiceStatus& status;
    const ProxyTotals& total_of;
    std::map<std::uint64_t, Part>& parts;
    std::map<std::uint64_t, Part> former;
    std::vector<events::Event>& out;

    Part* sample(std::uint64_t key) {
        proxy::Counts total = total_of(status.config->name, key);
        if (key == proxy::kWholeService) total = connections_as_requests(total);
        auto node = former.extract(key);
        if (node.empty() && total.duration.count() == 0) return nullptr;

        auto& part = parts[key];
        part = node.empty() ? Part() : std::move(node.mapped());
        take_sample(now, part, total);
        return &part;
    }

    void set_fault(Part& part, const Endpoint& server, const std::string& pool, std::string fault) {
        const bool ejects = !fault.empty() && status.config->passive_check;
        if (ejects) {
            if (now - part.last_ejected > 2 * kLongestEjection) part.ejections = 0;
            ++part.ejections;
            part.ejected_until = now + std::min(part.ejections * kEjectionStep, kLongestEjection);
            part.last_ejected = now;
        }

        const bool was_well = part.fault.empty();
        const bool is_well = fault.empty();
        part.fault = std::move(fault);
        if (!ejects && was_well == is_well) return;

        std::string what = is_well ? "is no outlier any more in" : "is an outlier in";
        if (ejects) what = fmt::format("is ejected for {} from", to_string(*part.ejected_until - now));
        out.push_back(
            events::daemon_event(ev::server_outlier, is_well ? Level::notice : Level::warning,
                                 fmt::format("server {} {} pool {} of {}{}{}", to_string(server), what, pool,
                                             status.config->name, is_well ? "" : ": ", part.fault),
                                 {{"service", status.config->name}, {"server", to_string(server)}, {"pool", pool}}));
    }

    // Returns whether the route has had requests for its pool. The 503 of `respond` or `monitor` is no failure.
    bool update_route(const model::HttpRoute& route, const HungServers& hung) {
        const auto key = proxy::stats_key(name_of(route));
        auto* part = sample(key);
        const auto* to = monitored_servers(route.action) == 0 ? std::get_if<model::ToPool>(&route.action) : nullptr;
        const auto patience = std::max<Duration>(route.settings.timeout / 2, kShortWindow);
        const bool hangs = to != nullptr && hung.has_hung_since(now - patience, status, to->pool);
        if (hangs) part = &parts[key];
        if (part == nullptr) return false;

        if (to != nullptr) forget_time_without_servers(*part, lacks_servers(status, to->pool));
        judge_failure(*part, status.late != engine::Late::no);
        part->hangs = hangs;
        part->is_failing = to != nullptr && (part->is_failing || hangs);
        return to != nullptr;
    }

    void update_pool(std::size_t pool) {
        const auto& name = status.config->pools[pool].name;
        const auto key = proxy::pool_key(name);
        std::vector<std::tuple<Endpoint, Part*, Sample>> judged;
        Neighbourhood all;
        for (const auto position : status.pool_servers[pool]) {
            const auto& server = status.servers[position].address;
            const bool serves = status.servers[position].effective_weight != 0;
            auto* part = sample(proxy::stats_key(key, proxy::stats_key(server)));
            if (part == nullptr) continue;

            if (part->ejected_until && (now >= *part->ejected_until || !status.config->passive_check)) {
                part->ejected_until.reset();
                part->recent.clear();
                part->judged = now;
            }
            if (!serves) {  // its checks or the operator have taken over
                part->ejected_until.reset();
                part->recent.clear();
                part->judged = {};
            }
            if (part->ejected_until) continue;

            if (now - part->judged >= kLongWindow || !serves) set_fault(*part, server, name, "");
            const Sample own(*part);
            if (own.requests < kFewest) continue;
            judged.emplace_back(server, part, own);
            all.shares.push_back(own.share);
            if (own.share < 0.5) all.medians.push_back(own.median);
        }

        std::ranges::sort(all.shares);
        std::ranges::sort(all.medians);
        for (const auto& [server, part, own] : judged)
            if (auto fault = all.fault_of(own)) {
                part->judged = now;
                set_fault(*part, server, name, *std::move(fault));
            }
    }
};

void Outliers::update(Time now, const engine::Engine& engine, const ProxyTotals& total_of,
                      std::vector<events::Event>& out) {
    auto former = std::exchange(services_, {});
    auto former_hung = std::exchange(hung_, {});
    auto former_silent = std::exchange(silent_, {});
    for (const auto* status : engine.service_list()) {
        const auto& config = *status->config;
        if (!config.runs_on(model::Planes::proxy) || status->is_leaving) continue;

        Step step{now, *status, total_of, services_[config.name], std::move(former[config.name]), out};
        const auto total_of_part = [&](std::uint64_t part) { return total_of(config.name, part); };
        if (!config.runs_on(model::Planes::http)) {
            if (auto* whole = step.sample(proxy::kWholeService)) {
                forget_time_without_servers(*whole, lacks_servers(*status));
                judge_failure(*whole, false);
            }

            auto& silent = silent_[config.name];
            silent = std::move(former_silent[config.name]);
            silent.update(now, *status, total_of_part);
            continue;
        }

        auto& hung = hung_[config.name];
        hung = std::move(former_hung[config.name]);
        hung.update(now, *status, total_of_part);
        std::set<std::uint32_t> used;
        for (const auto& route : config.routes)
            if (step.update_route(route, hung)) used.insert(std::get<model::ToPool>(route.action).pool);
        for (const auto pool : used)
            step.update_pool(pool);
    }

    std::vector<Outlier> found;
    for (const auto& [service, parts] : services_)
        for (const auto& [key, part] : parts)
            if (!part.fault.empty() || part.ejected_until || part.is_failing)
                found.emplace_back(service, key, part.ejected_until.has_value());
    for (const auto& [service, servers] : silent_)
        for (const auto& [server, connections] : servers.silent())
            found.emplace_back(service, proxy::stats_key(server), false);
    outliers_.set(std::move(found));
}

std::uint64_t Outliers::unanswered(const std::string& service, const Endpoint& server) const {
    const auto servers = silent_.find(service);
    if (servers == silent_.end()) return 0;

    const auto& silent = servers->second.silent();
    return silent.contains(server) ? silent.at(server) : 0;
}

const Outliers::Part* Outliers::find(const std::string& service, std::uint64_t part) const {
    const auto parts = services_.find(service);
    if (parts == services_.end()) return nullptr;
    const auto found = parts->second.find(part);
    return found == parts->second.end() ? nullptr : &found->second;
}

bool Outliers::is_failing(const std::string& service, std::uint64_t part) const {
    const auto* found = find(service, part);
    return found != nullptr && found->is_failing;
}

proxy::Counts Outliers::recent(const std::string& service, std::uint64_t part) const {
    const auto* found = find(service, part);
    return found == nullptr ? proxy::Counts() : sum_of(*found);
}

bool Outliers::is_ejected(const std::string& service, std::uint64_t part) const {
    const auto* found = find(service, part);
    return found != nullptr && found->ejected_until;
}

status::Responses Outliers::responses(const std::string& service, std::uint64_t part, const proxy::Counts& total,
                                      bool is_route) const {
    const auto errors_in = [is_route](const proxy::Counts& counts) {
        return counts.responses[5] + (is_route ? 0 : counts.responses[0]);
    };
    using Seconds = std::chrono::duration<double>;
    const auto time_of = [](double value) {
        const auto wrapped = std::fmod(value, Seconds(status::Responses::kLongestTime).count());
        return std::chrono::duration_cast<std::chrono::microseconds>(Seconds(wrapped > 0 ? wrapped : 0));
    };

    const auto latest = recent(service, part);
    const auto count = latest.duration.count();
    const auto mean = time_of(count == 0 ? 0 : latest.duration.seconds / static_cast<double>(count));
    return {total.duration.count(),
            errors_in(total),
            count,
            std::min(count, errors_in(latest)),
            std::min<Duration>(mean, std::chrono::days(1)),
            time_of(total.duration.seconds)};
}

}  // namespace lvs::director
