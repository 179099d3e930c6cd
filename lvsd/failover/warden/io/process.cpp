// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/warden/io/process.hpp"

#include <fmt/core.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <csignal>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/reserved_name.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/failover/announce/io/export_routes.hpp"
#include "lvsd/failover/warden/io/interim_vrrp.hpp"

namespace lvs::warden {
namespace {

constexpr Duration kSuccessorPoll = std::chrono::milliseconds(50);

// `parent` may still hold the name while it dies. The warden gets another parent only after that.
bool has_successor(const WardenConfig& config, pid_t parent) {
    return ::getppid() != parent && find_holder(table_lock_name(config));
}

bool withdraw(const WardenConfig& config, const std::string& why) {
    if (config.table == 0) return true;
    const auto done = announce::reconcile_export_routes(config.table, {});
    if (done)
        log(Level::warning, ev::announcement, why + ": all addresses are withdrawn");
    else
        log(Level::error, ev::announce_failed, why + ": " + to_string(done.error()));
    return done.has_value();
}

// The routers then prefer the other directors, and use this one only if there is none.
void set_low_preference(const WardenConfig& config) {
    const auto routes = announce::read_export_routes(config.table);
    std::set<announce::ExportRoute> wanted;
    for (const auto& route : routes.value_or(std::set<announce::ExportRoute>{}))
        wanted.insert({route.address, announce::kLowPreferenceMetric});
    const auto done =
        routes ? announce::reconcile_export_routes(config.table, wanted) : std::unexpected(routes.error());
    if (!done) log(Level::error, ev::announce_failed, to_string(done.error()));
}

// The lease has ended, and lvsd is gone. This removes the addresses and the routes.
bool clear(const WardenConfig& config) {
    return withdraw(config, fmt::format("lvsd has ended and did not start again within {}", to_string(config.lease)));
}

void answer(std::uint8_t message) {
    (void)::send(kLinkFd, &message, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// Returns when lvsd has closed the link.
void watch_lvsd(const WardenConfig& config, InterimVrrp& interim) {
    const auto timeout = std::max(config.lease, longest_silence(config));
    bool has_lapsed = false;
    answer(kAlive);

    for (;;) {
        pollfd link{.fd = kLinkFd, .events = POLLIN, .revents = 0};
        const int ready = ::poll(&link, 1, has_lapsed ? -1 : milliseconds_of(timeout));
        if (ready == 0) {
            has_lapsed = true;
            (void)withdraw(config, fmt::format("lvsd has been silent for {}", to_string(timeout)));
        }
        if (ready <= 0) continue;

        std::uint8_t message = 0;
        std::vector<Fd> fds;
        if (receive_message(kLinkFd, {&message, 1}, fds) <= 0) return;
        if (message != kAlive) interim.take(message, std::move(fds));
        answer(has_lapsed ? kLapsed : kAlive);
        has_lapsed = false;
    }
}

// With real-time priority the warden notices the end of lvsd in time on a busy machine. 0 is the ordinary priority.
void set_priority(int priority) {
    const sched_param parameters{.sched_priority = priority};
    (void)::sched_setscheduler(0, priority == 0 ? SCHED_OTHER : SCHED_FIFO, &parameters);
}

void detach() {
    ::prctl(PR_SET_NAME, "lvsd-warden");
    (void)std::signal(SIGHUP, SIG_IGN);
    // The reader of a pipe would wait for this process, too.
    if (struct stat errors{}; ::fstat(STDERR_FILENO, &errors) == 0 && S_ISFIFO(errors.st_mode))
        ::dup2(STDOUT_FILENO, STDERR_FILENO);  // stdout is /dev/null
}

}  // namespace

std::string table_lock_name(const WardenConfig& config) {
    return fmt::format("lvsd-warden-{}", config.table);
}

bool clear_routes(const WardenConfig& config) {
    if (config.table == 0 || find_holder(table_lock_name(config))) return true;
    const auto routes = announce::read_export_routes(config.table);
    return (routes && routes->empty()) || withdraw(config, "lvsd and its warden have ended");
}

int run_warden(const std::vector<std::string>& words) {
    const auto lease = words.size() == 5 && words[2] == "--warden" ? parse_number(words[3]) : std::nullopt;
    const auto table = lease ? parse_number(words[4]) : std::nullopt;
    const auto parent = table ? parse_number(words[1]) : std::nullopt;
    if (!parent) {
        fmt::print(stderr, "lvsd: only lvsd itself uses --parent, to start its warden\n");
        return 2;
    }
    const WardenConfig config{std::chrono::milliseconds(*lease), static_cast<std::uint32_t>(*table)};

    detach();
    InterimVrrp interim;
    set_priority(1);
    watch_lvsd(config, interim);

    const auto end = monotonic_now() + config.lease;
    interim.begin(config.lease, static_cast<pid_t>(*parent));
    set_priority(0);

    bool is_done = true, have_low_preference = false;
    for (bool has_routes = config.table != 0; has_routes || interim.is_active();) {
        has_routes = has_routes && !has_successor(config, static_cast<pid_t>(*parent));
        if (has_routes && interim.is_released()) {
            has_routes = false;
            is_done = withdraw(config, fmt::format("lvsd no longer uses routing table {}", config.table));
        }
        if (has_routes && monotonic_now() >= end) {
            has_routes = false;
            is_done = clear(config);
        }
        if (has_routes && interim.has_lowered_priorities() && !have_low_preference) {
            have_low_preference = true;
            set_low_preference(config);
        }
        interim.serve(kSuccessorPoll);
    }
    return is_done ? 0 : 1;
}

}  // namespace lvs::warden
