// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/io/proxy_driver.hpp"

#include <boost/json.hpp>

#include <fmt/core.h>
#include <utility>

#include "ipvs/io/direct.hpp"
#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/overloaded.hpp"
#include "lvsd/proxy/io/mapping.hpp"
#include "lvsd/proxy/trace.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

// The caller may apply a configuration, so its bytes may be parsed here.
dbus::Answer trace_request(const dbus::TraceRequest& asked, const Desired& desired) {
    const auto& services = desired.proxy.value;
    const auto service = std::ranges::find(services, asked.service, &proxy::Service::name);
    if (service == services.end() || service->mode == proxy::Mode::tcp)
        return refuse(ErrorName::invalid_argument, "no service with routes has the name " + asked.service);

    const auto memory = proxy::map_memory();
    if (!memory) return refuse(ErrorName::limits_exceeded, "lvsd has no memory for a trace");
    memory->used_rows = 1;
    memory->blocks.write(desired.blocked.value.networks.sorted);

    const auto trace =
        proxy::trace(*service, {asked.method, asked.authority, asked.target, asked.fields, asked.client}, *memory);
    const boost::json::object answer{
        {"steps", boost::json::value_from(trace.steps)}, {"route", trace.route}, {"asks_pool", trace.asks_pool}};
    return {boost::json::serialize(answer)};
}

}  // namespace

ProxyDriver::ProxyDriver(asio::io_context& loop, const Options& options, const LateBinding& late,
                         const LoopCallbacks& callbacks)
    : callbacks_(callbacks),
      manager_(loop, {.program = options.proxy_path, .log_dir = options.log_dir, .has_journal = journal_is_attached()},
               {.on_worker = [this](bool up, const std::string& reason) { on_worker(up, reason); },
                .on_refused = [this](const std::string& service, const Error& why) { on_refused(service, why); },
                .join_late_binding = [&late] { return late.is_known ? ipvs::join_late_binding(late.extension) : Fd(); },
                .on_counted = callbacks.wake}),
      totals_([this](const std::string& service, std::uint64_t part) { return manager_.total(service, part); }) {}

void ProxyDriver::adopt(std::vector<Fd> listeners, std::vector<Process> former) {
    manager_.adopt(std::move(listeners));
    processes_.restore(std::move(former));
    manager_.renew(processes_.former());
}

void ProxyDriver::on_worker(bool up, const std::string& reason) const {
    if (!is_stopped_) callbacks_.emit(proxy_event(up, reason));
}

void ProxyDriver::on_refused(const std::string& service, const Error& why) const {
    const auto message = fmt::format("virtual service {}: {}", service, to_string(why));
    callbacks_.emit(events::daemon_event(ev::listen_failed, Level::error, message));
}

void ProxyDriver::reconcile(const Desired& desired) {
    if (applied_.is_due(desired.ticket_secrets)) manager_.set_ticket_secrets(desired.ticket_secrets.value);
    if (applied_.is_due(desired.proxy)) configure(desired.proxy.value);
    if (applied_.is_due(desired.moves)) manager_.set_moves(desired.moves.value);
}

void ProxyDriver::configure(const std::vector<proxy::Service>& services) {
    const auto error = manager_.error();
    manager_.configure(services);
    if (manager_.error() != error) callbacks_.on_change();
}

void ProxyDriver::perform(ProxyEffect effect, const Desired& desired) {
    const auto is_orphan = [this](std::uint32_t pid) { return !manager_.shares_memory_with(pid); };

    std::visit(
        Overloaded{[&](const proxy::PoolChanges& changes) { manager_.update_pools(desired.proxy.value, changes); },
                   [&](ReplaceServers replace) { manager_.replace_servers(desired.proxy.value.at(replace.position)); },
                   [&](const TraceProxy& trace) {
                       callbacks_.handle(RequestTraced{trace.id, trace_request(trace.request, desired)});
                   },
                   [&](KillOrphanedProxies) { processes_.kill_former(is_orphan); }},
        effect);
}

void ProxyDriver::stop(const Desired& desired) {
    is_stopped_ = true;
    if (desired.ending.detaches) manager_.detach();  // the workers finish their connections
    manager_.stop();

    if (!desired.ending.is_restart) processes_.kill_former([](std::uint32_t) { return true; });
}

void ProxyDriver::poll(const Desired& desired) {
    if (manager_.refusal()) configure(desired.proxy.value);
    manager_.reopen_logs();
    manager_.renew(processes_.former());
}

void ProxyDriver::add_problems(status::Problems& out) const {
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
