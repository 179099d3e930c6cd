// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps one of lvsd's tables in nftables as desired. It runs nft(8) on a thread of its own. After every
// change of the ruleset it reads the table back, and writes it again if it differs. Part of lvs_ipvs_io.
//
// Owner: the kernel driver. Thread: the loop.
#pragma once

#include <functional>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::ipvs {

class NftTable {
public:
    enum class News : std::uint8_t { written, repaired, other_error };  // other_error: error() has changed
    using Report = std::function<void(News)>;
    struct Identity {
        std::string_view name;     // with its family; static text
        std::string_view purpose;  // the subject of "needs nftables"; static text
    };

    // `may_exist`: a former lvsd may have left the table.
    NftTable(asio::io_context& loop, Identity identity, bool may_exist, Report report);

    // Replaces the table in the background if `content` has changed. `content` is absent for no table. While there
    // never was one, this does nothing and needs no nft.
    // `has_rules`: clients depend on the table. Only then does the call wait up to `patience` for nft, and does a
    // failure reach error() and the report, and get repeated.
    void reconcile(const std::optional<std::string>& content, bool has_rules, Duration patience = {});

    [[nodiscard]] std::string_view name() const { return identity_.name; }

    // Deletes the table when lvsd stops. It waits up to two seconds. It ignores errors.
    void remove();

    // Returns false while clients depend on rules that nft has not written yet.
    [[nodiscard]] bool is_settled() const { return !has_rules_ || listing_.has_value(); }

    // Returns why the last run of nft has failed. Empty: it has worked, none has ended yet, or no client depends on the
    // table.
    [[nodiscard]] const std::string& error() const { return error_; }

private:
    struct Outcome {
        std::string script;
        Result<std::string> listing;
        bool is_repair = false;
    };
    void run();
    void on_done(Outcome outcome);
    void run_soon(Duration pause);
    void watch();

    [[nodiscard]] std::string removal() const;  // a script

    Identity identity_;
    Report report_;
    BlockingWorker worker_;
    netlink::Socket changes_;
    FdWatch readable_;
    Timer pause_;
    bool may_exist_;
    bool has_rules_ = false;              // without rules, a failure of nft harms no client
    std::string script_;                  // as desired
    std::optional<std::string> listing_;  // the table as nft listed it after `script_`
    bool is_busy_ = false;
    std::string error_;
};

}  // namespace lvs::ipvs
