// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/io/host_facts.hpp"

#include <fmt/format.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "lvsd/base/io/processes.hpp"
#include "lvsd/base/io/route.hpp"

namespace lvs::checkers {
namespace {

std::string why_not_found(const std::string& name) {
    if (!processes_are_hidden()) return "there is no process " + name;
    return "access to the processes of other users is denied, because /proc has the option hidepid; " + name +
           " is not among the others";
}

runner::WatchedFile find_route(const LocalRoute& route) {
    const auto found = has_route(route.to, route.table);
    if (!found) return {EIO, to_string(found.error())};
    if (*found) return {};
    return {ENOENT, fmt::format("table {} has no usable route to {}", route.table, to_string(route.to))};
}

}  // namespace

HostFact::HostFact(asio::io_context& loop, HostThreads& threads, LocalFact fact, Answer answer)
    : threads_(threads), fact_(std::move(fact)), answer_(std::move(answer)), process_(loop) {}

void HostFact::ask() {
    if (is_searching_) return;
    if (process_.is_open()) {
        answer_({});
        return;
    }

    is_searching_ = true;
    if (const auto* process = std::get_if<LocalProcess>(&fact_))
        search_process(*process);
    else
        search_route(std::get<LocalRoute>(fact_));
}

void HostFact::search_process(const LocalProcess& process) {
    const auto search = [name = process.name] {
        const int pid = find_process(name);
        return std::pair(pid, pid == 0 ? why_not_found(name) : "");
    };
    threads_.processes.run(search, [weak = weak_from_this()](const auto& found) {
        if (const auto self = weak.lock()) self->on_process(found.first, found.second);
    });
}

void HostFact::on_process(int pid, const std::string& why_not) {
    is_searching_ = false;
    if (pid == 0) {
        answer_({ENOENT, why_not});
        return;
    }

    // Without a pidfd the process has probably just ended, and the next run searches again.
    Fd pidfd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0U)));
    if (pidfd && process_.open(std::move(pidfd))) {
        process_.await_readable([this] {
            process_.close();
            ask();
        });
    }
    answer_({});
}

void HostFact::search_route(const LocalRoute& route) {
    threads_.routes.run(std::bind_front(find_route, route),
                        [weak = weak_from_this()](const runner::WatchedFile& found) {
                            const auto self = weak.lock();
                            if (!self) return;
                            self->is_searching_ = false;
                            self->answer_(found);
                        });
}

}  // namespace lvs::checkers
