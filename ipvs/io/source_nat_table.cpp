// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/source_nat_table.hpp"

#include <fcntl.h>
#include <linux/netfilter/nfnetlink.h>
#include <utility>

#include "lvsd/runtime/program.hpp"

namespace lvs::ipvs {
namespace {

constexpr Duration kNftTimeout = std::chrono::seconds(20);
constexpr Duration kPause = std::chrono::milliseconds(500);  // other programs may change their rules all the time
constexpr Duration kRetry = std::chrono::seconds(2);

Result<std::string> nft(const std::string& script) {
    return run_program({"/usr/sbin/nft", "-f", "-"}, script, kNftTimeout);
}

}  // namespace

SourceNatTable::SourceNatTable(asio::io_context& loop, bool may_exist, Report report)
    : report_(std::move(report)), worker_(loop), readable_(loop), pause_(loop), may_exist_(may_exist) {}

void SourceNatTable::reconcile(const std::optional<SourceNat>& desired) {
    may_exist_ |= desired.has_value();
    if (!may_exist_) return;
    has_rules_ = desired && !desired->sources.empty();
    if (desired && !changes_.is_open() &&
        changes_.open({.protocol = NETLINK_NETFILTER, .groups = {NFNLGRP_NFTABLES}})) {
        error_code ignored;
        readable_.assign(::fcntl(changes_.fd(), F_DUPFD_CLOEXEC, 0), ignored);
        watch();
    }
    if (auto script = nft_script(desired); script != script_) {
        script_ = std::move(script);
        listing_.reset();
        if (!is_busy_) run();
    }
}

void SourceNatTable::remove() {
    if (!std::exchange(may_exist_, false)) return;
    worker_.run([] { return nft(nft_script(std::nullopt)); }, [](const Result<std::string>&) {});
    (void)worker_.wait(std::chrono::seconds(2));
}

void SourceNatTable::run() {
    if (!may_exist_) return;
    is_busy_ = true;
    worker_.run(
        [script = script_, known = listing_]() -> Outcome {
            const auto list = "list table " + std::string(kSourceNatTable) + "\n";
            if (known && nft(list) == *known) return {script, *known, false};
            const auto written = nft(script);
            return {script, !written || script == nft_script(std::nullopt) ? written : nft(list), known.has_value()};
        },
        [this](Outcome outcome) { on_done(std::move(outcome)); });
}

void SourceNatTable::on_done(Outcome outcome) {
    is_busy_ = false;
    if (outcome.script != script_) return run();
    if (script_ == nft_script(std::nullopt)) may_exist_ = false;
    const auto& listing = outcome.listing;
    const auto error = listing || !has_rules_ ? "" : "full NAT needs nftables: " + to_string(listing.error());
    const bool was_settled = is_settled();
    listing_ = listing ? std::optional(*listing) : std::nullopt;
    if (std::exchange(error_, error) != error)
        report_(News::other_error);
    else if (listing && (outcome.is_repair || !was_settled))
        report_(outcome.is_repair ? News::repaired : News::written);
    if (!error.empty()) run_soon(kRetry);
}

void SourceNatTable::run_soon(Duration pause) {
    if (std::exchange(is_pausing_, true)) return;
    pause_.expires_after(pause);
    pause_.async_wait([this](error_code error) {
        if (error) return;
        is_pausing_ = false;
        is_busy_ ? run_soon(kPause) : run();
    });
}

// The content of a notification does not matter, and neither does a lost one.
void SourceNatTable::watch() {
    constexpr int kAtOnce = 64;
    readable_.async_wait(asio::posix::stream_descriptor::wait_read, [this](error_code error) {
        if (error) return;
        (void)changes_.read(kAtOnce, [](nlmsghdr&) {});
        run_soon(kPause);
        watch();
    });
}

}  // namespace lvs::ipvs
