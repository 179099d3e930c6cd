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

constexpr const char* kFull = "etcd is full (alarm NOSPACE); compact and defragment it, then disarm the alarm";
constexpr const char* kReadOnly = "lvsd's user in etcd may only read; grant its role `readwrite` for the prefix";

OrReason<Reply> reply_in(const OrReason<Connection::Response>& response, const std::string& prefix) {
    if (!response) return std::unexpected(response.error());
    if (response->status == kOk) return parse_reply(response->body, prefix);
    return std::unexpected(fmt::format("status {}: {}", response->status, parse_refusal(response->body).message));
}

// Returns View::obstacle for the response to a write.
std::string obstacle_in(const OrReason<Connection::Response>& response) {
    if (!response || response->status == kOk) return {};

    const auto [code, message] = parse_refusal(response->body);
    if (code == Refusal::kResourceExhausted && message.contains("space exceeded")) return kFull;  // or it is only busy
    return code == Refusal::kPermissionDenied ? kReadOnly : "";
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
    return reply_in(post(call), settings_.prefix);
}

OrReason<Connection::Response> Member::post(const Call& call) {
    return connection_.post(address_, call, token_.value_or(""), deadline_);
}

// A healthy cluster writes nothing, so otherwise only a failover would find an obstacle. A question that fails finds
// none.
//
// A user may lack the right to read the status. But etcd also refuses a write whose condition can never hold. That costs
// it an entry in its log, so it is only for an etcd with users.
std::string Member::find_obstacle() {
    const bool has_users = !token_.value_or("").empty();
    const Request impossible{.put = Record{.revision = 1}};  // no key has the first revision
    const auto response = post(has_users ? transaction_call(settings_.prefix, impossible) : status_call());
    if (!response) connection_.close();

    const auto status = reply_in(response, settings_.prefix);
    return status && status->is_full ? kFull : obstacle_in(response);
}

OrReason<Reply> Member::exchange(const Request& request) {
    const auto response = post(transaction_call(settings_.prefix, request));

    // A read renews the lease, too.
    const auto refusal = request.put ? obstacle_in(response) : "";
    auto reply = refusal.empty() ? reply_in(response, settings_.prefix) : ask(transaction_call(settings_.prefix, {}));
    if (!reply) return reply;
    if (!reply->has_records) return std::unexpected("the response has no keys");

    if (monotonic_now() >= next_status_) {
        next_status_ = monotonic_now() + kStatusInterval;
        obstacle_ = find_obstacle();
    }
    reply->view.obstacle = refusal.empty() ? obstacle_ : refusal;
    return reply;
}

OrReason<Reply> Member::carry_out(const Job& job) {
    if (const auto* request = std::get_if<Request>(&job)) return exchange(*request);
    if (const auto* leave = std::get_if<wire::Leave>(&job)) return ask(delete_call(settings_.prefix, leave->own));
    return ask(transaction_call(settings_.prefix, {}));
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
