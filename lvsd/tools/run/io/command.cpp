// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/run/io/command.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "lvsd/api/metrics/io/listen_socket.hpp"
#include "lvsd/base/io/init.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/user_folders.hpp"
#include "lvsd/base/io/warden_link.hpp"
#include "lvsd/director/handoff/io/state_file.hpp"
#include "lvsd/director/reload/io/address_probe.hpp"
#include "lvsd/director/reload/io/port_probe.hpp"
#include "lvsd/host/io/capabilities.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::run {
namespace {

constexpr int kFailed = 1;
constexpr int kWrongRequest = 2;

void complain(std::string_view sentence) {
    fmt::print(stderr, "lvsd: {}\n", sentence);
}

struct Generated {
    std::string text;
    config::Loaded loaded;  // it has a configuration
};

// Returns nothing if the request is wrong. The user has never seen the file, so the errors name no line of it.
std::optional<Generated> generate(const Request& request) {
    const auto text = config_text(request, preflight::read_addresses());
    if (!text) {
        complain(text.error().context);
        return std::nullopt;
    }

    constexpr const char* kName = "lvsd.toml";
    const config::Texts files{{kName, *text}};
    auto loaded = director::load(kName, {}, &files);
    for (const auto& error : loaded.diagnostics)
        complain(error.message);
    if (!loaded.config) return std::nullopt;

    return Generated{*text, std::move(loaded)};
}

// A mistyped VIP would cut its owner off.
bool check_vip(const model::Config& config) {
    const auto probe = director::probe_addresses(config.routers);
    const auto faults = director::foreign_addresses({}, config, {}, probe);
    for (const auto& sentence : faults)
        complain(sentence + "; take a free address, or add --force");
    return faults.empty();
}

// Two virtual routers with one VRID elect one master, and nobody has the addresses of the other.
bool check_vrid(const model::VirtualRouter& router) {
    const auto other = director::find_vrid_conflict(router);
    if (!other) return true;

    complain(fmt::format("{} uses VRID {} for another virtual router; choose a free number with --vrid",
                         to_string(*other), router.vrid.value()));
    return false;
}

// The daemon would wait for the address or the port with an alert, because it may have other services. A run has only
// this one.
bool check_service(const model::Config& config) {
    const auto vips = director::router_addresses(config.routers);
    for (const auto& [address, port] : addresses_of(config.services.front())) {
        if (address.is_unspecified() || vips.contains(address) || is_local_address(address)) continue;

        complain(
            fmt::format("{} is neither an address of this machine nor the VIP; write :{}", to_string(address), port));
        return false;
    }

    const auto here = director::choose_planes(config);
    const auto faults = director::unusable_ports(here, {}, director::probe_ports(here));
    if (faults.empty()) return true;

    complain(faults.front() + "; choose another port");
    return false;
}

// Otherwise the address that the run prints would show another program's page.
bool check_page(const model::Config& config) {
    const auto listener = metrics::listen_on(std::get<Endpoint>(config.metrics.listen));
    if (!listener) complain(to_string(listener.error()) + "; stop the program that has this port, or leave out --page");
    return listener.has_value();
}

// Returns false, after a message, if the run would serve nobody or harm another host.
bool check_host(const Request& request, const model::Config& config) {
    if (request.has_page && !check_page(config)) return false;
    if (!request.vip) return check_service(config);
    if (!director::check_capabilities(config)) return false;

    // If the warden was killed, too, the VIP is still on this machine.
    if (const auto cleared = vrrp::clear_leftovers(); !cleared) {
        complain(to_string(cleared.error()) + "; only one lvsd on a machine can have VIPs");
        return false;
    }

    if (!check_service(config)) return false;
    return request.force || (check_vrid(config.routers.front()) && check_vip(config));
}

// A run with the default socket has its files here, so that the next run finds them after a kill.
std::string fixed_folder() {
    return runtime_folder() + "/run";
}

// The warden that waits at the socket of a run. It holds the ports and the VIPs of an lvsd that has ended.
enum class WaitingWarden : std::uint8_t { none, of_same_run, of_other_lvsd };

WaitingWarden find_warden(const std::string& text, const director::Options& options) {
    if (!call_warden(options.socket_path, std::chrono::seconds(1))) return WaitingWarden::none;

    const bool is_same = options.socket_path == default_socket() && read_file(fixed_folder() + "/lvsd.toml") == text;
    return is_same ? WaitingWarden::of_same_run : WaitingWarden::of_other_lvsd;
}

// The folders of one run. Only the parent removes them, because a child that restarts needs its state.
class Workspace {
public:
    ~Workspace() {
        if (has_init()) return;

        std::error_code ignored;
        if (!folder_.empty()) std::filesystem::remove_all(folder_, ignored);
        if (has_made_runtime_folder_) std::filesystem::remove(runtime_folder(), ignored);
    }

