// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_metrics_io: serves the metrics by HTTP/1.1 at /metrics, on TCP or on a unix socket.
//
//   GET /metrics --> provide(): the state of this moment --> Exposition --a slice per turn of the loop--> the
//   scraper
//
// Anybody may connect, so there are limits on the number of connections (further ones are closed at once), the request
// size, and the time to send a request and to read the answer. The server writes an answer in slices of kSlice and
// makes the next slice when the last one is written. So the loop can do other work in between, and a slow reader costs
// only one slice of memory and the snapshot.
//
// Owner: main. Thread: the loop. The server does not log: main sees errors in the results.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <variant>

#include "lvsd/base/base.hpp"
#include "lvsd/metrics/metrics.hpp"
#include "lvsd/metrics/page.hpp"
#include "lvsd/runtime/asio.hpp"

namespace lvs::metrics {

class Server {
public:
    static constexpr std::size_t kConnectionsMax = 8;
    static constexpr std::size_t kConnectionsMaxWithPage = 32;  // one browser opens up to six
    static constexpr std::size_t kRequestMax = 8192;
    static constexpr std::size_t kSlice = 64 * 1024;
    static constexpr Duration kRequestTime = std::chrono::seconds(5);
    static constexpr Duration kAnswerTime = std::chrono::seconds(60);

    using Listen = std::variant<std::monostate, Endpoint, std::string>;  // nowhere, TCP, path of a unix socket
    using Provide = std::function<Exposition(Format)>;
    using Page = std::function<std::optional<Resource>(std::string_view target)>;

    Server(asio::io_context& loop, Provide provide);
    ~Server();
    Server(const Server&) = delete;
    Server& operator=(const Server&) = delete;

    // Listens on `where` and closes the previous socket. The same place again changes nothing. After an error the
    // server does not listen at all. A stale Unix socket file is replaced. The socket has mode 0666, so every user who
    // can reach its path can read the metrics.
    [[nodiscard]] Result<void> listen(const Listen& where);
    // Serves all other paths from `page`. Empty: they are not found.
    void set_page(Page page);
    // Closes everything; pending handlers end.
    void stop();
    [[nodiscard]] std::size_t connections() const;

private:
    struct Impl;
    std::shared_ptr<Impl> impl_;  // a running handler also holds a reference
};

}  // namespace lvs::metrics
