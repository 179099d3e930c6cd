// SPDX-License-Identifier: GPL-2.0-or-later
//
// The clients that an operator has blocked. A block is an item of the replicated set of overrides, so it holds on all
// members, also after a reboot. If two members have blocked the same network, the longer block counts.
//
// Pure. Owner: the director.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/director/running_config.hpp"

namespace lvs::director {

struct BlockedClient {
    static constexpr cluster::Kind kKind = cluster::Kind::blocked_client;
    std::string network{};  // for parse_client_network()
    Duration expires{};     // from the item's beginning; 0: never
    std::string reason{}, user{}, director{};
    bool is_forced = false;  // the guard would have refused it
    cluster::UnknownFields unknown{};
};

inline constexpr std::size_t kMaxBlocks = 4096;

// Parses an address or a network. It drops the host bits, and turns an IPv4-mapped address into IPv4.
// Returns nothing if the text is neither.
[[nodiscard]] std::optional<Prefix> parse_client_network(std::string_view text);

// Returns the network as text. A single address has no prefix length.
[[nodiscard]] std::string client_text(const Prefix& network);

class Blocks final : public Part {
public:
    struct Block {
        BlockedClient item;
        Time ends = Time::max();
        cluster::ItemId id{};
    };

    Blocks(RunningConfig& config, cluster::Replica& replica, Output& out, DesiredClients& own)
        : config_(config), replica_(replica), out_(out), own_(own) {}

    // Blocks a network on all members, in place of its former blocks.
    // `block.network` must be spelt as client_text() does. The caller enforces kMaxBlocks.
    void add(Time now, const BlockedClient& block);

    // Ends the blocks of exactly this network on all members. Blocks that only overlap it stay. It may have none.
    void remove(Time now, const Prefix& network);

    // Reads the blocks again if their items have changed or one has ended, and emits the changes.
    void update(Time now);

    // Computes DesiredClients::blocked. Call it after TableWriter::derive().
    void derive(Time now);

    // Returns the longest block of each network, as of the last add(), remove() or update().
    [[nodiscard]] const std::map<Prefix, Block>& in_force() const { return in_force_.value; }

    // Returns when the next block ends, or Time::max() if none does.
    [[nodiscard]] Deadline deadline() const override { return next_end_; }

    // Adds a note that names the first blocked network and counts the others, if there is a block.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override { return in_force_.generation; }

private:
    void erase_items(const std::string& network);
    void read_items(Time now, std::optional<Prefix> commanded = {});
    void emit_changes(Time now, const std::map<Prefix, Block>& next, std::optional<Prefix> commanded);

    RunningConfig& config_;
    cluster::Replica& replica_;
    Output& out_;
    DesiredClients& own_;
    Versioned<std::map<Prefix, Block>> in_force_;
    std::optional<std::uint64_t> read_;  // the generation of the items in `in_force_`
    Time next_end_ = Time::max();
    std::vector<cluster::ItemId> doubtful_;  // they have ended by the wall clock, but a member may know their true age
    LastSeen derived_;
};

}  // namespace lvs::director
