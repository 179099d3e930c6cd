// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the status after each event of lvsd, and every few seconds for the counters.
#include <fmt/core.h>
#include <ifaddrs.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/tools/ctl/bus.hpp"
#include "lvsd/tools/snmp/io/io.hpp"

namespace lvs::snmp {
namespace {

using namespace std::chrono_literals;

constexpr Duration kPoll = 200ms, kMaxAge = 2s;
// The last values stand for this long. A stale "master" is worse than none.
constexpr Duration kSilence = 3s, kRestart = 60s;
constexpr int kRestPerRead = 10;  // so a large status takes at most a tenth of lvsd's time
constexpr std::size_t kMaxTraps = 10'000;

std::map<IpAddress, std::string> read_interfaces() {
    ifaddrs* first = nullptr;
    if (::getifaddrs(&first) != 0) return {};
    const std::unique_ptr<ifaddrs, Freer<::freeifaddrs>> owner(first);

    std::map<IpAddress, std::string> interfaces;
    for (const auto* each = first; each != nullptr; each = each->ifa_next) {
        const int family = each->ifa_addr == nullptr ? AF_UNSPEC : each->ifa_addr->sa_family;
        if (family != AF_INET && family != AF_INET6) continue;
        sockaddr_storage address{};
        std::memcpy(&address, each->ifa_addr, family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
        const std::string label = each->ifa_name;
        const auto name = label.substr(0, label.find(':'));
        if (name != "lo") interfaces.emplace(endpoint_of(address).address, name);  // direct routing may need it there
    }
    return interfaces;
}

bool is_incomplete(const status::Snapshot& status) {
    return status.has_own_alert(status::AlertKind::starting) ||
           status.has_own_alert(status::AlertKind::takeover_pending);
}

class Reader {
public:
    Reader(Shared& shared, const std::string& socket, const std::string& router_id)
        : shared_(shared), source_{.socket = socket}, has_own_id_(!router_id.empty()), router_id_(router_id) {}

    // Returns the pause until the next call.
    Duration poll() {
        const auto begin = monotonic_now();
        const auto event = newest_event();
        if (event && event == last_event_ && begin < last_read_ + kMaxAge) return kPoll;
        last_event_ = event;

        const auto json = ctl::fetch_description(source_);
        const auto status = json ? status::parse_json(*json) : std::unexpected(json.error());
        const auto now = monotonic_now();
        if (status && !is_incomplete(*status)) {
            on_status(now, *status);
            return std::clamp<Duration>(kRestPerRead * (now - begin), kPoll, 10s);
        }

        if (!failed_since_) failed_since_ = begin;
        // With operation_canceled, the warden has answered.
        const bool is_restarting = status || status.error().code == std::errc::operation_canceled;
        if (is_away_ || now >= *failed_since_ + (is_restarting ? kRestart : kSilence))
            on_absence(now, status ? "it is still starting" : to_string(status.error()));
        return 500ms;
    }

private:
    std::optional<std::uint64_t> newest_event() {
        if (!connection_) connection_ = ctl::Connection::open(source_);
        if (!connection_) return std::nullopt;

        const auto fill = [](sd_bus_message* call) { return sd_bus_message_append(call, "tu", UINT64_MAX, 0U); };
        const auto reply = connection_->request("ReadEvents", fill, 1'000'000);
        std::uint64_t started = 0, oldest = 0, newest = 0;
        if (reply && sd_bus_message_read(reply->get(), "ttt", &started, &oldest, &newest) > 0) return newest;

        connection_ = fail(std::errc::not_connected, "");
        return std::nullopt;
    }

    void on_status(Time now, const status::Snapshot& status) {
        if (is_away_) fmt::print(stderr, "lvsd answers again\n");
        is_away_ = false;
        failed_since_.reset();
        last_read_ = now;

        if (!has_own_id_) router_id_ = status.cluster.name.empty() ? status.daemon.hostname : status.cluster.name;
        const auto alerts = status.own_alerts();  // each director sends its own traps
        publish(now, mib_.view_of(status, {router_id_, read_interfaces()}), &alerts);
    }

    void on_absence(Time now, const std::string& why) {
        if (!is_away_) fmt::print(stderr, "lvsd gives no status, so there are no objects: {}\n", why);
        is_away_ = true;
        publish(now, {}, nullptr);
    }

    void publish(Time now, View view, const std::vector<status::Alert>* alerts) {
        const auto changes = traps_.on_view(view);
        const auto urgent = traps_.on_alerts(now, alerts, router_id_);

        const std::lock_guard lock(shared_.mutex);
        shared_.objects.swap(view.objects);
        shared_.traps.insert(shared_.traps.end(), changes.begin(), changes.end());
        shared_.traps.insert(shared_.traps.end(), urgent.begin(), urgent.end());
        while (shared_.traps.size() > kMaxTraps)
            shared_.traps.pop_front();
    }

    Shared& shared_;
    ctl::Source source_;
    bool has_own_id_;
    std::string router_id_;
    Result<ctl::Connection> connection_ = ctl::Connection::open(source_);
    Mib mib_;
    Traps traps_;
    std::optional<std::uint64_t> last_event_;
    Time last_read_{};
    std::optional<Time> failed_since_;
    bool is_away_ = false;
};

}  // namespace

void run_reader(Shared& shared, const std::string& socket, const std::string& router_id) {
    Reader reader(shared, socket, router_id);
    for (;;)
        std::this_thread::sleep_for(reader.poll());
}

}  // namespace lvs::snmp