    // Writes the configuration, and enters the paths into `options`.
    Result<void> create(const std::string& text, WaitingWarden warden, director::Options& options) {
        has_made_runtime_folder_ = ::access(runtime_folder().c_str(), F_OK) != 0;
        if (auto made = make_runtime_folder(); !made) return made;

        // Whoever starts with the socket of a warden takes its addresses over, and removes those that it does not need.
        const bool is_socket_awaited = warden == WaitingWarden::of_other_lvsd;
        const bool wants_default_socket = options.socket_path == default_socket();
        const bool is_first = wants_default_socket && !is_socket_awaited && reserve_default_socket();
        if (auto made = is_first ? make_fixed_folder() : make_unique_folder(); !made) return made;

        options.config_path = folder_ + "/lvsd.toml";
        options.state_dir = folder_ + "/state";
        if (is_socket_awaited || (wants_default_socket && !is_first)) options.socket_path = folder_ + "/lvsd.sock";

        // A run that was killed has left its state here. Its entries in IPVS are ours now, but its drains are not.
        if (warden != WaitingWarden::of_same_run) {
            if (auto cleared = director::forget_commands(options.state_dir); !cleared) return cleared;
        }
        return write_file_atomically(options.config_path, text);
    }

private:
    // Another lvsd of this user keeps its socket. The lock decides between two runs that start together.
    bool reserve_default_socket() {
        if (has_listener(default_socket())) return false;

        lock_ = open_without_waiting(runtime_folder());
        return ::flock(lock_.get(), LOCK_EX | LOCK_NB) == 0;
    }

    Result<void> make_fixed_folder() {
        folder_ = fixed_folder();
        if (::mkdir(folder_.c_str(), 0700) != 0 && errno != EEXIST) return fail_errno(errno, "create " + folder_);
        return {};
    }

    Result<void> make_unique_folder() {
        auto name = runtime_folder() + "-XXXXXX";
        if (::mkdtemp(name.data()) == nullptr) return fail_errno(errno, "create " + name);
        folder_ = name;
        return {};
    }

    std::string folder_;
    bool has_made_runtime_folder_ = false;
    Fd lock_;
};

void print_introduction(const Request& request, const model::Config& config, const director::Options& options) {
    fmt::print(stderr, "lvsd balances {} over {}.\n", request.address, fmt::join(request.servers, ", "));
    for (const auto& router : config.routers)
        fmt::print(stderr, "The master has {} on {}, with VRID {}. The same line on another machine makes a pair.\n",
                   *request.vip, router.interface, router.vrid.value());
    if (request.has_page) fmt::print(stderr, "The page is at http://{}/\n", kPageAddress);

    const auto socket = options.socket_path == default_socket() ? "" : " --socket " + options.socket_path;
    fmt::print(stderr, "`lvsctl{} status` shows more. Ctrl-C stops lvsd.\n\n", socket);
}

// A newcomer does not run `lvsd --check`, which would name a firewall that drops the adverts.
void print_warnings(const config::Loaded& loaded, const director::Options& options) {
    const auto report = director::run_preflight(loaded, options);
    for (const auto& list : {report.obstacles, report.warnings})
        for (const auto& warning : list)
            complain("warning: " + warning.message);
}

}  // namespace

int print_config(const Request& request) {
    const auto generated = generate(request);
    if (!generated) return kWrongRequest;

    fmt::print("{}", generated->text);
    return 0;
}

int serve(const Request& request, director::Options options, const Daemon& daemon) {
    const auto generated = generate(request);
    if (!generated) return kWrongRequest;

    const auto& config = *generated->loaded.config;
    const auto warden = find_warden(generated->text, options);
    if (warden != WaitingWarden::of_same_run && !check_host(request, config)) return kFailed;

    // Ctrl-C also ends the reader of a pipe, and lvsd must still remove its addresses.
    (void)std::signal(SIGPIPE, SIG_IGN);
    print_warnings(generated->loaded, options);

    Workspace workspace;
    if (const auto created = workspace.create(generated->text, warden, options); !created) {
        complain(to_string(created.error()));
        return kFailed;
    }

    print_introduction(request, config, options);
    return director::supervise(options, [&] { return daemon(options); });
}

}  // namespace lvs::run
