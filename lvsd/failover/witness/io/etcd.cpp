// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/etcd.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "lvsd/base/io/clock.hpp"

namespace lvs::witness {
namespace {

constexpr Duration kHeadStart = std::chrono::milliseconds(250);
constexpr Duration kProbeInterval = std::chrono::seconds(2);
constexpr Duration kProbeTimeout = std::chrono::seconds(1);

}  // namespace

Etcd::Lane::Lane(const model::Witness& settings, const std::string& text)
    : url(text), host(model::parse_etcd_url(text).value().host), member(settings, model::parse_etcd_url(text).value()) {
    if (const auto address = IpAddress::parse(host)) addresses.insert(*address);
}

Etcd::Etcd(model::Witness settings) : settings_(std::move(settings)) {
    std::unique_lock lock(mutex_);
    for (const auto& url : settings_.etcd) {
        lanes_.emplace_back(settings_, url);
        std::thread(&Etcd::work, this, lanes_.size() - 1).detach();
    }
    changed_.wait(lock, [this] { return started_ == lanes_.size(); });
}

void Etcd::set_addresses(const wire::Host& host) {
    const std::lock_guard lock(mutex_);
    for (auto& lane : lanes_)
        if (lane.host == host.name) lane.addresses = host.addresses;
}

void Etcd::work(std::size_t index) {
    std::unique_lock lock(mutex_);
    auto& lane = lanes_[index];
    ++started_;
    changed_.notify_all();
    changed_.wait(lock, [this] { return round_.number != 0; });

    while (true) {
        const bool is_asked = changed_.wait_for(lock, kProbeInterval, [&lane] { return lane.is_asked; });
        const auto round = is_asked ? round_ : Round{0, Probe{}, monotonic_now() + kProbeTimeout};
        const auto addresses = lane.addresses;

        lock.unlock();
        auto reply = lane.member.run(round.job, addresses, round.deadline);
        lock.lock();

        lane.cluster = reply ? reply->cluster : 0;
        if (round.number != round_.number || round_.view) continue;
        lane.is_asked = false;
        if (reply) {
            round_.view = std::move(reply->view);
            preferred_ = index;
        } else {
            lane.failure = reply.error();
        }
        changed_.notify_all();
    }
}

// The first member gets a second attempt: its connection or its token may only have been too old.
void Etcd::ask_in_turn(std::unique_lock<std::mutex>& lock) {
    const auto left = [this] { return round_.deadline - monotonic_now(); };
    const auto first = preferred_;
    for (std::size_t turn = 0; turn <= lanes_.size() && !round_.view && left() > Duration::zero(); ++turn) {
        auto& lane = lanes_[(first + turn) % lanes_.size()];
        if (lane.is_asked) continue;
        lane.is_asked = true;
        changed_.notify_all();
        changed_.wait_for(lock, std::min(kHeadStart, left()), [this, &lane] { return round_.view || !lane.is_asked; });
    }

    changed_.wait_for(lock, left(), [this] { return round_.view || std::ranges::none_of(lanes_, &Lane::is_asked); });
    for (auto& lane : lanes_)
        lane.is_asked = false;
    if (!round_.view) preferred_ = (first + 1) % lanes_.size();
}

std::string Etcd::failures() const {
    std::string out;
    for (const auto& lane : lanes_)
        out += fmt::format("{}{}: {}", out.empty() ? "" : "; ", lane.url, lane.failure);
    return out;
}

OrReason<View> Etcd::run(const Job& job, Duration timeout) {
    std::unique_lock lock(mutex_);
    round_ = {round_.number + 1, job, monotonic_now() + timeout};
    for (auto& lane : lanes_)
        lane.failure = "no answer in time";
    ask_in_turn(lock);
    if (!round_.view) return std::unexpected(failures());

    const auto& used = lanes_[preferred_];
    for (const auto& lane : lanes_)
        if (lane.cluster != 0 && lane.cluster != used.cluster)
            return std::unexpected(fmt::format("{} and {} are not members of one etcd cluster", used.url, lane.url));
    return *round_.view;
}

}  // namespace lvs::witness
