// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/client_io.hpp"

#include <fstream>
#include <utility>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/host/firewall/io/nftables.hpp"

namespace lvs::director {
namespace {

// The kernel's own module can need minutes for a large table. It lists by hash, so the first rows are a fair sample.
constexpr Duration kLongestCensus = std::chrono::seconds(3);

ClientsCounted take_census(const CountClients& count, std::vector<proxy::ClientCount> of_proxy) {
    Census census(count);
    if (count.services.empty() && !count.marked) return census.sum_with(std::move(of_proxy));
    const auto end = monotonic_now() + kLongestCensus;
    std::ifstream file("/proc/net/ip_vs_conn");
    std::size_t lines = 0;
    for (std::string line; std::getline(file, line);) {
        census.add(line);
        if (++lines % 1024 == 0 && monotonic_now() > end) break;
    }
    auto out = census.sum_with(std::move(of_proxy));
    out.is_complete = file.eof();
    return out;
}

}  // namespace

ClientIo::ClientIo(asio::io_context& loop, proxy::ProxyManager& proxy, LoopCallbacks callbacks)
    : proxy_(proxy),
      callbacks_(std::move(callbacks)),
      table_(loop, {ipvs::kBlockTable, "`lvsctl block`"},
             firewall::has_table(ipvs::kBlockTable.substr(ipvs::kBlockTable.find(' ') + 1)),
             [this](ipvs::NftTable::News news) { on_table(news); }),
      reader_(loop) {}

void ClientIo::reconcile_blocks(const ipvs::BlockedClients& blocked) {
    // The block usually holds here when lvsctl returns on another member.
    constexpr Duration kBeforeReply = std::chrono::milliseconds(250);
    proxy_.set_blocked(blocked.networks.sorted);
    const bool has_rules = !blocked.keys.empty();
    table_.reconcile(has_rules ? std::optional(block_table(blocked)) : std::nullopt, has_rules, kBeforeReply);
}

void ClientIo::on_table(ipvs::NftTable::News news) const {
    using enum ipvs::NftTable::News;
    if (news != written) callbacks_.emit(nft_table_event(table_.name(), table_.error(), news == repaired));
    callbacks_.on_change();
}

void ClientIo::carry_out(const CountClients& count) {
    reader_.run([count, of_proxy = proxy_.read_clients()]() mutable { return take_census(count, std::move(of_proxy)); },
                [this](ClientsCounted counted) { callbacks_.handle(std::move(counted)); });
}

}  // namespace lvs::director
