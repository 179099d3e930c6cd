// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/request.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace lvs::proxy {
namespace {

// RFC 9110 9.2.2
bool is_idempotent(std::string_view method) {
    static constexpr std::array<std::string_view, 6> kMethods{"GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"};
    return std::ranges::find(kMethods, method) != kMethods.end();
}

}  // namespace

void Sender::read_forwarded(const model::Networks& trusted_proxies, const http::Fields& fields) {
    const auto relayed = relayed_by(trusted_proxies, address_, fields);
    if (!relayed) return;
    address_ = relayed->client;
    is_https_ = relayed->is_https.value_or(is_https_);
    relayed_ = to_string(address_);
}

void Request::on_head(std::unique_ptr<http::Head> head, const model::Networks& trusted_proxies) {
    head_ = std::move(head);
    phase_ = head_->has_body ? Phase::body : Phase::done;
    if (trusted_proxies.is_given()) sender_.read_forwarded(trusted_proxies, head_->fields);
}

void Request::on_invalid() {
    if (!head_) head_ = std::make_unique<http::Head>();
}

void Request::count(const http::Data& data) {
    size_ += data.size();
    if (phase_ == Phase::awaits_continue) phase_ = Phase::body;
}

void Request::retain(const http::Data& data) {
    if (replay_ != Replay::never) body_.append(data.bytes);
}

void Request::set_target(std::string target) {
    head_->target.swap(target);
    if (written_target_.empty()) written_target_ = std::move(target);
}

void Request::classify() {
    const auto is_expect = [](const http::Field& field) { return http::is_same(field.name, "expect"); };
    if (!head_->has_body && is_idempotent(head_->method)) replay_ = Replay::always;
    if (head_->has_body && std::ranges::any_of(head_->fields.all(), is_expect)) phase_ = Phase::awaits_continue;
}

void Request::send(const http::Channel& server) const {
    server.send(*head_);
    if (!body_.empty()) server.send(http::Data{body_});
    if (has_ended()) send_end(server);
}

void Request::send_end(const http::Channel& server) const {
    if (trailers_.fields.size() != 0) server.send(trailers_);
    server.send(http::End{});
}

// A response or the body has begun, so the client no longer waits for status 100.
void Request::release() {
    if (replay_ == Replay::never) return;
    replay_ = Replay::never;

    if (phase_ == Phase::awaits_continue) phase_ = Phase::body;
    static_cast<void>(std::exchange(head_->fields, {}));
    std::string().swap(body_);
}

Variables Request::variables() const {
    const auto& origin = sender_.origin();
    return {.client = sender_.text(),
            .client_subject = origin.client_subject ? std::string_view(*origin.client_subject) : "",
            .scheme = sender_.is_https() ? "https" : "http",
            .host = head_->host,
            .authority = head_->authority,
            .target = head_->target,
            .client_port = origin.source.port,
            .port = origin.destination.port,
            .request = number_,
            .request_head = written_head_.get()};
}

}  // namespace lvs::proxy
