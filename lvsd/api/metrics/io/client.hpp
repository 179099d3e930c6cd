// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's end of lvsd-metrics. It runs the worker while [metrics] has `listen`, and answers its queries (wire.hpp).
//
// lvsd keeps the listening socket but never accepts from it, so clients wait in the backlog while a worker is replaced.
// Whatever the worker sends, it costs at most kLoopPercent of the loop's time and the memory of one document.
//
// Owner: director::OperatorDriver. Thread: the loop.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "lvsd/api/metrics/wire.hpp"
#include "lvsd/base/io/worker.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::metrics {

class Client {
public:
    static constexpr int kLoopPercent = 20;

    struct Callbacks {
        std::function<Exposition(Format)> scrape;
        std::function<std::string(const PageQuery&)> read_page;     // empty: lvsd has no status yet
        std::function<void(const std::string& reason)> on_failure;  // the listener or a worker has failed
        std::function<void()> on_recovery;                          // a worker runs steadily again
    };

    Client(asio::io_context& loop, std::string program, Callbacks callbacks);
    ~Client() { stop(); }

    // Applies the settings. Only another `listen` ends connections. If it cannot be bound, nothing listens until the
    // next call. A Unix socket has mode 0666, so every user who can reach its path can read the metrics.
    // A failure to bind calls Callbacks::on_failure before this returns, and shows in add_problems().
    void configure(const model::Metrics& settings);

    // Ends the worker, and closes and removes the socket.
    void stop();

    // Appends a problem if the socket could not be bound, and one if three workers were lost since one ran steadily.
    void add_problems(status::Problems& problems) const;

private:
    // The document that the worker fetches.
    struct Document {
        std::string text{};
        std::size_t sent = 0;              // bytes of `text`
        std::optional<Exposition> rest{};  // makes the text that follows
    };

    void start();
    void on_ready();
    void on_lost(const std::string& reason);
    void on_heartbeat();
    [[nodiscard]] Result<void> on_request(const wire::FromWorker& request);
    [[nodiscard]] Document open_document(const wire::Query& query) const;
    void send_piece();
    void send_settings(std::vector<Fd> fds = {});

    Callbacks callbacks_;
    Worker<wire::Protocol> worker_;
    model::Metrics settings_;
    Fd listener_;
    std::string listen_error_;
    std::optional<Document> document_;
    Time ready_since_{};
    unsigned losses_ = 0;  // workers that were lost since one ran steadily
    std::string last_loss_;
};

}  // namespace lvs::metrics
