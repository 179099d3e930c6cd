// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of `lvsctl block` and `lvsctl clients`, for both IPVS and lvsd-proxy. A failure of nftables is an alert.
// It is no failed self-check, because all directors would give way at once.
//
// Owner: the main loop. Thread: the loop; another thread reads the kernel's list of connections.
#pragma once

#include "ipvs/io/nft_table.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class ClientDriver final : public DriverOf<ClientEffect> {
public:
    ClientDriver(asio::io_context& loop, proxy::ProxyManager& proxy, LoopCallbacks callbacks);

    // Gives changed blocks to lvsd-proxy and to nftables. A failure of nftables causes an event and a problem.
    void reconcile(const Desired& desired) override;

    // Counts the clients in another thread, and answers with ClientsCounted. It never fails: the answer is marked
    // incomplete if the kernel's list cannot be read to its end within 3 s.
    void perform(ClientEffect effect, const Desired& desired) override;

    // Removes the table of blocks from nftables, unless the IPVS table stays after this lvsd.
    void stop(const Desired& desired) override;

    // Returns whether nftables does not have the desired blocks yet. After a failure it returns false.
    [[nodiscard]] bool is_writing_blocks() const { return !table_.is_settled() && table_.error().empty(); }

    // Appends the error of nftables about the table of blocks, if there is one.
    void add_problems(status::Problems& out) const { add_error(out, status::Cause::block, table_.error()); }

private:
    void on_table(ipvs::NftTable::News news) const;

    proxy::ProxyManager& proxy_;
    LoopCallbacks callbacks_;
    ipvs::NftTable table_;
    BlockingWorker reader_;
    Applied applied_;
};

}  // namespace lvs::director
