// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/evidence.hpp"

#include <algorithm>
#include <ranges>

#include "lvsd/config/model/networks.hpp"

namespace lvs::flows {
namespace {

constexpr std::size_t kMaxClients = 16;
constexpr Duration kMemory = std::chrono::minutes(1);
constexpr Duration kLasting = std::chrono::seconds(8);

constexpr std::size_t kEnoughClients = 3;
constexpr std::size_t kEnoughStrangers = 8;  // for a service that may be closed on purpose
constexpr std::size_t kEnoughUnopened = 3;

constexpr std::size_t kPublicNetworks = 16;
constexpr std::uint16_t kDnsPort = 53;

IpAddress site_of(const IpAddress& client) {
    return model::network_of(client, client.is_v4() ? 16 : 32);
}

model::Stall::Packet request_of(Size size) {
    using enum model::Stall::Packet;
    if (size == kOpening) return syn;
    return size == kSmall ? segment : large_segment;
}

}  // namespace

// A new client inherits the beginning of the one that it displaces, so that many clients do not shorten the stall.
void StalledClients::add(Time now, const IpAddress& client, Size size) {
    auto since = now;
    if (clients_.size() == kMaxClients && !clients_.contains(client)) {
        const auto oldest = std::ranges::min_element(clients_, {}, [](const auto& entry) { return entry.second.last; });
        since = oldest->second.since;
        clients_.erase(oldest);
    }

    auto& stall = clients_.try_emplace(client, Client{.since = since, .size = size}).first->second;
    stall.last = now;
    stall.size = std::min(stall.size, size);
}

void StalledClients::on_passed(Size size) {
    std::erase_if(clients_, [size](const auto& entry) { return entry.second.size <= size; });
}

void StalledClients::expire(Time now) {
    std::erase_if(clients_, [now](const auto& entry) { return now - entry.second.last >= kMemory; });
}

Size StalledClients::smallest() const {
    return std::ranges::min(clients_ | std::views::values, {}, &Client::size).size;
}

bool StalledClients::has_lasted() const {
    if (clients_.empty()) return false;

    const auto stalls = clients_ | std::views::values;
    const auto first = std::ranges::min(stalls, {}, &Client::since).since;
    const auto last = std::ranges::max(stalls, {}, &Client::last).last;
    return last - first >= kLasting;
}

void ServedNetworks::add(const IpAddress& client) {
    if (networks_.size() < kPublicNetworks) networks_.insert(site_of(client));
}

bool ServedNetworks::includes(const IpAddress& client) const {
    return networks_.size() == kPublicNetworks || networks_.contains(site_of(client));
}

void AnswerRecord::add(Time now, bool is_selective) {
    if (now != last_) ++samples_;
    last_ = now;
    if (!is_selective) return;

    if (now != last_selective_) ++selective_samples_;
    last_selective_ = now;
}

// ---- collecting -------------------------------------------------------------------------------------------

void Evidence::Failures::add_stalls(Time now, const Flow& flow) {
    if (flow.request.stalled) requests.add(now, flow.client.address, *flow.request.stalled);
    if (flow.response.stalled) responses.add(now, flow.client.address, *flow.response.stalled);
    if (flow.silence == Silence::none) return;

    silent_since = std::min(silent_since, now - flow.age);
    silent.add(now, flow.client.address, kOpening);
    if (flow.silence == Silence::unanswered) unanswered.add(now, flow.client.address, kOpening);
}

void Evidence::Failures::on_passed(const Flow& flow) {
    unopened.clear();
    if (flow.request.passed) requests.on_passed(*flow.request.passed);
    if (!flow.response.passed) return;

    responses.on_passed(*flow.response.passed);
    silent_since = Time::max();
    silent = {};
    unanswered = {};
}

void Evidence::Failures::expire(Time now) {
    for (auto* clients : {&requests, &responses, &silent, &unanswered})
        clients->expire(now);
    std::erase_if(unopened, [now](Time time) { return now - time >= kMemory; });
}

void Evidence::add_failure(Time now, const Flow& flow, const std::optional<Endpoint>& server) {
    if (server && !flow.request.passed && !target_.is_udp) {
        auto& unopened = servers_[*server].unopened;
        if (unopened.size() < kEnoughUnopened) unopened.push_back(now);
    }
    if (!flow.has_stalled()) return;

    // A filter may keep this client out on purpose, unless its SYN has got as far as IPVS. A server may ignore any
    // datagram.
    const bool is_stranger = !served_.empty() && !served_.includes(flow.client.address);
    const bool has_entered = flow.request.passed || (server && !target_.is_udp);
    if (is_stranger && !has_entered) return;

    all_.add_stalls(now, flow);
    last_stalled_ = now;
    last_server_ = server;
    if (server) servers_[*server].add_stalls(now, flow);
}

void Evidence::add_success(Time now, const Flow& flow, const std::optional<Endpoint>& server) {
    if (!flow.request.passed) return;
    served_.add(flow.client.address);

    // Flows that began after this one may be the beginning of an outage.
    const auto& own = server ? servers_[*server] : all_;
    const bool has_overtaken = own.silent_since < now - flow.age && own.silent.size() > (target_.is_udp ? 1U : 0U);
    if (flow.response.passed) answers_.add(now, has_overtaken);

    if (server) servers_[*server].on_passed(flow);
    all_.on_passed(flow);
}

void Evidence::expire(Time now, const std::function<bool(const Endpoint&)>& is_in_use) {
    last_sample_ = now;
    all_.expire(now);
    for (auto& [server, failures] : servers_)
        failures.expire(now);

    std::erase_if(servers_, [&](const auto& entry) {
        const auto& [server, failures] = entry;
        return (count_clients(failures) == 0 && failures.unopened.empty()) || !is_in_use(server);
    });
}

void Evidence::forget_failures() {
    all_ = {};
    servers_.clear();
}

// ---- judging ----------------------------------------------------------------------------------------------

std::vector<Endpoint> Evidence::take_suspects() {
    std::vector<Endpoint> suspects;
    for (auto& [server, failures] : servers_) {
        if (failures.unopened.size() < kEnoughUnopened) continue;
        suspects.push_back(server);
        failures.unopened.clear();
    }
    return suspects;
}

// Datagrams get lost now and then. With TCP, a silent client beside a served one is a sign of long polling.
bool Evidence::owes_answers() const {
    if (!target_.is_udp) return answers_.is_rarely_selective(20);
    return target_.address.port == kDnsPort || answers_.is_rarely_selective(2);
}

// Nobody has been served, and nothing shows that the stalled clients are let in.
bool Evidence::may_be_closed() const {
    return served_.empty() && (!last_server_ || target_.is_udp);
}

std::size_t Evidence::count_clients(const Failures& failures) const {
    const auto silent = owes_answers() ? failures.silent.size() : 0;
    return std::max({failures.requests.size(), failures.responses.size(), silent});
}

// One stalled client is usual among many servers, and on an idle service it is soon no news.
bool Evidence::may_stall() const {
    const auto has_several = [this](const Failures& failures) { return count_clients(failures) > 1; };
    const bool has_just_stalled = count_clients(all_) != 0 && last_stalled_ == last_sample_;
    return has_just_stalled || has_several(all_) || std::ranges::any_of(servers_ | std::views::values, has_several);
}

std::optional<model::Stall> Evidence::stall_in(const Failures& failures, std::optional<Endpoint> server) const {
    using enum model::Stall::Packet;
    const auto& [requests, responses, silent, unanswered, silent_since, unopened] = failures;
    const auto enough = may_be_closed() ? kEnoughStrangers : kEnoughClients;

    if (requests.size() >= enough && requests.has_lasted())
        return model::Stall{target_.address, request_of(requests.smallest()), requests.size(), server};
    if (responses.size() >= enough && responses.has_lasted())
        return model::Stall{target_.address, part_of_response, responses.size(), server};
    if (unanswered.size() >= enough && silent.has_lasted() && owes_answers())
        return model::Stall{target_.address, target_.is_udp ? datagram : response, unanswered.size(), server};
    return std::nullopt;
}

// An operator who tries a new service has only one client.
std::optional<model::Stall> Evidence::first_hint() const {
    const auto& requests = all_.requests;
    if (!served_.empty() || may_be_closed() || requests.size() == 0) return std::nullopt;
    return model::Stall{.address = target_.address,
                        .packet = request_of(requests.smallest()),
                        .clients = requests.size(),
                        .server = last_server_,
                        .is_certain = false};
}

std::optional<model::Stall> Evidence::stall() const {
    if (auto stall = stall_in(all_, last_server_)) {
        stall->is_service_wide = true;
        return stall;
    }
    for (const auto& [server, failures] : servers_)
        if (auto stall = stall_in(failures, server)) return stall;
    return first_hint();
}

}  // namespace lvs::flows
