// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/nft_table.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/netfilter/nfnetlink.h>
#include <utility>

#include "lvsd/base/io/program.hpp"

namespace lvs::ipvs {
namespace {

constexpr Duration kNftTimeout = std::chrono::seconds(20);
constexpr Duration kPause = std::chrono::milliseconds(500);  // other programs may change their rules all the time
constexpr Duration kRetry = std::chrono::seconds(2);

// Packets change the named sets, so the output has neither their elements nor the comments that count them.
Result<std::string> nft(const std::string& script) {
    auto text = run_program({"/usr/sbin/nft", "--terse", "-f", "-"}, script, kNftTimeout);
    if (!text) return text;

    constexpr std::string_view kCount = "\t# count ";
    for (auto at = text->find(kCount); at != std::string::npos; at = text->find(kCount, at))
        text->erase(at, text->find('\n', at) - at);
    return text;
}

}  // namespace

NftTable::NftTable(asio::io_context& loop, Identity identity, bool may_exist, Report report)
    : identity_(identity),
      report_(std::move(report)),
      worker_(loop),
      readable_(loop),
      pause_(loop),
      may_exist_(may_exist) {}

std::string NftTable::removal() const {
    return fmt::format("add table {0}\ndelete table {0}\n", name());
}

// One transaction replaces the table.
void NftTable::reconcile(const std::optional<std::string>& content, bool has_rules, Duration patience) {
    may_exist_ |= content.has_value();
    if (!may_exist_) return;
    has_rules_ = has_rules;

    if (content && !changes_.is_open() &&
        changes_.open({.protocol = NETLINK_NETFILTER, .groups = {NFNLGRP_NFTABLES}})) {
        (void)readable_.open(Fd(::fcntl(changes_.fd(), F_DUPFD_CLOEXEC, 0)));
        watch();
    }

    auto script = removal() + (content ? fmt::format("table {} {{\n{}}}\n", name(), *content) : "");
    if (script == script_) return;

    script_ = std::move(script);
    listing_.reset();
    if (!is_busy_) run();
    if (has_rules && patience != Duration{}) (void)worker_.wait(patience);
}

void NftTable::remove() {
    if (!may_exist_) return;
    may_exist_ = false;

    worker_.run([script = removal()] { return nft(script); }, [](const Result<std::string>&) {});
    (void)worker_.wait(std::chrono::seconds(2));
}

void NftTable::run() {
    if (!may_exist_) return;
    is_busy_ = true;
    worker_.run(
        [script = script_, known = listing_, removes = script_ == removal(),
         list = fmt::format("list table {}\n", name())]() -> Outcome {
            if (known && nft(list) == *known) return {script, *known, false};
            const auto written = nft(script);
            return {script, !written || removes ? written : nft(list), known.has_value()};
        },
        [this](Outcome outcome) { on_done(std::move(outcome)); });
}

void NftTable::on_done(Outcome outcome) {
    is_busy_ = false;
    if (outcome.script != script_) {
        run();
        return;
    }
    if (script_ == removal()) may_exist_ = false;

    const auto& listing = outcome.listing;
    const auto error = listing || !has_rules_
                           ? ""
                           : fmt::format("{} needs nftables: {}", identity_.purpose, to_string(listing.error()));
    const bool was_settled = is_settled();
    listing_ = listing ? std::optional(*listing) : std::nullopt;
    const bool is_other_error = error != error_;
    error_ = error;

    if (is_other_error)
        report_(News::other_error);
    else if (listing && (outcome.is_repair || !was_settled))
        report_(outcome.is_repair ? News::repaired : News::written);
    if (!error.empty()) run_soon(kRetry);
}

void NftTable::run_soon(Duration pause) {
    if (pause_.is_pending()) return;
    pause_.start(pause, [this] {
        if (is_busy_)
            run_soon(kPause);
        else
            run();
    });
}

// The content of a notification does not matter, and neither does a lost one.
void NftTable::watch() {
    constexpr int kAtOnce = 64;
    readable_.await_readable([this] {
        (void)changes_.read(kAtOnce, [](nlmsghdr&) {});
        run_soon(kPause);
        watch();
    });
}

}  // namespace lvs::ipvs
