// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/member.hpp"

#include <fmt/core.h>

#include <iterator>

#include "lvsd/base/io/clock.hpp"

namespace lvs::witness {
namespace {

// Each login costs etcd a run of bcrypt. So it may take long, and a lasting fault must not cause a flood of them.
constexpr Duration kLoginTimeout = std::chrono::seconds(3);
constexpr Duration kLoginPause = std::chrono::seconds(1);
constexpr Duration kStatusInterval = std::chrono::seconds(5);
constexpr unsigned kOk = 200;

OrReason<Reply> reply_in(const OrReason<Connection::Response>& response, const std::string& prefix) {
    if (!response) return std::unexpected(response.error());
    if (response->status == kOk) return parse_reply(response->body, prefix);
    return std::unexpected(fmt::format("status {}: {}", response->status, parse_refusal(response->body).message));
}

}  // namespace

OrReason<void> Member::log_in() {
    if (token_ || settings_.user.empty()) return {};

    const auto call = login_call(settings_.user, model::etcd_password(settings_));
    const auto response = connection_.post(address_, call, "", monotonic_now() + kLoginTimeout);
    if (response) next_login_ = monotonic_now() + kLoginPause;
    if (response && response->status != kOk && parse_refusal(response->body).code == Refusal::kFailedPrecondition) {
        token_.emplace();  // so the directors can get their user before `etcdctl auth enable`
        return {};
    }

    const auto reply = reply_in(response, settings_.prefix);
    if (!reply) return std::unexpected(reply.error());
    token_ = reply->token;
    return {};
}

OrReason<Reply> Member::ask(const Call& call) {
    return reply_in(connection_.post(address_, call, token_.value_or(""), deadline_), settings_.prefix);
}

// A healthy cluster writes nothing, so otherwise only a failover would find that etcd is full. A refusal is no failure:
// the user may lack the right to ask.
void Member::read_status() {
    if (monotonic_now() < next_status_) return;
    next_status_ = monotonic_now() + kStatusInterval;

    const auto response = connection_.post(address_, status_call(), token_.value_or(""), deadline_);
    if (!response) {
        connection_.close();
        return;
    }
    const auto status = reply_in(response, settings_.prefix);
    is_full_ = status && status->view.is_full;
    test_permission();
}

// The test costs etcd an entry in its log, so it is left out where etcd has no users.
void Member::test_permission() {
    if (token_.value_or("").empty()) {
        is_read_only_ = false;
        return;
    }

    const auto response = connection_.post(address_, empty_write_call(settings_.prefix), *token_, deadline_);
    if (!response) {
        connection_.close();
        return;
    }
    is_read_only_ = response->status != kOk && parse_refusal(response->body).code == Refusal::kPermissionDenied;
}

OrReason<Reply> Member::exchange(const Request& request) {
    OrReason<Reply> lease;
    if (request.lease != 0) lease = ask(renew_call(request.lease));
    if (lease && lease->view.ttl <= Duration::zero()) lease = ask(grant_call(request.ttl));
    if (!lease) return lease;
    if (lease->view.lease == 0 || lease->view.ttl <= Duration::zero()) return std::unexpected("etcd granted no lease");

    auto reply = ask(transaction_call(settings_.prefix, request, lease->view.lease));
    if (!reply) return reply;
    if (!reply->has_records) return std::unexpected("the response has no keys");
    // A leader renews a lease without asking the others. Only the transaction proves that it still was the leader.
    if (reply->term != lease->term) return std::unexpected("etcd has elected another leader");

    reply->view.lease = lease->view.lease;
    reply->view.ttl = lease->view.ttl;
    read_status();
    reply->view.is_full = is_full_;
    reply->view.is_read_only = is_read_only_;
    return reply;
}

OrReason<Reply> Member::carry_out(const Job& job) {
    if (const auto* request = std::get_if<Request>(&job)) return exchange(*request);
    if (const auto* revoke = std::get_if<wire::Revoke>(&job)) return ask(revoke_call(revoke->lease));
    return ask(transaction_call(settings_.prefix, {}, 0));
}

OrReason<Reply> Member::run(const Job& job, const Addresses& addresses, Time deadline) {
    if (addresses.empty()) return std::unexpected("no address is known for this name");
    if (!token_ && monotonic_now() < next_login_) return std::unexpected(last_failure_);

    address_ = *std::next(addresses.begin(), static_cast<std::ptrdiff_t>(failures_ % addresses.size()));
    deadline_ = deadline;
    const auto login = log_in();
    if (login && monotonic_now() >= deadline)
        return std::unexpected("no answer in time");  // the token serves the next job

    auto reply = login ? carry_out(job) : std::unexpected(login.error());
    if (reply) {
        next_login_ = {};
        return reply;
    }

    ++failures_;
    last_failure_ = reply.error();
    connection_.close();
    token_.reset();  // etcd has many ways to say that a token is no longer valid
    return reply;
}

}  // namespace lvs::witness
