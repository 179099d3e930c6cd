// SPDX-License-Identifier: GPL-2.0-or-later
//
// Requests that wait outside the queues of the pools: for the check of a password, or for their next attempt.
#include <algorithm>

#include "lvsd/proxy/balancer.hpp"

namespace lvs::proxy {
namespace {

constexpr std::size_t kMaxLoginsOfClient = 256;  // waiting requests

std::uint64_t sender_key(const Exchange& exchange) {
    return client_key(exchange.stream.request().sender().address(), 0);
}

}  // namespace

void Balancer::release(Exchange& exchange) {
    const auto is_it = [&exchange](const auto& entry) { return entry.second == &exchange; };
    const bool awaits_retry = exchange.hold == Exchange::Hold::retry;
    exchange.hold = Exchange::Hold::none;
    if (awaits_retry)
        retries_.erase(std::ranges::find_if(retries_, is_it));
    else
        logins_.erase(std::find_if(logins_.lower_bound(sender_key(exchange)), logins_.end(), is_it));
}

// ---- `retries` ----------------------------------------------------------------------------------------------

void Balancer::hold_for_retry(Exchange& exchange) {
    exchange.hold = Exchange::Hold::retry;
    exchange.stream.forget_failed_servers();
    retries_.emplace_back(now_ + kRetryPause, &exchange);
}

void Balancer::resume_retries() {
    while (!retries_.empty() && retries_.front().first <= now_) {
        auto& exchange = *retries_.front().second;
        release(exchange);
        if (exchange.client.has_hung_up && !exchange.client.is_tcp())
            exchange.stream.on_no_server("the client closed while the request waited");
        update(exchange);
    }
}

// ---- passwords ----------------------------------------------------------------------------------------------

// True: the request has passed, and needs a server.
bool Balancer::log_in(Exchange& exchange) {
    auto& stream = exchange.stream;
    while (stream.awaits_login() && known_passwords_.contains(stream.password_check()))
        stream.on_password(true);
    if (!stream.awaits_login()) return stream.needs_server();

    if (logins_.count(sender_key(exchange)) >= kMaxLoginsOfClient) {
        stream.on_no_server("too many passwords of the client wait for their check");
    } else {
        exchange.hold = Exchange::Hold::login;
        logins_.emplace(sender_key(exchange), &exchange);
    }
    return false;
}

// The clients take turns, so one that guesses delays another by one hash.
const PasswordCheck* Balancer::next_password() {
    if (running_check_ || logins_.empty()) return nullptr;
    auto next = logins_.upper_bound(last_login_);
    if (next == logins_.end()) next = logins_.begin();
    last_login_ = next->first;
    running_check_ = next->second->stream.password_check();
    return &*running_check_;
}

void Balancer::on_password(bool has_hash) {
    const auto check = running_check_.value();
    running_check_.reset();
    const bool is_right = has_hash && !check.is_decoy;
    if (is_right) known_passwords_.add(check);

    std::vector<Exchange*> answered;
    const auto [first, end] = is_right ? std::pair(logins_.begin(), logins_.end()) : logins_.equal_range(last_login_);
    for (auto each = first; each != end; ++each)
        if (each->second->stream.password_check() == check) answered.push_back(each->second);
    // One hash refuses one request. Otherwise the time would show which users are unknown.
    if (!is_right && answered.size() > 1) answered.resize(1);

    for (auto* exchange : answered) {
        release(*exchange);
        exchange->stream.on_password(is_right);
        update(*exchange);
    }
}

}  // namespace lvs::proxy
