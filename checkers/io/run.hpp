// SPDX-License-Identifier: GPL-2.0-or-later
//
// One run of a check: a socket and its probe. The driver owns the Run, passes epoll events to it, and destroys it after
// the verdict. However a run ends, its destructor passes a TCP connection to the Closer.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "checkers/checkers.hpp"
#include "checkers/io/closer.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs::checkers {

// How a run's connection begins.
struct Binding {
    std::optional<IpAddress> source;
    model::ProxyProtocol header = model::ProxyProtocol::off;  // only TCP has one
};

// Returns the PROXY header of a check: LOCAL in version 2, and the check's own connection in version 1. `fd` has begun
// to connect. Empty: the protocol is off, or version 1 cannot read the address of `fd`.
[[nodiscard]] std::string header_of(model::ProxyProtocol version, int fd, const Endpoint& target);

class Run {
public:
    // A run fails when it has received more bytes than this.
    static constexpr std::uint64_t kMaxReceived = std::uint64_t{1} << 20U;

    Run() = default;
    Run(const Run&) = delete;
    Run& operator=(const Run&) = delete;
    virtual ~Run() = default;

    // Opens the socket, or takes `made`, and begins to connect. Returns a verdict if this fails at once. `binding` may
    // be null.
    [[nodiscard]] virtual std::optional<Verdict> open(const Endpoint& target, const Binding* binding, Fd made) = 0;

    // Returns the number of sockets: 1, and one more for each voter.
    [[nodiscard]] virtual std::uint8_t parts() const { return 1; }

    // Returns the descriptor of a part, or -1 if it has none. Watch it edge-triggered, for input and output.
    [[nodiscard]] virtual int descriptor(std::uint8_t part) const = 0;

    // Handles the epoll events of a part. Returns the verdict if the run has ended, also by an error, and otherwise
    // nothing.
    [[nodiscard]] virtual std::optional<Verdict> on_event(std::uint8_t part, std::uint32_t epoll_events) = 0;

    // Returns Probe::extra_time() of the target's probe.
    [[nodiscard]] virtual Duration extra_time() const { return {}; }

    // Returns the verdict on a run whose time is over. The reason can name `timeout`.
    [[nodiscard]] virtual Verdict on_deadline(Duration timeout) = 0;
};

// Starts the runs of one check that has state between them, such as a connection. It outlives its runs.
class RunSource {
public:
    virtual ~RunSource() = default;

    // Returns the next run, which is not open yet. It is never null.
    [[nodiscard]] virtual std::unique_ptr<Run> start() = 0;

    // Returns a connection whose end makes the check run at once. It is -1 during a run, or if there is none.
    [[nodiscard]] virtual int watched_socket() const = 0;
};
using MakeRunSource = std::function<std::unique_ptr<RunSource>(const CheckSpec&, PlanPtr, std::shared_ptr<Closer>)>;

// Returns a run of a plan with voters, never null. It has one SocketRun for the target, and one for each voter.
[[nodiscard]] std::unique_ptr<Run> make_voted_run(PlanPtr plan, std::uint64_t seed, Closer& closer);

// A run with one socket and one probe. It reports an error of the socket as a verdict.
class SocketRun final : public Run {
public:
    // The closer outlives the run.
    SocketRun(PlanPtr plan, const Endpoint& target, std::uint64_t seed, Closer& closer)
        : plan_(std::move(plan)), probe_(plan_->start(target, seed)), closer_(closer) {}
    ~SocketRun() override;

    [[nodiscard]] std::optional<Verdict> open(const Endpoint& target, const Binding* binding, Fd made) override;
    [[nodiscard]] int descriptor(std::uint8_t /*part*/) const override { return fd(); }
    [[nodiscard]] std::optional<Verdict> on_event(std::uint8_t part, std::uint32_t epoll_events) override;
    [[nodiscard]] Duration extra_time() const override { return probe_->extra_time(); }
    [[nodiscard]] Verdict on_deadline(Duration timeout) override;

private:
    [[nodiscard]] int fd() const { return fd_.get(); }
    [[nodiscard]] Verdict with_condition(Verdict verdict, ServerCondition if_present) const;
    [[nodiscard]] Progress progress(Duration timeout = {}) const {
        return {.connected = connected_,
                .received = received_,
                .timeout = timeout,
                .is_datagram = plan_->transport() == Transport::udp};
    }
    [[nodiscard]] std::optional<Verdict> failed(int error_number);
    [[nodiscard]] std::span<const std::uint8_t> payload(std::span<const std::uint8_t> received) const;
    [[nodiscard]] std::optional<Verdict> take(Step step);
    [[nodiscard]] std::optional<Verdict> finish_connecting();
    [[nodiscard]] std::optional<Verdict> read_all(bool is_ending);
    void flush();

    PlanPtr plan_;
    std::unique_ptr<Probe> probe_;
    Closer& closer_;
    Fd fd_;
    bool ends_in_order_ = false;  // The socket has a TCP connection for the Closer.
    bool has_ip_header_ = false;  // raw IPv4 sockets deliver the IP header
    std::string unsent_;
    std::uint64_t received_ = 0;
    bool connected_ = false;
};

}  // namespace lvs::checkers
