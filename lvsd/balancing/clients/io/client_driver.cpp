// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/clients/io/client_driver.hpp"

#include <utility>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/lines.hpp"
#include "lvsd/host/firewall/io/nftables.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

// The kernel's own module can need minutes for a large table. It lists by hash, so the first rows are a fair sample.
constexpr Duration kLongestCount = std::chrono::seconds(3);

ClientsCounted count_clients(const CountClients& count, std::vector<proxy::ClientCount> of_proxy) {
    ClientCounter counter(count);
    if (count.services.empty() && !count.marked) return counter.sum_with(std::move(of_proxy));

    const auto end = monotonic_now() + kLongestCount;
    const bool is_complete = each_line_until(end, "/proc/net/ip_vs_conn", [&counter](const std::string& line) {
        counter.add(line);
        return true;
    });

    auto counted = counter.sum_with(std::move(of_proxy));
    counted.is_complete = is_complete;
    return counted;
}

}  // namespace

ClientDriver::ClientDriver(asio::io_context& loop, proxy::ProxyManager& proxy, LoopCallbacks callbacks)
    : proxy_(proxy),
      callbacks_(std::move(callbacks)),
      table_(loop, {ipvs::kBlockTable, "`lvsctl block`"},
             firewall::has_table(ipvs::kBlockTable.substr(ipvs::kBlockTable.find(' ') + 1)),
             [this](ipvs::NftTable::News news) { on_table(news); }),
      reader_(loop) {}

void ClientDriver::reconcile(const Desired& desired) {
    if (!applied_.is_due(desired.blocked)) return;

    const auto& blocked = desired.blocked.value;
    proxy_.set_blocked(blocked.networks.sorted);

    // With this wait the block usually holds here when lvsctl returns on another member.
    constexpr Duration kBeforeReply = std::chrono::milliseconds(250);
    const bool has_rules = !blocked.matches.empty();
    table_.reconcile(has_rules ? std::optional(block_table(blocked)) : std::nullopt, has_rules, kBeforeReply);
}

void ClientDriver::stop(const Desired& desired) {
    if (!desired.ending.keeps_table) table_.remove();
}

void ClientDriver::on_table(ipvs::NftTable::News news) const {
    using enum ipvs::NftTable::News;
    if (news != written) callbacks_.emit(nft_table_event(table_.name(), table_.error(), news == repaired));
    callbacks_.on_change();
}

void ClientDriver::perform(ClientEffect effect, const Desired&) {
    const auto& count = std::get<CountClients>(effect);
    reader_.run(
        [count, of_proxy = proxy_.read_clients()]() mutable { return count_clients(count, std::move(of_proxy)); },
        [this](ClientsCounted counted) { callbacks_.handle(std::move(counted)); });
}

}  // namespace lvs::director
