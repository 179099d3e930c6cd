// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/run.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <unordered_map>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/init.hpp"
#include "lvsd/base/io/program.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/warden_link.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/certificates/io/certificate_reader.hpp"
#include "lvsd/cluster/replication/io/bundle_files.hpp"
#include "lvsd/director/io/main_loop.hpp"
#include "lvsd/director/reload/io/cluster_files.hpp"
#include "lvsd/director/reload/io/path_faults.hpp"
#include "lvsd/failover/trackers/tracker_checks.hpp"
#include "lvsd/failover/warden/io/process.hpp"
#include "lvsd/failover/witness/io/client.hpp"
#include "lvsd/host/io/capabilities.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "lvsd/host/preflight/io/ipsec.hpp"
#include "lvsd/host/preflight/io/network.hpp"
#include "lvsd/host/preflight/io/ports.hpp"
#include "lvsd/host/preflight/io/programs.hpp"
#include "lvsd/host/preflight/preflight.hpp"
#include "lvsd/net/tls/io/connector.hpp"
#include "lvsd/proxy/io/certificate.hpp"

namespace lvs::director {
namespace {

// Validates each check together with its target. The parser has already validated the keys alone.
void validate_checks(const model::Config& config, const std::string& path, std::vector<config::Diagnostic>& out) {
    const auto validate = [&](const model::Check& check, const Endpoint& target, const std::string& host) {
        const auto valid = checkers::validate_settings({check, {}, target});
        if (valid) return;

        const auto name = host.empty() ? to_string(target) : host;
        out.push_back({path, 0, 0, fmt::format("check of {}: {}", name, to_string(valid.error()))});
    };

    const auto validate_server = [&](const model::VirtualService& service, const model::RealServer& server) {
        const auto* vip = service.first_address();
        for (const auto& check : server.checks) {
            const bool goes_to_vip = check.via == model::Via::service && vip != nullptr;
            validate(check, goes_to_vip ? *vip : target_of(check, server.address), server.host);
        }
    };

    for (const auto& service : config.services) {
        for (const auto& server : service.servers)
            validate_server(service, server);
        if (service.sorry_server) validate_server(service, *service.sorry_server);
    }

    std::vector<engine::CheckWanted> of_trackers;
    TrackerChecks().configure(config, of_trackers);
    for (const auto& wanted : of_trackers)
        validate(*wanted.check, wanted.target, "");
}

std::vector<Prefix> own_networks() {
    std::vector<Prefix> networks;
    for (const auto& [address, interface] : preflight::read_addresses())
        networks.push_back(address);
    return networks;
}

// "[virtual_service.web]" if the text begins with that; otherwise empty.
std::string_view header_of(std::string_view text) {
    return text.starts_with('[') ? text.substr(0, text.find(']') + 1) : std::string_view();
}

// A warning can begin with a TOML table header. This function gives it the file and the line of that header. It scans
// each file only once, because there can be a warning for every service.
void locate(std::vector<config::Diagnostic>& warnings, const config::Sources& sources) {
    std::unordered_multimap<std::string_view, config::Diagnostic*> open;
    for (auto& warning : warnings)
        if (const auto header = header_of(warning.message); warning.line == 0 && !header.empty())
            open.emplace(header, &warning);

    for (const auto& file : sources.files) {
        std::string_view rest = file.text;
        for (std::uint32_t number = 1; !rest.empty() && !open.empty(); ++number) {
            const auto line = rest.substr(0, rest.find('\n'));
            rest.remove_prefix(std::min(line.size() + 1, rest.size()));

            const auto [first, last] = open.equal_range(header_of(line));
            for (auto each = first; each != last; ++each) {
                each->second->file = file.path;
                each->second->line = number;
                each->second->column = 1;
            }
            open.erase(first, last);
        }
    }
}

// Only OpenSSL knows the names of ciphers, and can read certificates. Without nft, IPVS would serve every client.
void validate_needs(config::Loaded& loaded, const std::string& path) {
    std::vector<config::Diagnostic> errors;
    std::set<std::array<std::string, 3>> seen;  // the files of TLS to servers
    for (const auto& service : loaded.config->services) {
        const auto refuse = [&](const std::string& fault) {
            if (!fault.empty())
                errors.push_back(
                    config::public_error(path, fmt::format("[virtual_service.{}] {}", service.name, fault)));
        };
        const auto check = [&](const model::ServerTls& tls) {
            if (!tls.is_on || !seen.insert({tls.ca.path, tls.certificate.path, tls.key.path}).second) return;
            if (const auto valid = tls::validate(tls); !valid) refuse("has a wrong file: " + valid.error().context);
        };

        if (service.tls.ciphers != model::TlsSettings{}.ciphers)
            if (const auto fault = proxy::cipher_fault(service.tls.ciphers); !fault.empty())
                refuse(fmt::format("has a wrong value of `ciphers`: {}; `openssl ciphers -s -tls1_2` lists the names",
                                   fault));
        if (const auto& [file, text] = service.tls.client_ca; text)
            if (const auto read = tls::validate_authorities(*text); !read)
                refuse(fmt::format("has a wrong file: `client_ca` is \"{}\", but {}", file, read.error().context));

        const bool needs_nft = service.runs_on(model::Planes::ipvs) && !is_ipvs_optional(service.plane) &&
                               service.proxy.rules.filters_clients();
        if (needs_nft && ::access("/usr/sbin/nft", X_OK) != 0)
            refuse("has `allow` or `deny`, which need nft(8) with IPVS; install the package nftables");

        check(service.route_settings.tls);
        for (const auto& route : service.routes)
            check(route.settings.tls);
    }

    if (const auto& settings = loaded.config->cluster.witness)
        if (const auto valid = tls::client_context({settings->ca, settings->certificate, settings->key}); !valid)
            errors.push_back(
                config::public_error(path, "[cluster.witness] has a wrong file: " + valid.error().context));

    locate(errors, loaded.sources);
    loaded.diagnostics.insert(loaded.diagnostics.end(), errors.begin(), errors.end());
}

// Gives each service without `forward` the data plane that it would get if lvsd started now.
model::Config with_planes_of_host(model::Config config, model::IpvsModule module) {
    const auto abilities = preflight::read_host_abilities();
    for (auto& service : config.services)
        if (is_ipvs_optional(service.plane)) service.plane = plane_on_host(service, module, abilities);
    return config;
}

// Warns of the keys that have no effect on this host. `here` is the result of with_planes_of_host() for `written`.
void warn_of_ignored_keys(const model::Config& written, const model::Config& here, const std::string& path,
                          std::vector<config::Diagnostic>& warnings) {
    for (std::size_t i = 0; i < here.services.size(); ++i) {
        const auto& service = here.services[i];
        if (service.plane == written.services[i].plane) continue;
        for (const auto key : ignored_ipvs_keys(service))
            warnings.push_back(
                {path, 0, 0,
                 fmt::format(
                     "[virtual_service.{}]: `{}` has no effect in lvsd-proxy, which serves this service because {}",
                     service.name, key, reason_of(fallback_of(service.plane)))});
    }
}

// A service without `forward` uses IPVS only if the module is loaded when the service starts. It may be missing, so a
// failure is no error.
void load_optional_ipvs(const model::Config& config) {
    const bool is_wanted = std::ranges::any_of(config.services, model::is_ipvs_optional, &model::VirtualService::plane);
    if (!is_wanted || ::access("/proc/net/ip_vs", F_OK) == 0 || !preflight::read_host_abilities().may_use_ipvs) return;
    (void)run_program({"/sbin/modprobe", "-q", "ip_vs"}, "", std::chrono::seconds(10));
}

}  // namespace

config::Loaded load(const std::string& path, std::string_view director, const config::Texts* instead) {
    auto loaded = config::load(path, checkers::kinds(), director, instead);
    if (!loaded.config) return loaded;
    validate_checks(*loaded.config, path, loaded.diagnostics);
    validate_needs(loaded, path);
    if (const auto key = read_key(loaded.config->cluster, ""); !key && (instead == nullptr || !is_missing(key)))
        loaded.diagnostics.push_back(config::public_error(path, to_string(key.error())));
    if (!loaded.diagnostics.empty()) loaded.config.reset();
    return loaded;
}

config::Loaded load_at_start(const Options& options) {
    const auto texts = cluster::unfinished_texts(options.config_path, options.state_dir);
    return load(options.config_path, options.name, texts ? &*texts : nullptr);
}

PreflightReport run_preflight(const config::Loaded& loaded, const Options& options) {
    const auto& path = options.config_path;
    const auto network = preflight::read_network();
    const auto here = with_planes_of_host(*loaded.config, network.module);
    const auto facts = preflight::read_host_facts(here);

    PreflightReport report{{}, preflight::program_warnings(*loaded.config, path), preflight::hints(here, facts)};
    warn_of_ignored_keys(*loaded.config, here, path, report.warnings);
    for (auto& warning : certificate_warnings(*loaded.config, path, options.state_dir))
        report.warnings.push_back(std::move(warning));
    if (const auto warning = preflight::ipsec_warning(here, facts)) report.warnings.push_back({path, 0, 0, *warning});
    for (auto& warning : preflight::host_warnings(here, facts, path))
        report.warnings.push_back(std::move(warning));
    for (auto& warning : preflight::neighbor_warnings(here, own_networks(), preflight::read_neighbor_tables(), path))
        report.warnings.push_back(std::move(warning));
    for (auto& warning : preflight::port_warnings(here, path))
        report.warnings.push_back(std::move(warning));
    for (auto& warning : preflight::account_warnings(*loaded.config, path))
        report.warnings.push_back(std::move(warning));
    for (const auto& sentence : refused_writes(loaded, options.log_dir))
        report.warnings.push_back({path, 0, 0, sentence});

    for (const auto& fault : refused_paths(loaded, path, options.state_dir))
        report.obstacles.push_back({path, 0, 0, fault.sentence});
    const auto ways = preflight::ways_of(here);
    for (const auto& [service, obstacle] : find_obstacles(ways, facts.ruleset, network)) {
        auto& list = obstacle.is_total ? report.obstacles : report.warnings;
        list.push_back({.file = path,
                        .message = fmt::format("[virtual_service.{}]: {}", service, obstacle.text),
                        .command = obstacle.command,
                        .blocked_service = service});
    }

    locate(report.obstacles, loaded.sources);
    locate(report.warnings, loaded.sources);
    return report;
}

model::Config choose_planes(const model::Config& config) {
    load_optional_ipvs(config);
    return with_planes_of_host(config, preflight::read_network().module);
}

int run(const Options& options, config::Loaded loaded) {
    if (!check_capabilities(*loaded.config)) return 1;
    load_optional_ipvs(*loaded.config);

    asio::io_context loop(1);
    MainLoop main_loop(loop, options);
    if (const auto started = main_loop.start(std::move(loaded)); !started) {
        log(Level::error, ev::start, to_string(started.error()));
        return 1;
    }
    loop.run();
    return 0;
}

void report_failed_start(const Options& options) {
    if (const auto call = call_warden(options.socket_path, std::chrono::seconds(1)))
        (void)send_message(call->link.get(), {&warden::kStartFailed, 1});
}

int clean_up(const Options& options) {
    // systemd sets this variable. With this value, `lvsd --check` or lvsd itself has refused to start.
    if (const char* result = std::getenv("SERVICE_RESULT");
        result != nullptr && std::string_view(result) == "exit-code")
        report_failed_start(options);

    // If a warden answers, it removes the leftovers itself.
    if (call_warden(options.socket_path, std::chrono::seconds(2))) return 0;

    const auto cleared = vrrp::clear_leftovers();
    if (!cleared) log(Level::error, ev::start, to_string(cleared.error()));

    const auto config = config::load(options.config_path, checkers::kinds(), options.name).config;
    if (!config)
        log(Level::warning, ev::start,
            options.config_path + " cannot be loaded, so routes in the table of [announce] are not removed");
    const bool is_withdrawn = !config || warden::clear_routes({.table = config->announcing.table.value_or(0)});
    return cleared && is_withdrawn ? 0 : 1;
}

int supervise(const Options& options, const std::function<int()>& daemon) {
    const auto call = [&options] { return call_warden(options.socket_path, std::chrono::seconds(5)); };
    const auto give_up = [&] {
        // The warden would die with the container. It closes the link when it has removed the addresses.
        if (const auto warden = call(); warden && send_message(warden->link.get(), {&warden::kEndLease, 1}) > 0) {
            char nothing = 0;
            (void)::recv(warden->link.get(), &nothing, 1, 0);
        }
        (void)clean_up(options);
    };
    return run_init({.run = daemon, .awaits_restart = [&call] { return call().has_value(); }, .clean_up = give_up});
}

}  // namespace lvs::director
