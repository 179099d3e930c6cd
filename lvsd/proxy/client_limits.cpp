// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/client_limits.hpp"

#include <cstring>

#include "lvsd/base/hash.hpp"

namespace lvs::proxy {
namespace {

constexpr std::uint64_t kTicks = 256;     // in a period
constexpr unsigned kSecondBits = 28;      // in RateEntry::owner: when it expires; the others hold the hash
constexpr unsigned kCountBits = 18;       // each of the two counts in RateEntry::counts
constexpr unsigned kConnectionBits = 24;  // in an entry for connections: their number; the others hold the hash
static_assert(model::Rate::kMaxRequests < 1U << kCountBits);

constexpr std::uint64_t low_bits(std::uint64_t word, unsigned count) {
    return word & ((std::uint64_t{1} << count) - 1);
}

// RateEntry::counts, unpacked.
struct Window {
    static constexpr unsigned kTickBits = 64 - 2 * kCountBits;
    std::uint64_t start = 0;  // the tick at which the current period began
    std::uint64_t previous = 0, current = 0;

    static Window of(std::uint64_t word) {
        return {word >> 2 * kCountBits, low_bits(word >> kCountBits, kCountBits), low_bits(word, kCountBits)};
    }
    [[nodiscard]] std::uint64_t word() const { return start << 2 * kCountBits | previous << kCountBits | current; }

    // Moves on to the period of `tick`, and returns the ticks since its start. Another worker's clock may be a bit
    // ahead.
    std::uint64_t advance(std::uint64_t tick) {
        const auto age = low_bits(tick - start, kTickBits);
        if (word() != 0 && age < kTicks) return age;
        if (word() != 0 && low_bits(start - tick, kTickBits) < kTicks) return 0;
        const bool follows = word() != 0 && age < 2 * kTicks;
        *this = {low_bits(follows ? start + kTicks : tick, kTickBits), follows ? current : 0, 0};
        return follows ? age - kTicks : 0;
    }

    // The first tick from the start on at which one more request fits.
    [[nodiscard]] std::uint64_t first_free(std::uint64_t limit) const {
        if (current >= limit) return kTicks + Window{0, current, 0}.first_free(limit);
        return current + previous < limit ? 0 : kTicks - ((limit - current) * kTicks - 1) / previous;
    }
};

std::uint64_t whole_seconds(Time time) {
    return static_cast<std::uint64_t>(time.time_since_epoch() / std::chrono::seconds(1));
}

SharedMemory::RateEntry& entry_of(SharedMemory& memory, Time now, std::uint64_t hash, Duration period) {
    const auto owner = hash >> kSecondBits << kSecondBits | low_bits(whole_seconds(now + 2 * period) + 1, kSecondBits);
    auto& bucket = memory.rates[hash % memory.rates.size()];
    for (;;) {
        for (auto& entry : bucket) {
            auto seen = entry.owner.load();
            if ((seen ^ owner) >> kSecondBits != 0) continue;
            if (seen < owner) entry.owner.compare_exchange_strong(seen, owner);
            return entry;
        }

        const auto worth = [second = whole_seconds(now)](const SharedMemory::RateEntry& entry) {
            const auto expires = low_bits(entry.owner, kSecondBits);
            const auto window = Window::of(entry.counts);
            return expires < second ? 0 : (window.previous + window.current + 1) << kSecondBits | expires;
        };
        auto& least = *std::ranges::min_element(bucket, {}, worth);
        auto seen = least.owner.load();
        auto counts = least.counts.load();

        const auto is_own = [owner](const auto& entry) { return (entry.owner ^ owner) >> kSecondBits == 0; };
        if (std::ranges::any_of(bucket, is_own)) continue;  // another worker was faster
        if (least.counts.compare_exchange_strong(counts, 0) && least.owner.compare_exchange_strong(seen, owner))
            return least;
    }
}

bool has_hash(std::uint64_t entry, std::uint64_t hash) {
    return (entry ^ hash) >> kConnectionBits == 0;
}

// Returns the entry that has them; null: the bucket is full.
std::atomic<std::uint64_t>* add_connections(SharedMemory& memory, std::size_t row, std::uint64_t hash,
                                            std::uint64_t count) {
    const auto is_own = [hash](std::uint64_t word) { return has_hash(word, hash); };
    const auto is_free = [](std::uint64_t word) { return low_bits(word, kConnectionBits) == 0; };
    memory.connections[row].is_used = 1;
    auto& bucket = memory.connections[row].buckets[hash % SharedMemory::kClientBuckets];
    auto found = std::ranges::find_if(bucket, is_own);
    if (found == bucket.end()) found = std::ranges::find_if(bucket, is_free);
    if (found == bucket.end()) return nullptr;
    *found = (is_own(*found) ? found->load() : hash >> kConnectionBits << kConnectionBits) + count;
    return &*found;
}

std::uint64_t sum_connections(const SharedMemory& memory, std::size_t row, std::uint64_t hash) {
    std::uint64_t count = 0;
    for (std::size_t other = 0, end = std::max(memory.row_count(), row + 1); other < end; ++other)
        if (memory.connections[other].is_used != 0)
            for (const std::uint64_t word : memory.connections[other].buckets[hash % SharedMemory::kClientBuckets])
                if (has_hash(word, hash)) count += low_bits(word, kConnectionBits);
    return count;
}

}  // namespace

std::uint64_t client_key(const IpAddress& client, std::uint64_t salt) {
    std::uint64_t network = 0;
    if (client.is_v4())
        std::memcpy(&network, client.bytes().data(), 4);
    else
        std::memcpy(&network, client.bytes().data(), 8);
    return mixed(salt + (client.is_v4() ? 1 : 2)) ^ network;
}

std::optional<Duration> take_request(SharedMemory& memory, Time now, std::uint64_t key, const model::Rate& rate) {
    const auto hash = mixed(mixed(key ^ memory.seed) + static_cast<std::uint64_t>(rate.period.count()));
    auto& counts = entry_of(memory, now, hash, rate.period).counts;
    const auto tick = rate.period / static_cast<std::int64_t>(kTicks);

    for (auto seen = counts.load();;) {
        auto window = Window::of(seen);
        const auto age = window.advance(static_cast<std::uint64_t>(now.time_since_epoch() / tick));
        if (const auto free = window.first_free(rate.requests); free > age)
            return static_cast<std::int64_t>(free - age) * tick;
        ++window.current;
        if (counts.compare_exchange_weak(seen, window.word())) return std::nullopt;
    }
}

CountedConnection::~CountedConnection() {
    if (entry_ != nullptr && low_bits(*entry_, kConnectionBits) != 0) --*entry_;
}

bool CountedConnection::take(SharedMemory& memory, std::size_t row, std::uint64_t key, std::uint32_t limit) {
    const auto hash = mixed(key ^ memory.seed);
    entry_ = add_connections(memory, row, hash, 1);
    return entry_ == nullptr || sum_connections(memory, row, hash) <= limit;
}

// The new number comes before the former one goes, so another worker never sees too few.
std::uint64_t CountedClients::set(SharedMemory& memory, std::size_t row, std::uint64_t key, std::size_t count) {
    const auto hash = mixed(key ^ memory.seed);
    auto* entry = add_connections(memory, row, hash, count);
    if (entry_ != nullptr && low_bits(*entry_, kConnectionBits) >= count_) *entry_ -= count_;
    entry_ = entry;
    count_ = count;
    return sum_connections(memory, row, hash) + (entry == nullptr ? count : 0);
}

}  // namespace lvs::proxy
