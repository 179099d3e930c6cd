// SPDX-License-Identifier: GPL-2.0-or-later
//
// A Proxy's commands from lvsd, bind requests from the kernel, reports to lvsd, and access logs.
#include <fmt/core.h>
#include <sys/random.h>

#include <algorithm>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/proxy/io/worker_sources.hpp"
#include "lvsd/proxy/service_updates.hpp"

namespace lvs::proxy {

void Proxy::Service::take(wire::Tls& tls) {
    certificates = tls.certificates.empty() ? nullptr
                                            : std::make_shared<const Certificates>(
                                                  tls.settings, std::move(tls.certificates), certificates.get());
    tls_policy = certificates ? certificates->policy() : 0;
}

// ---- commands -----------------------------------------------------------------------------------------------

void Proxy::on_link() {
    auto received = link_.receive();
    if (received) {
        sockets_ = std::move(received->fds);
        std::visit([this](auto& command) { handle(command); }, received->command);
        sockets_.clear();
    } else if (link_.is_closed()) {
        begin_drain();
    }
}

void Proxy::begin_drain() {
    is_draining_ = true;
    if (balancer_) balancer_->drain(now_ + kDrainTimeout);
    link_.close();
    close_bind_socket();
    for (auto& [id, service] : services_)
        stop_listening(*service);
}

void Proxy::stop_listening(Service& service) {
    for (auto* listener : std::exchange(service.listeners, {})) {
        std::erase(paused_, listener);
        std::erase(yielding_, listener);
        std::erase(limited_, listener);
        unwatch(*listener);  // other processes have the same socket, so close() alone would leave it in the epoll set
        release(*listener);
    }
}

void Proxy::handle(wire::Put& command) {
    auto& service = services_[command.service];
    if (!service) service = std::make_shared<Service>();
    balancer_->set_service_count(services_.size());
    if (command.tls) service->take(*command.tls);
    update_service(now_, *service, command);
    balancer_->publish_clients(*service);

    std::erase_if(late_, [&service](const auto& entry) { return entry.second == service.get(); });
    for (const auto& address : command.late)
        late_[address] = service.get();

    if (!sockets_.empty()) {
        stop_listening(*service);
        service->addresses.clear();
    }
    for (auto& socket : sockets_) {
        auto& listener = add_source(std::make_unique<Listener>(std::move(socket), service));
        service->listeners.push_back(&listener);
        service->addresses.push_back(listener.address);
        if (const auto watched = watch(listener, kAccept); !watched) error_ = watched.error();
    }
    std::ranges::sort(service->addresses);
}

void Proxy::handle(wire::Renew& command) {
    const auto found = services_.find(command.service);
    if (found != services_.end()) found->second->take(command.tls);
}

void Proxy::handle(wire::SetServers& command) {
    update_service(now_, *services_.at(command.service), command);
}

// report() removes the service after its last connection.
void Proxy::handle(wire::Drop& command) {
    const auto found = services_.find(command.service);
    if (found == services_.end()) return;
    auto& service = *found->second;
    service.addresses.clear();
    service.config->orphan_pools();
    stop_listening(service);
    std::erase_if(late_, [&service](const auto& entry) { return entry.second == &service; });
}

void Proxy::handle(wire::Share& command) {
    memory_ = map_memory(sockets_.at(0).get(), sockets_.at(1).get(), PROT_READ);
    LVS_ASSERT(memory_);
    row_ = command.row;
    share_ = ClientShare(*memory_, row_);
    std::uint64_t random = 0;
    static_cast<void>(!getrandom(&random, sizeof random, 0));
    balancer_.emplace(*memory_, row_, max_clients_, random);
}

void Proxy::handle(wire::Logs& command) {
    if (command.has_journal) log_.use_journal();
    if (sockets_.size() != command.paths.size()) return;  // this process had no descriptors left
    for (auto& [path, file] : std::exchange(logs_, {}))
        log_.close(std::move(file));
    for (std::size_t i = 0; i < sockets_.size(); ++i)
        logs_.emplace(command.paths[i], std::make_shared<const Fd>(std::move(sockets_[i])));
}

void Proxy::handle(wire::Sockets& command) {
    auto& pool = socket_pools_[command.is_v6 ? 1 : 0];
    pool.is_requested = sockets_.empty();
    std::ranges::move(sockets_, std::back_inserter(pool.sockets));
}

void Proxy::handle(wire::Files& command) {
    balancer_->on_files({command.texts.begin(), command.texts.end()});
}

// ---- late binding -------------------------------------------------------------------------------------------

void Proxy::handle(wire::BindSocket& /*order*/) {
    close_bind_socket();
    if (sockets_.empty()) return;  // this process had no descriptors left
    bind_socket_ = &add_source(std::make_unique<Source>(Source::Kind::bind_socket, std::move(sockets_.front())));
    if (!watch(*bind_socket_, EPOLLIN)) close_bind_socket();
}

void Proxy::close_bind_socket() {
    if (bind_socket_ == nullptr) return;
    release(*bind_socket_);
    bind_socket_ = nullptr;
}

// The kernel asks again if a bind request or a verdict is lost.
void Proxy::handle_bind_requests() {
    constexpr int kBindRequestsPerTurn = 64;
    for (int i = 0; i < kBindRequestsPerTurn; ++i) {
        const auto size = ::recv(bind_socket_->fd.get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT);
        if (size <= 0) return;
        const auto bind_request = read_bind_request({buffer_.data(), static_cast<std::size_t>(size)});
        if (!bind_request) continue;

        const auto found = late_.find(bind_request->service);
        auto verdict = found == late_.end() ? LateBinder::Verdict{}
                                            : binder_.decide(*memory_, now_, *found->second->config, *bind_request);
        if (!verdict) continue;
        const auto message = verdict_message(*bind_request, verdict->server);
        static_cast<void>(::send(bind_socket_->fd.get(), message.data(), message.size(), MSG_DONTWAIT));

        if (!verdict->server || verdict->is_repeated) continue;
        auto& service = *found->second;
        if (bind_request->failed.empty()) ++service.counts[verdict->access.route].responses[0];
        if (service.config->settings.access_log == AccessLog::off) continue;
        verdict->access.server = verdict->server;
        log(service, *service.config, to_string(bind_request->client.address), verdict->access);
    }
}

// ---- reports ------------------------------------------------------------------------------------------------

// If the link is full, the remaining counts wait for the next report and are sent before newer counts.
void Proxy::report() {
    if (unreported_.empty())
        for (const auto& [id, service] : services_)
            for (const auto& [part, counts] : std::exchange(service->counts, {}))
                unreported_.push_back({id, part, counts});

    std::erase_if(services_, [](const auto& entry) {
        return entry.second->addresses.empty() && entry.second.use_count() == 1 && entry.second->counts.empty();
    });
    balancer_->set_service_count(services_.size());

    do {
        const auto some = std::span(unreported_).last(std::min(unreported_.size(), wire::kMaxCounted));
        const auto drops = log_.dropped() - reported_drops_;
        if (!link_.send(wire::Alive{{some.begin(), some.end()}, drops})) return;
        reported_drops_ += drops;
        unreported_.resize(unreported_.size() - some.size());
    } while (!unreported_.empty());
}

void Proxy::report_shortage() {
    constexpr std::size_t kMaxHolders = 4;
    const auto is_recent = [this](std::optional<Time> time) { return time && now_ - *time < std::chrono::seconds(2); };

    wire::Shortage shortage;
    bool is_full = false;
    for (const auto& [id, service] : services_) {
        is_full |= is_recent(service->full);
        if (!is_recent(service->overloaded) || shortage.overloaded.size() == wire::kMaxCounted) continue;
        shortage.overloaded.push_back(id);
        if (is_recent(service->stalled)) shortage.stalled.push_back(id);
    }

    if (is_full) {
        std::vector<std::pair<std::size_t, std::uint32_t>> held;
        for (const auto& [id, service] : services_)
            held.emplace_back(service->clients + service->servers, id);
        std::sort(held.rbegin(), held.rend());
        for (const auto& [count, id] : held)
            if (shortage.holders.size() < kMaxHolders && 4 * count >= held.front().first)
                shortage.holders.push_back(id);
    }

    if (shortage != wire::Shortage{}) static_cast<void>(link_.send(shortage));
}

// ---- the log ------------------------------------------------------------------------------------------------

// Without an access log, the errors of the proxy still get a line, but clients cannot flood the journal with them.
void Proxy::log_records() {
    constexpr std::size_t kErrorsPerSecond = 100;
    for (const auto& [service, config, client, access] : balancer_->take_records()) {
        if (config->settings.access_log != AccessLog::off) {
            log(*service, *config, client, access);
            continue;
        }
        ++errors_;
        if (errors_ <= kErrorsPerSecond)
            log_.add(nullptr, access_line(AccessLog::text, service->name, client, access, now_));
    }

    if (now_ < next_second_) return;
    if (errors_ > kErrorsPerSecond)
        log_.add(nullptr, fmt::format("{} more requests failed in this second; `access_log` lists all\n",
                                      errors_ - kErrorsPerSecond));
    errors_ = 0;
}

void Proxy::log(const ServiceState& service, const ServiceConfig& config, std::string_view client,
                const Access& access) {
    const auto file = logs_.find(config.settings.access_log_file);
    auto line = access_line(config.settings.access_log, service.name, client, access, now_);
    if (file == logs_.end()) {
        log_.add(nullptr, line);
        return;
    }

    timestamps_.add_to(line, config.settings.access_log, Duration(read_clock_ns(CLOCK_REALTIME)));
    log_.add(file->second, line);
}

}  // namespace lvs::proxy
