// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/scheduler.hpp"

#include <cmath>
#include <numeric>

#include "lvsd/base/hash.hpp"
#include "lvsd/config/model/networks.hpp"
#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {
namespace {

bool is_avoided(const Member& server, Scheduler::Avoided avoided) {
    return std::ranges::find(avoided, server.address) != avoided.end();
}

// The entry of a persistent client. It is one word, so that workers need no lock: 28 bits for the second in which it
// expires, 20 bits of the client's hash, and the slot.
class Pin {
public:
    // Finds the client's entry, or else the one to replace.
    Pin(SharedMemory& memory, const Scheduling& of, Time now, const IpAddress& client) {
        const auto& [address, length] = of.persistence_network;
        const auto network = client.family() == address.family() ? model::network_of(client, length) : client;
        const auto hash = mixed(mixed(memory.seed ^ of.persistence_zone) ^ stats_key(Endpoint{network, 0}));
        const auto tag = hash >> 44U;
        renewed_ = second_of(now + of.persistence) << 36U | tag << 16U;

        for (auto& each : memory.clients[hash % SharedMemory::kBuckets]) {
            const std::uint64_t word = each;
            const bool is_own = (word >> 16U & 0xfffffU) == tag;
            if (is_own || entry_ == nullptr || word < seen_) {
                entry_ = &each;
                seen_ = word;
            }
            if (is_own) slot_ = slot_in(word, now);
            if (is_own) break;
        }
    }
    // Returns the slot that an entry names, or kNoSlot if it has expired.
    static std::uint16_t slot_in(std::uint64_t word, Time now) {
        return word >> 36U >= second_of(now) ? static_cast<std::uint16_t>(word) : SharedMemory::kNoSlot;
    }
    [[nodiscard]] std::uint16_t slot() const { return slot_; }
    // False: another worker has changed the entry meanwhile.
    bool set(std::uint16_t slot) { return entry_->compare_exchange_strong(seen_, renewed_ | slot); }

private:
    static std::uint64_t second_of(Time time) {
        return static_cast<std::uint64_t>(time.time_since_epoch() / std::chrono::seconds(1));
    }
    std::atomic<std::uint64_t>* entry_ = nullptr;
    std::uint64_t seen_ = 0, renewed_ = 0;
    std::uint16_t slot_ = SharedMemory::kNoSlot;
};

}  // namespace

void Scheduler::configure(const Scheduling& scheduling, std::vector<Member> members) {
    scheduling_ = scheduling;
    members_ = std::move(members);
    keys_.clear();
    ends_.clear();
    stride_ = 1;

    draining_.clear();
    for (const auto& member : members_)
        if (member.weight == 0 && member.has_sessions) draining_.push_back(member);
    std::erase_if(members_, [](const Member& member) { return member.weight == 0; });

    std::uint32_t divisor = 0;
    for (auto& member : members_) {
        if (scheduling.method == Scheduling::Method::rr || scheduling.method == Scheduling::Method::lc)
            member.weight = 1;
        divisor = std::gcd(divisor, member.weight);
    }

    std::uint64_t places = 0;
    for (const auto& member : members_) {
        keys_.push_back(stats_key(member.address));
        places += member.weight / divisor;
        ends_.push_back(places);
    }

    // A stride without a common divisor visits every place once in a round. The golden ratio spreads the visits best.
    if (places == members_.size()) return;
    stride_ = places * 618 / 1000;
    while (std::gcd(stride_, places) != 1)
        ++stride_;
}

const Member* Scheduler::choose(SharedMemory& memory, const Endpoint& client, Avoided avoided,
                                std::optional<std::uint64_t> key) {
    using enum Scheduling::Method;
    if (members_.empty()) return nullptr;

    const auto method = scheduling_.method;
    if (method == hash)
        return by_hash(
            key.value_or(stats_key(Endpoint{client.address, scheduling_.hashes_port ? client.port : std::uint16_t{0}})),
            avoided);
    if (method == fo) return heaviest(avoided);

    const bool counts = method == lc || method == wlc;
    if (!avoided.empty()) {  // a second try takes nobody's turn
        ++second_tries_;
        return counts ? least_used(memory, second_tries_, avoided) : by_hash(mixed(second_tries_), avoided);
    }
    const auto turn = scheduling_.shares_turns ? memory.turns[members_.front().slots.widest()]++ : turns_++;
    return counts ? least_used(memory, turn, avoided) : in_turn(turn);
}

