// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl trace: reads the kernel's tables for trace.hpp.
#include <fmt/core.h>
#include <strings.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>

#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/suggest.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/outcome.hpp"
#include "lvsd/tools/ctl/trace/packets.hpp"
#include "lvsd/tools/ctl/trace/trace.hpp"

namespace lvs::ctl {
namespace {

std::optional<std::string> read_network_file(const std::string& path) {
    const auto text = read_path(path);
    return text ? std::optional(*text) : std::nullopt;
}

class TraceCommand : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("CLIENT", client_,
                       "the client's address, with or without port; or a URL, for services with routes")
            ->required();
        app.add_option("SERVICE", service_,
                       "the name or the address of the virtual service; not needed if there is only one");
        auto* watch = app.add_flag("--watch", watch_, "follow the client's packets, and say where they end");
        app.add_option("--seconds", seconds_, "how long to follow them")
            ->check(CLI::Range(1U, 3600U))
            ->capture_default_str()
            ->needs(watch);
        app.add_option("--method", method_, "with a URL: the method of the request")->capture_default_str();
        app.add_option("--header", headers_, "with a URL: a header of the request, as \"Name: value\"; can be repeated")
            ->allow_extra_args(false);
        app.add_option("--from", from_, "with a URL: the address of the client")->check([](const std::string& text) {
            return IpAddress::parse(text) ? "" : "expected an address such as 203.0.113.7";
        });
        app.footer("Run this as root on the master, because only its kernel has the connections. It changes nothing.");
    }

    int run(const Context& context) override {
        if (const auto url = parse_url(client_); url && !watch_) return follow_url(context, *url);
        const auto client = parse_client(client_);
        if (!client)
            return report_failure(client_ +
                                      " is no client, expected an address such as 203.0.113.7 or "
                                      "203.0.113.7:40000, or without --watch a URL",
                                  kUsage);

        const auto snapshot = fetch_snapshot(context);
        if (!snapshot) return kFailed;
        const auto service = find_service(*snapshot);
        if (!service) return kFailed;

        warn_if_backup(*snapshot, *service);
        warn_if_blocked(context, client->address);
        if (watch_) return follow(context, *client, *service);

        std::ifstream table("/proc/net/ip_vs");
        if (!table && service->forward != "proxy")
            return report_failure(fmt::format(
                "cannot read /proc/net/ip_vs: {}; run this as root on a director with IPVS", std::strerror(errno)));
        const std::string text{std::istreambuf_iterator<char>(table), {}};
        const auto traced =
            trace(*client, *service, {parse_entry(text, *service), read_connections(*client), expires_quiescent()},
                  read_network_file);
        return context.json ? report_json(trace_json(traced)) : print(trace_text(*client, *service, traced));
    }

private:
    // Without the name of a service, it shows each one that has the URL's port: only DNS knows the address.
    int follow_url(const Context& context, const Url& url) const {
        const auto snapshot = fetch_snapshot(context);
        if (!snapshot) return kFailed;

        // As with curl, a header Host replaces the one of the URL.
        auto authority = url.authority;
        std::string fields;
        for (const auto& line : headers_) {
            if (::strncasecmp(line.c_str(), "Host:", 5) == 0)
                authority = trimmed(std::string_view(line).substr(5));
            else
                fields += line + "\r\n";
        }
        const CallOptions options{{"method", method_}, {"fields", fields}, {"client", from_}};

        std::string text;
        for (const auto& service : snapshot->services) {
            const bool has_port = std::ranges::count(service.addresses, url.port, &Endpoint::port) != 0;
            if (service.routes.empty() || (service_.empty() ? !has_port : service.name != service_)) continue;
            if (context.json && !text.empty())
                return report_failure(
                    fmt::format("several services have the port {}; with --json, name one", url.port));

            const auto answer = ask(context.source, {"TraceRequest", {service.name, authority, url.target, options}});
            if (!answer) return report_error(answer.error());

            const auto traced = trace_of_answer(*answer, service);
            text += context.json ? trace_json(traced) : trace_text(url, service, traced);
        }

        if (!text.empty()) return context.json ? report_json(text) : print(text);
        return report_failure(fmt::format("no service with routes has the {}; lvsctl status --all lists them",
                                          service_.empty() ? fmt::format("port {}", url.port) : "name " + service_));
    }

    int follow(const Context& context, const Client& client, const status::Service& service) const {
        PacketTrace packet_trace(client, service);
        fmt::print(stderr, "Watching the packets of {} for {} s. Let it try {} now.\n", client_, seconds_,
                   printable(service.name));
        const auto done = capture(client.address, std::chrono::seconds(seconds_),
                                  [&packet_trace](const CapturedPacket& each) { packet_trace.add(each); });
        if (!done) return report_failure(fmt::format("cannot {}; run this as root", to_string(done.error())));
        return context.json ? report_json(packet_trace.json()) : print(packet_trace.text(view_of_terminal()));
    }

    // A trace follows the first address of a service. So a service that is named by an address has only that one.
    std::optional<status::Service> find_service(const status::Snapshot& snapshot) const {
        if (service_.empty() && snapshot.services.size() == 1) return snapshot.services.front();

        const auto wanted = parse_endpoint(service_);
        std::optional<status::Service> found;
        for (const auto& each : snapshot.services) {
            if (each.name == service_) return each;
            for (const auto& address : each.addresses) {
                const bool is_wildcard = wanted && address.address.is_unspecified() && address.port == wanted->port;
                if (address != wanted && !is_wildcard) continue;
                found = each;
                found->addresses = {address};
                found->ports.clear();
                found->family = address.address.family();
                if (!is_wildcard) return found;
            }
        }
        if (found) return found;

        std::vector<std::string_view> names;
        for (const auto& each : snapshot.services)
            names.push_back(each.name);
        const auto problem = service_.empty() ? "name a virtual service"
                                              : "there is no virtual service " + service_ + suggest(service_, names);
        report_failure(problem + "\nlvsctl status --all lists them.");
        return std::nullopt;
    }

    static void warn_if_backup(const status::Snapshot& snapshot, const status::Service& service) {
        for (const auto& router : snapshot.routers)
            for (const auto& instance : router.instances)
                for (const auto& address : instance.addresses)
                    if (service.first_address() && address.address == service.first_address()->address &&
                        instance.state != status::RouterState::master)
                        fmt::print(stderr, "lvsctl: this director is not master of {}, so its clients are elsewhere\n",
                                   to_string(address.address));
    }

    static bool expires_quiescent() {
        int value = 0;
        std::ifstream("/proc/sys/net/ipv4/vs/expire_quiescent_template") >> value;
        return value != 0;
    }

    // The table can have millions of rows: only this client's rows and the persistence templates are kept.
    static std::vector<ConnectionRow> read_connections(const Client& client) {
        std::vector<ConnectionRow> out;
        std::ifstream rows("/proc/net/ip_vs_conn");
        for (std::string line; std::getline(rows, line);) {
            const auto row = parse_connection(line);
            if (row && (row->client.port == 0 || row->client.address == client.address)) out.push_back(*row);
        }
        return out;
    }

    std::string client_, service_;
    std::string method_ = "GET", from_;
    std::vector<std::string> headers_;
    bool watch_ = false;
    unsigned seconds_ = 10;
};

constexpr std::array kTrace{
    CommandRow{"trace", "show which server a client gets, and why", "lvsctl trace 203.0.113.7 web",
               make_command<TraceCommand>},
};

}  // namespace

std::span<const CommandRow> trace_commands() {
    return kTrace;
}

}  // namespace lvs::ctl
