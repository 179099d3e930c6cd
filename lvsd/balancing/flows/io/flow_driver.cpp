// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/io/flow_driver.hpp"

#include <algorithm>
#include <functional>
#include <ranges>
#include <set>
#include <utility>

#include "ipvs/proc.hpp"
#include "lvsd/balancing/flows/io/packet_socket.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/interface_counters.hpp"
#include "lvsd/base/io/lines.hpp"
#include "lvsd/base/io/route.hpp"

namespace lvs::director {
namespace {

// The kernel lists by hash, so the first rows of a large table are a fair sample.
constexpr Duration kLongestSearch = std::chrono::milliseconds(30);

// A starved worker gets that long from its Supervisor, too.
constexpr Duration kLongestSample = std::chrono::minutes(1);

void remove_foreign_targets(flows::Request& request) {
    LocalAddresses local;
    std::erase_if(request.targets,
                  [&local](const auto& entry) { return !local.contains(entry.target.address.address); });
}

std::uint64_t count_received_packets() {
    const auto counts = read_interface_counters(InterfaceCounter::received_packets);
    return std::ranges::fold_left(counts | std::views::values, std::uint64_t{0}, std::plus());
}

FlowServers find_servers(const FlowsSampled& sampled) {
    std::set<IpAddress> clients;
    std::set<FlowServers::key_type> wanted;
    for (const auto& flow : sampled.sample.flows) {
        clients.insert(flow.client.address);
        wanted.insert(key_of(sampled.request, flow));
    }

    FlowServers servers;
    each_line_until(monotonic_now() + kLongestSearch, "/proc/net/ip_vs_conn", [&](const std::string& line) {
        const auto brief = ipvs::proc::parse_client(line);
        const auto row = brief && clients.contains(brief->client) ? ipvs::proc::parse_connection(line) : std::nullopt;
        if (!row) return true;

        const FlowServers::key_type key{{row->service, row->protocol == "UDP"}, row->client};
        if (wanted.contains(key)) servers[key] = row->server;
        return servers.size() < wanted.size();
    });
    return servers;
}

}  // namespace

FlowDriver::FlowDriver(asio::io_context& loop, std::string program, LoopCallbacks callbacks)
    : callbacks_(std::move(callbacks)),
      worker_(
          loop, {.path = std::move(program), .arguments = {"--user", "lvsd-sampler"}, .name = "sampler"},
          {.on_ready = [this] { send_request(); },
           .on_report = [this](flows::Protocol::Report& report) { return on_sample(std::get<flows::Sample>(report)); },
           .on_lost = [this](const std::string& reason) { on_failure(reason); }}),
      reader_(loop),
      deadline_(loop) {}

void FlowDriver::perform(FlowEffect effect, const Desired& /*desired*/) {
    wanted_ = std::get<SampleFlows>(std::move(effect));
    remove_foreign_targets(wanted_->request);
    if (wanted_->request.targets.empty()) {
        finish({});
    } else if (worker_.is_ready()) {
        send_request();
    } else if (!is_started_) {
        is_started_ = true;
        worker_.start();
    }
}

void FlowDriver::send_request() {
    if (!wanted_) return;

    auto socket = flows::open_packet_socket(wanted_->request);
    if (socket) {
        std::vector<Fd> fds;
        fds.push_back(*std::move(socket));
        worker_.send(wanted_->request, std::move(fds));
        received_before_ = count_received_packets();
        deadline_.start(kLongestSample, [this] { on_deadline(); });
    } else if (socket.error().code == std::errc::operation_not_permitted) {
        finish({});
    } else {
        on_failure(to_string(socket.error()));
    }
}

Result<void> FlowDriver::on_sample(flows::Sample& sample) {
    if (!wanted_ || sample.packets.size() != wanted_->request.targets.size())
        return fail(std::errc::bad_message, "a sample that nobody has requested");

    const bool needs_servers = std::ranges::any_of(sample.flows, &flows::Flow::has_failed) ||
                               (wanted_->needs_servers && !sample.flows.empty());
    FlowsSampled sampled{std::move(wanted_->request), std::move(sample)};
    wanted_.reset();
    failures_ = 0;

    // The sum falls if an interface has gone.
    sampled.received_packets = std::max(count_received_packets(), received_before_) - received_before_;

    if (!needs_servers) {
        finish(std::move(sampled));
        return {};
    }

    const auto add_servers = [sampled = std::move(sampled)]() mutable {
        sampled.servers = find_servers(sampled);
        return std::move(sampled);
    };
    reader_.run(add_servers, [this](FlowsSampled with_servers) { finish(std::move(with_servers)); });
    return {};
}

void FlowDriver::on_deadline() {
    if (!wanted_) return;

    worker_.stop();
    is_started_ = false;
    on_failure("the sampler sends no sample");
}

void FlowDriver::on_failure(const std::string& reason) {
    last_failure_ = reason;
    ++failures_;
    if (wanted_) finish({.has_failed = true});
}

void FlowDriver::finish(FlowsSampled sampled) {
    wanted_.reset();
    callbacks_.handle(std::move(sampled));
    callbacks_.wake();
}

void FlowDriver::add_problems(status::Problems& problems) const {
    constexpr unsigned kFailuresForAlert = 3;
    if (failures_ >= kFailuresForAlert) add_error(problems, status::Cause::sampler, last_failure_);
}

}  // namespace lvs::director
