// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/proxy_io.hpp"

#include <fmt/core.h>
#include <utility>

#include "ipvs/io/direct.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {

ProxyIo::ProxyIo(asio::io_context& loop, const Options& options, const LateBinding& late,
                 const LoopCallbacks& callbacks)
    : callbacks_(callbacks),
      acme_(loop, options.acme_path, callbacks.handle),
      manager_(loop, {.program = options.proxy_path, .log_dir = options.log_dir, .has_journal = journal_is_attached()},
               {.on_worker = [this](bool up, const std::string& reason) { on_worker(up, reason); },
                .on_refused = [this](const std::string& service, const Error& why) { on_refused(service, why); },
                .join_late_binding = [&late] { return late.is_known ? ipvs::join_late_binding(late.extension) : Fd(); },
                .on_counted = callbacks.wake}),
      totals_([this](const std::string& service, std::uint64_t part) { return manager_.total(service, part); }) {}

void ProxyIo::adopt(std::vector<Fd> listeners, std::vector<Process> former) {
    manager_.adopt(std::move(listeners));
    processes_.restore(std::move(former));
    manager_.renew(processes_.former());
}

void ProxyIo::on_worker(bool up, const std::string& reason) const {
    if (!is_stopped_) callbacks_.emit(proxy_event(up, reason));
}

void ProxyIo::on_refused(const std::string& service, const Error& why) const {
    const auto message = fmt::format("virtual service {}: {}", service, to_string(why));
    callbacks_.emit(events::daemon_event(ev::listen_failed, Level::error, message));
}

bool ProxyIo::reconcile_proxy(const std::vector<proxy::Service>& services) {
    const auto error = manager_.error();
    const bool has_other_listeners = manager_.configure(services);
    if (manager_.error() != error) callbacks_.on_change();
    return has_other_listeners;
}

void ProxyIo::carry_out(const KillOrphanedProxies&) {
    processes_.kill_former([this](std::uint32_t pid) { return !manager_.shares_memory_with(pid); });
}

void ProxyIo::detach_proxy() {
    is_stopped_ = true;
    manager_.detach();
}

void ProxyIo::stop_proxy() {
    is_stopped_ = true;
    manager_.stop();
}

void ProxyIo::kill_former_proxies() {
    processes_.kill_former([](std::uint32_t) { return true; });
}

void ProxyIo::poll() {
    manager_.reopen_logs();
    manager_.renew(processes_.former());
}

void ProxyIo::add_problems(status::Problems& out) const {
    if (const auto refusal = manager_.refusal()) out.push_back({status::Cause::listen, to_string(*refusal)});
    add_error(out, status::Cause::proxy_resource, manager_.resource_error());
    for (const auto& service : manager_.descriptor_holders())
        out.push_back({status::Cause::proxy_descriptors, "", service});
    for (const auto& service : manager_.overloaded_services())
        out.push_back({status::Cause::overloaded, "", service});
    for (const auto& service : manager_.stalled_services())
        out.push_back({status::Cause::max_connections, "", service});
}

}  // namespace lvs::director
