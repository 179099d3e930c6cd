// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/manager.hpp"

#include <fcntl.h>
#include <netinet/in.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <set>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/processors.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::proxy {
namespace {

constexpr int kBacklog = 4096;
constexpr unsigned kMaxDefaultWorkers = 16;
constexpr Duration kDropAlert = std::chrono::minutes(10);     // how long the alert for dropped log lines lasts
constexpr Duration kShortageAlert = std::chrono::minutes(1);  // how long the alert for a wire::Shortage lasts

Supervisor::Program program_of(const ProxyManager::Options& options) {
    return {.path = options.program,
            .arguments = {"--user", options.user},
            .name = "proxy",
            .silence = std::chrono::seconds(5)};
}

Result<Fd> bind_to(const Endpoint& endpoint, bool shares_port = false) {
    const bool is_v4 = endpoint.address.is_v4();
    Fd fd(::socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const auto set = [&fd](int level, int name) { return set_option(fd.get(), level, name, 1); };
    const auto address = socket_address(endpoint);
    const bool is_bound = fd && set(SOL_SOCKET, SO_REUSEADDR) && set(IPPROTO_IP, IP_FREEBIND) &&
                          (is_v4 || set(IPPROTO_IPV6, IPV6_V6ONLY)) &&
                          (!shares_port || set(SOL_SOCKET, SO_REUSEPORT)) &&
                          ::bind(fd.get(), address.get(), address.size) == 0;
    if (!is_bound) return fail_errno(errno, "listen on " + to_string(endpoint));
    return fd;
}

Result<Fd> listen_on(const Endpoint& endpoint, bool shares_port = false) {
    auto fd = bind_to(endpoint, shares_port);
    if (fd && ::listen(fd->get(), kBacklog) != 0) return fail_errno(errno, "listen on " + to_string(endpoint));
    return fd;
}

void use_log_dir(model::ProxySettings& settings, const std::string& folder) {
    if (folder.empty() || settings.access_log == AccessLog::off || !settings.access_log_file.empty()) return;
    settings.access_log_file = folder + (settings.access_log == AccessLog::json ? "/access-json.log" : "/access.log");
}

}  // namespace

Result<void> try_bind(const Endpoint& endpoint) {
    const auto fd = bind_to(endpoint);
    if (!fd) return std::unexpected(fd.error());
    return {};
}

ProxyManager::ProxyManager(asio::io_context& io, Options options, Callbacks callbacks)
    : io_(io), options_(std::move(options)), callbacks_(std::move(callbacks)) {}
ProxyManager::~ProxyManager() = default;

void ProxyManager::set_workers(unsigned count) {
    worker_count_ = count != 0 ? count : std::min(usable_processors(), kMaxDefaultWorkers);
}

void ProxyManager::use_memory(MemoryFiles files) {
    memory_files_ = std::move(files);
    memory_ = &memory_files_->memory();
    slots_.emplace(*memory_, monotonic_now());
}

void ProxyManager::open_memory() {
    auto files = MemoryFiles::create();
    if (!files) {
        callbacks_.on_worker(false, to_string(files.error()));
        return;
    }

    use_memory(*std::move(files));
    memory_->blocks.write(blocked_);
}

std::vector<Fd> ProxyManager::memory_for_handoff() const {
    if (listeners_.empty() || !memory_files_) return {};
    return memory_files_->for_handoff();
}

void ProxyManager::start() {
    if (!memory_) open_memory();
    if (!memory_) return;

    const auto program = program_of(options_);
    for (unsigned i = 0; i < worker_count_; ++i) {
        ProxyWorker::Callbacks callbacks{
            .on_ready =
                [this, i] {
                    callbacks_.on_worker(true, "");
                    send_all(i);
                },
            .on_report = [this, i](const wire::Report& report) { return on_report(i, report); },
            .on_lost =
                [this, i](const std::string& reason) {
                    on_lost(i);
                    callbacks_.on_worker(false, reason);
                }};
        workers_.push_back(std::make_unique<ProxyWorker>(io_, program, std::move(callbacks)));
        workers_.back()->start();
    }
}

void ProxyManager::adopt(std::vector<Fd> descriptors) {
    std::vector<Fd> files;
    for (auto& descriptor : descriptors) {
        sockaddr_storage address{};
        socklen_t size = sizeof address;
        if (::getsockname(descriptor.get(), reinterpret_cast<sockaddr*>(&address), &size) == 0)
            listeners_.emplace(endpoint_of(address), std::move(descriptor));
        else
            files.push_back(std::move(descriptor));
    }

    auto adopted = MemoryFiles::adopt(std::move(files));
    if (!adopted) return;  // start() makes new memory
    use_memory(*std::move(adopted));
    write_moves(*memory_, {});  // the former lvsd may have died during a move
}

void ProxyManager::detach() {
    set_moves({});
    for (auto& worker : workers_)
        worker->detach();
    stop();
}

void ProxyManager::stop() {
    for (auto& worker : workers_)
        worker->stop();
    workers_.clear();
    sent_ = {};
    counter_.set_moves({});
    listeners_.clear();
}

// "*:443" and "192.0.2.10:443" can both listen only with SO_REUSEPORT. The option is set just for this moment, because
// it would let another program take a share of the clients.
Result<Fd> ProxyManager::listen_beside_own(const Endpoint& address) const {
    auto listener = listen_on(address);
    if (listener || listener.error().code != std::errc::address_in_use) return listener;

    std::vector<int> sockets;
    for (const auto& [other, socket] : listeners_)
        if (model::overlap(address, other)) sockets.push_back(socket.get());
    if (sockets.empty()) return listener;

    for (const int socket : sockets)
        set_option(socket, SOL_SOCKET, SO_REUSEPORT, 1);
    listener = listen_on(address, true);
    if (listener) sockets.push_back(listener->get());
    for (const int socket : sockets)
        set_option(socket, SOL_SOCKET, SO_REUSEPORT, 0);
    return listener;
}

// Opens the missing listening sockets, and adds each address that has one to `out`.
void ProxyManager::listen(const Service& service, std::set<Endpoint>& out) {
    bool has_listener = false;
    for (const auto& address : service.addresses) {
        if (!listeners_.contains(address)) {
            auto listener = listen_beside_own(address);
            if (!listener) {
                const bool lacks_family = listener.error().code == std::errc::address_family_not_supported;
                if (lacks_family && address.address.is_unspecified() && has_listener) continue;  // "*" without IPv6

                const bool is_new = refused_[address].code != listener.error().code;
                refused_[address] = listener.error();
                if (is_new) callbacks_.on_refused(service.name, listener.error());
                continue;
            }
            refused_.erase(address);
            listeners_.emplace(address, *std::move(listener));
        }
        has_listener = true;
        out.insert(address);
    }
}

std::vector<pid_t> ProxyManager::pids() const {
    std::vector<pid_t> out;
    for (const auto& worker : workers_)
        if (const auto pid = worker->pid()) out.push_back(*pid);
    return out;
}

void ProxyManager::configure(std::vector<Service> services) {
    const auto before = listeners_.size();
    if (workers_.empty() && !services.empty()) start();
    lacks_slots_ = slots_ && !slots_->update(monotonic_now(), services);

    std::erase_if(services, [](const Service& service) { return service.is_leaving; });
    for (auto& service : services)
        use_log_dir(service.settings, options_.log_dir);
    note_needs(services);

    std::set<Endpoint> in_use, wanted;
    std::map<std::string, std::set<std::uint64_t>> parts;
    for (auto& service : services) {
        if (!needs_listeners(service)) continue;
        wanted.insert(service.addresses.begin(), service.addresses.end());
        listen(service, in_use);
        parts[service.name] = std::move(service.parts);
    }
    set_listener_options();
    send(sent_.configure(std::move(services), in_use), workers_);

    auto removed = std::exchange(stats_, {});
    for (const auto& [name, known] : sent_.by_name()) {
        stats_.insert(removed.extract(known.id));
        stats_[known.id].retain(monotonic_now(), parts.at(name));
    }
    for (const auto& [id, stats] : removed)
        dropped_.add_active(stats);
    dropped_.retain(monotonic_now(), {});

    std::erase_if(refused_, [&](const auto& entry) { return !wanted.contains(entry.first); });
    const auto closed = std::erase_if(listeners_, [&](const auto& entry) { return !in_use.contains(entry.first); });
    if (closed != 0 || listeners_.size() != before) ++listener_generation_;
}

void ProxyManager::update_pools(const std::vector<Service>& services, const PoolChanges& changes) {
    if (!slots_) return;
    for (const auto& [position, pools] : changes) {
        const auto& service = services.at(position);
        lacks_slots_ |= !slots_->update_deadlines(monotonic_now(), service);
        send(sent_.update_pools(service, pools, *slots_), workers_);
    }
}

void ProxyManager::replace_servers(Service service) {
    if (!slots_) return;
    lacks_slots_ |= !slots_->replace_servers(monotonic_now(), service);

    const auto known = sent_.by_name().find(service.name);
    if (known == sent_.by_name().end()) return;

    stats_[known->second.id].retain(monotonic_now(), service.parts);
    use_log_dir(service.settings, options_.log_dir);
    send(sent_.replace_servers(std::move(service)), workers_);
}

void ProxyManager::set_ticket_secrets(std::vector<std::string> secrets) {
    tickets_.secrets = std::move(secrets);
    for (const auto& worker : workers_)
        worker->send(tickets_);
}

void ProxyManager::set_moves(Moves moves) {
    moves_ = std::move(moves);
    if (memory_) write_moves(*memory_, moves_);
    set_listener_options();
    counter_.set_moves(moves_);
}

void ProxyManager::set_blocked(std::vector<Prefix> networks) {
    blocked_ = std::move(networks);
    if (memory_) memory_->blocks.write(blocked_);
}

std::vector<ClientCount> ProxyManager::read_clients() const {
    std::vector<ClientCount> out;
    for (std::size_t row = 0; memory_ && row < SharedMemory::kRows; ++row)
        memory_->heaviest[row].read(monotonic_now(), memory_->pids[row] != 0, out);
    return out;
}

void ProxyManager::set_listener_options() const {
    const Moves none;
    for (const auto& [at, socket] : listeners_) {
        // With late binding the SYN comes from our module, which has answered the client already.
        ignore_syns(socket.get(), at, late_.contains(at) ? none : moves_);
        // IPv4 needs this option to send a reset from an address that the host has lost. But a firewall that diverts
        // packets to transparent sockets would give a listener on all addresses the forwarded connections, too.
        const bool may_divert = is_transparent_ && at.address.is_unspecified();
        if (at.address.is_v4()) set_option(socket.get(), IPPROTO_IP, IP_TRANSPARENT, may_divert ? 0 : 1);
    }
}

std::optional<Error> ProxyManager::refusal() const {
    if (refused_.empty()) return std::nullopt;
    return refused_.begin()->second;
}

std::string ProxyManager::error() const {
    for (const auto& [address, error] : refused_)
        if (!optional_.contains(address)) return "lvsd-proxy cannot " + to_string(error);
    const bool is_failing = !sent_.by_name().empty() && std::ranges::all_of(workers_, &ProxyWorker::is_failing);
    return is_failing ? "lvsd-proxy cannot start, or ends again and again" : "";
}

void ProxyManager::send(const SentServices::Messages& messages,
                        std::span<const std::unique_ptr<ProxyWorker>> workers) const {
    for (const auto& [command, sockets] : messages) {
        const auto bytes = wire::Protocol::encode(command);
        for (const auto& worker : workers) {
            if (!worker->is_ready()) continue;  // send_all() runs when it becomes ready
            std::vector<Fd> copies;
            for (const auto& address : sockets)
                copies.push_back(copy_of(listeners_.at(address)));
            worker->send_encoded(bytes, std::move(copies));
        }
    }
}

void ProxyManager::send_all(unsigned number) {
    auto& worker = *workers_[number];
    const auto row = slots_->take_row(static_cast<std::uint32_t>(worker.pid().value_or(0)));
    worker.send(wire::Share{row}, memory_files_->for_worker());
    send_logs(worker);
    if (!tickets_.secrets.empty()) worker.send(tickets_);
    send(sent_.for_new_worker(), std::span(workers_).subspan(number, 1));
    send_bind_socket(worker);
}

// Only the worker keeps the socket, so the kernel stops asking when the worker ends.
void ProxyManager::send_bind_socket(ProxyWorker& worker) const {
    if (!worker.is_ready() || !callbacks_.join_late_binding) return;
    std::vector<Fd> socket;
    socket.push_back(callbacks_.join_late_binding());
    if (socket.front()) worker.send(wire::BindSocket{}, std::move(socket));
}

void ProxyManager::join_late_binding() const {
    for (const auto& worker : workers_)
        send_bind_socket(*worker);
}

// ---- reports of the workers ---------------------------------------------------------------------------------

Result<void> ProxyManager::on_report(unsigned worker, const wire::Report& report) {
    if (const auto* alive = std::get_if<wire::Alive>(&report)) {
        dropped_lines_ += alive->dropped_lines;
        if (alive->dropped_lines != 0) last_drop_ = monotonic_now();
        for (const auto& [service, part, counts] : alive->counted) {
            const auto found = stats_.find(service);
            (found == stats_.end() ? dropped_ : found->second).add(monotonic_now(), worker, part, counts);
        }
    }

    if (const auto* shortage = std::get_if<wire::Shortage>(&report)) {
        note(shortage->holders, holders_);
        note(shortage->overloaded, overloaded_);
        note(shortage->stalled, stalled_);
    }

    if (const auto* wish = std::get_if<wire::WantSockets>(&report)) give_sockets(*workers_[worker], wish->is_v6);
    if (std::holds_alternative<wire::WantFiles>(report)) give_files(worker);
    return {};
}

void ProxyManager::note(const std::vector<std::uint32_t>& services, Reported& out) const {
    for (const auto id : services)
        out[id] = monotonic_now();
    std::erase_if(out, [this](const auto& entry) { return !stats_.contains(entry.first); });
}

std::vector<std::string> ProxyManager::recent(const Reported& reported) const {
    std::vector<std::string> out;
    for (const auto& [name, known] : sent_.by_name()) {
        const auto found = reported.find(known.id);
        if (found != reported.end() && monotonic_now() - found->second < kShortageAlert) out.push_back(name);
    }
    return out;
}

void ProxyManager::retain_rows() {
    auto running = former_;
    for (const auto pid : pids())
        running.push_back(static_cast<std::uint32_t>(pid));
    slots_->retain_rows(running);
}

void ProxyManager::renew(std::vector<std::uint32_t> former) {
    former_ = std::move(former);
    if (!memory_) return;
    memory_->renewed = monotonic_now();
    slots_->count_sessions(monotonic_now());
    retain_rows();
}

bool ProxyManager::counts_all_of(const std::vector<std::uint32_t>& former) const {
    return std::ranges::all_of(former, [this](std::uint32_t pid) { return slots_ && slots_->counts_all_of(pid); });
}

bool ProxyManager::shares_memory_with(std::uint32_t pid) const {
    return memory_ && std::ranges::any_of(memory_->pids, [pid](const auto& each) { return each == pid; });
}

void ProxyManager::on_lost(unsigned worker) {
    retain_rows();
    for (auto& [id, stats] : stats_)
        stats.on_lost(worker);
    dropped_.on_lost(worker);
}

StatsTable::Total ProxyManager::total(const std::string& service, std::uint64_t part) const {
    const auto now = monotonic_now();
    StatsTable::Total out{};
    if (const auto found = sent_.by_name().find(service); found != sent_.by_name().end()) {
        out = stats_.at(found->second.id).total(now, part);
        if (slots_) out.sessions = slots_->sessions(service, part);
        if (part != kWholeService) out.active += dropped_.total(now, part).active;
        if (found->second.mode != Mode::tcp || part == pool_key("")) return out;
    }
    if (slots_ && part != kWholeService) out.active = slots_->count(service, part).value_or(0);
    return out;
}

// ---- files and sockets for the workers ----------------------------------------------------------------------

void ProxyManager::note_needs(const std::vector<Service>& services) {
    const auto logs = std::exchange(log_paths_, {}), folders = std::exchange(folders_, {});
    is_transparent_ = false;
    optional_.clear();
    late_.clear();

    for (const auto& service : services) {
        if (service.is_optional) optional_.insert(service.addresses.begin(), service.addresses.end());
        if (service.binds_late) late_.insert(service.addresses.begin(), service.addresses.end());
        is_transparent_ |= service.settings.transparent;
        if (!service.settings.access_log_file.empty()) log_paths_.insert(service.settings.access_log_file);
        for (const auto& route : service.routes)
            if (const auto* webroot = std::get_if<model::Webroot>(&route.action))
                folders_.insert(webroot->directory + route.match.paths.at(0));
    }

    if (folders != folders_) folder_error_.clear();
    if (!is_transparent_) socket_error_.clear();
    if (logs != log_paths_) reopen_logs();
}

std::string ProxyManager::resource_error() const {
    for (const auto* error : {&socket_error_, &folder_error_, &log_error_})
        if (!error->empty()) return "cannot " + *error;
    if (dropped_lines_ != 0 && monotonic_now() - last_drop_ < kDropAlert)
        return "cannot write the access log, because the disk is slow or full; " + std::to_string(dropped_lines_) +
               " lines were dropped since lvsd started";
    return lacks_slots_ ? "cannot count or end the connections of more than 65535 servers" : "";
}

void ProxyManager::give_sockets(ProxyWorker& worker, bool is_v6) {
    constexpr std::size_t kAtOnce = 64;
    if (!is_transparent_ || worker.unsent() != 0) return;  // the worker will ask again

    std::vector<Fd> sockets;
    socket_error_.clear();
    while (sockets.size() < kAtOnce && socket_error_.empty()) {
        Fd fd(::socket(is_v6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
        const auto set = [&fd](int name) { return set_option(fd.get(), IPPROTO_IP, name, 1); };
        if (fd && set(IP_TRANSPARENT) && set(IP_BIND_ADDRESS_NO_PORT))
            sockets.push_back(std::move(fd));
        else
            socket_error_ = to_string(fail_errno(errno, "make a socket for `transparent`").error());
    }
    worker.send(wire::Sockets{is_v6}, std::move(sockets));
}

void ProxyManager::give_files(unsigned worker) {
    if (!reading_.insert(worker).second) return;

    const auto read = [folders = folders_] {
        std::pair<wire::Files, std::string> files_and_error;
        for (const auto& folder : folders)
            if (const auto done = read_folder(folder, files_and_error.first); !done)
                files_and_error.second = to_string(done.error());
        return files_and_error;
    };

    blocking_worker_.run(read, [this, worker](auto result) {
        reading_.erase(worker);
        folder_error_ = result.second;
        if (worker < workers_.size()) workers_[worker]->send(std::move(result.first));
    });
}

void ProxyManager::reopen_logs() {
    if (opens_logs_ || (log_paths_.empty() && logs_.empty() && log_error_.empty())) return;
    opens_logs_ = true;

    const auto open_all = [paths = log_paths_] {
        std::pair<std::map<std::string, LogFile>, std::string> logs_and_error;
        for (const auto& path : paths)
            if (auto file = open_log(path))
                logs_and_error.first.emplace(path, *std::move(file));
            else
                logs_and_error.second = to_string(file.error());
        return logs_and_error;
    };

    blocking_worker_.run(open_all, [this](auto result) {
        opens_logs_ = false;
        log_error_ = result.second;
        if (result.first == logs_) return;
        logs_ = std::move(result.first);
        for (const auto& worker : workers_)
            send_logs(*worker);
    });
}

void ProxyManager::send_logs(ProxyWorker& worker) const {
    wire::Logs command;
    command.has_journal = options_.has_journal;
    std::vector<Fd> files;
    for (const auto& [path, file] : logs_) {
        command.paths.push_back(path);
        files.push_back(copy_of(file.fd));
    }
    worker.send(command, std::move(files));
}

}  // namespace lvs::proxy
