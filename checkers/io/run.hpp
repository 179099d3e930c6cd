// SPDX-License-Identifier: GPL-2.0-or-later
//
// One run of a check: a socket and its probe. The driver owns the Run, passes epoll events to it, and destroys it after
// the verdict. This closes the socket with a reset or a FIN, as the plan says.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "checkers/checkers.hpp"
#include "lvsd/runtime/fd.hpp"

namespace lvs::checkers {

// How a run's connection begins.
struct Binding {
    std::optional<IpAddress> source;
    model::ProxyProtocol header = model::ProxyProtocol::off;  // only TCP has one
};

class Run {
public:
    // A run fails when it has received more bytes than this.
    static constexpr std::uint64_t kMaxReceived = std::uint64_t{1} << 20U;

    Run(PlanPtr plan, const Endpoint& target, std::uint64_t seed)
        : plan_(std::move(plan)), probe_(plan_->start(target, seed)) {}

    // Opens the socket, or takes `made`, and begins to connect. Returns a verdict if this fails at once.
    [[nodiscard]] std::optional<Verdict> open(const Endpoint& target, const Binding* binding, Fd made = {});
    // To be watched edge-triggered, for input and output.
    [[nodiscard]] int fd() const { return fd_.get(); }
    [[nodiscard]] std::optional<Verdict> on_event(std::uint32_t epoll_events);
    // Replaces the functions above if the plan's transport is not a socket.
    [[nodiscard]] Verdict on_command(const runner::CommandEnd& end) { return probe_->on_command(end); }
    [[nodiscard]] Verdict on_file(const runner::WatchedFile& file) { return probe_->on_file(file); }
    [[nodiscard]] bool has_socket() const { return static_cast<bool>(fd_); }
    [[nodiscard]] Verdict on_deadline(Duration timeout) { return probe_->on_deadline(progress(timeout)); }

private:
    [[nodiscard]] Progress progress(Duration timeout = {}) const { return {connected_, received_, timeout}; }
    [[nodiscard]] std::optional<Verdict> failed(int error_number);
    [[nodiscard]] std::span<const std::uint8_t> payload(std::span<const std::uint8_t> received) const;
    [[nodiscard]] std::optional<Verdict> take(Step step);
    [[nodiscard]] std::optional<Verdict> finish_connecting();
    [[nodiscard]] std::optional<Verdict> read_all(bool is_ending);
    void flush();

    PlanPtr plan_;
    std::unique_ptr<Probe> probe_;
    Fd fd_;
    bool has_ip_header_ = false;  // raw IPv4 sockets deliver the IP header
    std::string unsent_;
    std::uint64_t received_ = 0;
    bool connected_ = false;
};

}  // namespace lvs::checkers
