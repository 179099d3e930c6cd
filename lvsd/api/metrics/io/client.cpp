// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/io/client.hpp"

#include <utility>

#include "lvsd/api/metrics/io/listen_socket.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/fd_link.hpp"

namespace lvs::metrics {
namespace {

// Supervisor::is_failing() would miss workers that freeze, because those do not end early.
constexpr unsigned kLossesForAlert = 3;
constexpr Duration kSteadyAfter = std::chrono::seconds(10);

}  // namespace

Client::Client(asio::io_context& loop, std::string program, Callbacks callbacks)
    : callbacks_(std::move(callbacks)),
      worker_(loop,
              {.path = std::move(program),
               .arguments = {"--user", "lvsd-metrics"},
               .name = "metrics process",
               .max_loop_percent = kLoopPercent},
              {.on_ready = std::bind_front(&Client::on_ready, this),
               .on_report = std::bind_front(&Client::on_request, this),
               .on_lost = std::bind_front(&Client::on_lost, this),
               .on_heartbeat = std::bind_front(&Client::on_heartbeat, this)}) {}

void Client::configure(const model::Metrics& settings) {
    // The worker has a copy of the socket, and the new address may need its port.
    if (settings.listen != settings_.listen) stop();
    settings_ = settings;

    if (listener_)
        send_settings();
    else if (!std::holds_alternative<std::monostate>(settings_.listen))
        start();
}

void Client::start() {
    const auto* path = std::get_if<std::string>(&settings_.listen);
    auto listener = path ? listen_on(*path) : listen_on(std::get<Endpoint>(settings_.listen));
    if (!listener) {
        listen_error_ = to_string(listener.error());
        callbacks_.on_failure(listen_error_);
        return;
    }

    listen_error_.clear();
    listener_ = std::move(*listener);
    worker_.start();
}

void Client::stop() {
    worker_.stop();
    document_.reset();
    losses_ = 0;

    const auto* path = std::get_if<std::string>(&settings_.listen);
    if (listener_ && path) remove_socket(*path);
    listener_.reset();
    listen_error_.clear();
}

void Client::add_problems(status::Problems& problems) const {
    add_error(problems, status::Cause::metrics, listen_error_);
    if (losses_ >= kLossesForAlert) add_error(problems, status::Cause::metrics_process, last_loss_);
}

void Client::on_ready() {
    ready_since_ = monotonic_now();

    std::vector<Fd> fds;
    fds.push_back(copy_of(listener_));
    send_settings(std::move(fds));
}

void Client::on_lost(const std::string& reason) {
    document_.reset();
    last_loss_ = reason;
    ++losses_;
    if (losses_ <= kLossesForAlert) callbacks_.on_failure(reason);  // the alert stands for the further ones
}

void Client::on_heartbeat() {
    const bool is_steady = worker_.is_ready() && monotonic_now() - ready_since_ >= kSteadyAfter;
    if (losses_ == 0 || !is_steady) return;
    losses_ = 0;
    callbacks_.on_recovery();
}

Result<void> Client::on_request(const wire::FromWorker& request) {
    // Pieces must not pile up in front of a worker that asks without reading.
    if (worker_.unsent() > 0) return fail(std::errc::bad_message, "a request before the last answer was read");

    if (const auto* query = std::get_if<wire::Query>(&request)) document_ = open_document(*query);
    if (!document_) return fail(std::errc::bad_message, "a request for more without a document");
    send_piece();
    return {};
}

Client::Document Client::open_document(const wire::Query& query) const {
    if (const auto* format = std::get_if<Format>(&query)) return {.rest = callbacks_.scrape(*format)};
    if (!settings_.has_page) return {};
    return {.text = callbacks_.read_page(std::get<PageQuery>(query))};
}

void Client::send_piece() {
    auto& [text, sent, rest] = *document_;
    if (rest && text.size() - sent < wire::kMaxPiece) {
        text.erase(0, sent);
        sent = 0;
        const bool has_more = rest->next(text, wire::kMaxPiece);
        if (!has_more) rest.reset();
    }

    wire::Piece piece{.text = text.substr(sent, wire::kMaxPiece)};
    sent += piece.text.size();
    piece.is_last = !rest && sent == text.size();

    if (piece.is_last) document_.reset();
    worker_.send(std::move(piece));
}

void Client::send_settings(std::vector<Fd> fds) {
    worker_.send(wire::Settings{.has_page = settings_.has_page, .hosts = settings_.hosts}, std::move(fds));
}

}  // namespace lvs::metrics
