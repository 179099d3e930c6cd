// SPDX-License-Identifier: GPL-2.0-or-later
//
// The socket on which a library waits for its server. The thread of the run waits here. The worker's loop asks how far
// the run has come, and can end the wait, also one inside the library.
#pragma once

#include <memory>
#include <mutex>

#include "checkers/io/run.hpp"
#include "checkers/sql/sql.hpp"

namespace lvs::checkers::sql {

// Returns the error value of an Answer, without a code of the server.
[[nodiscard]] std::unexpected<Failure> failure(Failure::Kind kind, std::string text);

// Holds a library's connection open when the library has closed its socket, and then passes it to the Closer.
// Declare it before the library's handle, so that the library says goodbye first.
class CloseGuard {
public:
    explicit CloseGuard(Closer& closer) : closer_(closer) {}
    CloseGuard(CloseGuard&&) = default;
    ~CloseGuard() { closer_.close(std::move(socket_)); }

    // Duplicates `socket`, and ends the connection that it has held before. If no descriptor is left, it silently holds
    // nothing.
    void hold(int socket);

private:
    Closer& closer_;
    Fd socket_;
};

// A library's socket, on which another thread can end the wait. It also has the settings of the connection.
class InterruptibleSocket {
public:
    enum class State : std::uint8_t {
        unused,  // the run has no socket yet
        connecting,
        unacknowledged,  // TCP repeats data, so the host is away
        connected,
    };

    InterruptibleSocket(const Endpoint& server, const Binding& how, std::shared_ptr<Closer> shared_closer)
        : target(server), binding(how), closer(std::move(shared_closer)) {}

    // ---- for the thread of the run
    // Finds the faults that would end the library's connect() at once. The library has only words for them. Fails with
    // `unreachable` without a route, with `local` if this host lacks a resource or the source address, and with `lost`
    // after cut().
    [[nodiscard]] Answer<void> find_route() const;

    // Waits until the library's new socket is connected, and sends the PROXY header. Fails with `unreachable` if the
    // server does not accept it, with `lost` after a reset or cut(), and with `local` if this host lacks a resource.
    [[nodiscard]] Answer<void> connect(int socket);

    // Begins an exchange on a connected socket. It may receive Run::kMaxReceived bytes. Fails with `lost` after cut(),
    // and with `local` if no descriptor is left.
    [[nodiscard]] Answer<void> use(int socket);

    // Waits for `events` of poll(2) without a timeout, and returns those that have occurred. Fails after cut(), and if
    // the exchange has received too many bytes.
    [[nodiscard]] Answer<short> wait(short events) const;

    // Ends the run: lets go of the socket, and forgets a cut().
    void release();

    // ---- for the loop
    [[nodiscard]] State state() const;

    // Ends the connection, in order if the server's host answers. From its end until release(), all waits fail.
    void cut();

    const Endpoint target;
    const Binding binding;
    const std::shared_ptr<Closer> closer;

private:
    [[nodiscard]] bool is_cut() const;

    mutable std::mutex mutex_;
    Fd socket_;  // a duplicate, because the library closes its own at any time; only the run's thread changes it
    bool is_cut_ = false;
    std::uint64_t received_before_ = 0;
};

}  // namespace lvs::checkers::sql
