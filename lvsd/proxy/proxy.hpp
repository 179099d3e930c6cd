// SPDX-License-Identifier: GPL-2.0-or-later
//
// Layer 7: lvsd-proxy serves the virtual services that have routes. It reads HTTP or the first message of TLS and chooses
// a server by host, path or server name.
//
//   lvsd (this class)      makes the listening sockets, says which servers there are and with which weight
//         │  wire.hpp
//   lvsd-proxy × CPUs      worker.cpp: sockets. session.cpp: one connection. http.cpp, hello.cpp: bytes of strangers.
//                          router.cpp: which route, which server. http2.cpp: streams as requests
//
// Rules
//   - A change of routes, servers or weights is a message. It restarts no process and touches no connection.
//   - lvsd keeps the listening sockets. If a process dies, its connections are lost; new ones wait for the next process.
//   - The sockets are bound before the host has the address (IP_FREEBIND), so a backup is ready when it becomes master.
//   - The processes have no privileges and no files (lvsd/runtime/sandbox.hpp).
//
// Owner: main. Thread: the loop's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lvsd/proxy/wire.hpp"
#include "lvsd/runtime/fd.hpp"
#include "lvsd/runtime/supervisor.hpp"

namespace lvs::proxy {

struct Service {
    std::string name;
    std::vector<Endpoint> addresses;
    Mode mode = Mode::http;
    AccessLog log = AccessLog::off;
    ProxyProtocol header = ProxyProtocol::off;
    bool is_encrypted = false;  // TLS ends here; without a certificate, nobody listens
    std::vector<std::string> certificates;
    std::vector<Route> routes;
    bool is_starting = false;  // no check of its servers has run: new clients wait
};

class Proxy {
public:
    struct Options {
        std::string program = "/usr/libexec/lvsd/lvsd-proxy";
        std::string user = "lvsd-proxy";  // nobody, if there is no such user
        unsigned workers = 1;
    };
    struct Callbacks {
        std::function<void(bool up, const std::string& reason)> on_worker;
        std::function<void(const std::string& service, const Error& why)>
            on_refused;  // an address; once for each reason
    };

    Proxy(asio::io_context& io, Options options, Callbacks callbacks);
    ~Proxy();
    Proxy(const Proxy&) = delete;
    Proxy& operator=(const Proxy&) = delete;

    // All services. Sends the differences. Processes start with the first service.
    void configure(const std::vector<Service>& services);
    // The error of an address that cannot be listened on, or empty. configure() tries again.
    [[nodiscard]] std::string refusal() const { return refused_.empty() ? "" : refused_.begin()->second; }
    void stop();

private:
    struct Known {
        std::uint32_t id = 0;
        std::vector<Endpoint> addresses;  // those that are listened on
        wire::Bytes order;                // as sent last
    };
    void start();
    void listen(const Service& service, std::vector<Endpoint>& out);
    void send(Supervisor& worker, const Known& known, bool with_sockets) const;
    void send_all(Supervisor& worker) const;

    asio::io_context& io_;
    Options options_;
    Callbacks callbacks_;
    std::vector<std::unique_ptr<Supervisor>> workers_;
    std::map<std::string, Known> services_;
    std::map<Endpoint, Fd> listeners_;
    std::map<Endpoint, std::string> refused_;  // and why
    std::uint32_t next_id_ = 1;
};

}  // namespace lvs::proxy