const Member* Scheduler::heaviest(Avoided avoided) const {
    const Member* best = nullptr;
    for (const auto& member : members_)
        if (!is_avoided(member, avoided) && (best == nullptr || member.weight > best->weight)) best = &member;
    return best;
}

const Member* Scheduler::in_turn(std::uint64_t turn) const {
    const auto place = turn % ends_.back() * stride_ % ends_.back();
    return &members_[static_cast<std::size_t>(std::ranges::upper_bound(ends_, place) - ends_.begin())];
}

const Member* Scheduler::least_used(const SharedMemory& memory, std::uint64_t turn, Avoided avoided) const {
    const Member* best = nullptr;
    std::uint64_t least = 0;
    for (std::size_t i = 0; i < members_.size(); ++i) {
        const auto& member = members_[(turn + i) % members_.size()];
        if (is_avoided(member, avoided)) continue;
        const auto slot = member.slots.widest();
        const auto count = scheduling_.persistence != Duration{} ? memory.sessions[slot].load() : memory.count(slot);
        if (best == nullptr || count * best->weight < least * member.weight) {
            best = &member;
            least = count;
        }
    }
    return best;
}

const Member* Scheduler::by_hash(std::uint64_t key, Avoided avoided) const {
    const Member* best = nullptr;
    double highest = 0;
    for (std::size_t i = 0; i < members_.size(); ++i) {
        if (is_avoided(members_[i], avoided)) continue;
        const double draw = (static_cast<double>(mixed(key + keys_[i]) >> 12U) + 0.5) * 0x1p-52;  // between 0 and 1
        const double score = members_[i].weight / -std::log(draw);
        if (score > highest) {
            best = &members_[i];
            highest = score;
        }
    }
    return best;
}

// ---- persistence --------------------------------------------------------------------------------------------

void count_sessions(SharedMemory& memory, Time now) {
    std::vector<std::uint32_t> counts(SharedMemory::kSlots);
    for (const auto& bucket : memory.clients)
        for (const auto& entry : bucket)
            ++counts[Pin::slot_in(entry.load(std::memory_order_relaxed), now)];

    const auto last_slot = std::min<std::size_t>(memory.last_slot, SharedMemory::kSlots - 1);
    for (std::size_t slot = 1; slot <= last_slot; ++slot)
        memory.sessions[slot] = counts[slot];
}

const Member* Scheduler::usable(std::uint16_t slot, Avoided avoided) const {
    if (slot == SharedMemory::kNoSlot) return nullptr;
    for (const auto* servers : {&members_, &draining_}) {
        const auto found = std::ranges::find(*servers, slot, [](const Member& each) { return each.slots.widest(); });
        if (found != servers->end()) return is_avoided(*found, avoided) ? nullptr : &*found;
    }
    return nullptr;
}

const Member* Scheduler::pinned(SharedMemory& memory, Time now, const IpAddress& client, Avoided avoided) const {
    if (scheduling_.persistence == Duration{}) return nullptr;
    return usable(Pin(memory, scheduling_, now, client).slot(), avoided);
}

bool Scheduler::pin(SharedMemory& memory, Time now, const IpAddress& client, const Member& server,
                    Avoided avoided) const {
    const auto slot = server.slots.widest();
    while (scheduling_.persistence != Duration{}) {
        Pin entry(memory, scheduling_, now, client);
        const bool is_new = entry.slot() != slot;
        if (is_new && usable(entry.slot(), avoided) != nullptr) return false;
        if (!entry.set(slot)) continue;

        if (is_new) ++memory.sessions[slot];
        break;
    }
    return true;
}

void Scheduler::renew(SharedMemory& memory, Time now, const IpAddress& client, std::uint16_t slot) const {
    if (scheduling_.persistence == Duration{}) return;
    if (Pin entry(memory, scheduling_, now, client); entry.slot() == slot) entry.set(slot);
}

}  // namespace lvs::proxy
