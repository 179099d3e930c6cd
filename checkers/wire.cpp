// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/wire.hpp"

#include <algorithm>

#include "checkers/wire_entry.hpp"

namespace lvs::checkers::wire {

namespace {

constexpr std::uint8_t kFirstToWorker = 1, kFirstFromWorker = 16;  // type bytes

// Accepts only printable reasons: they reach logs and the bus, and an attacker may control the worker.
bool is_valid_reason(const std::string& text) {
    return text.size() <= kMaxReason && std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

struct Rules : CommonRules {
    using CommonRules::validate;
    static bool validate(Outcome outcome) { return outcome <= Outcome::unchecked; }
    static bool validate(const Transition& transition) { return is_valid_reason(transition.reason); }
    static bool validate(const Status& status) { return is_valid_reason(status.reason); }
    static bool validate(runner::CommandEnd::How how) { return how <= runner::CommandEnd::How::lost; }
    static bool validate(const runner::CommandEnd& end) {
        return std::max(end.output.size(), end.errors.size()) <= runner::CommandEnd::kMaxTail;
    }
    static bool validate(const runner::WatchedFile& file) { return file.text.size() <= runner::WatchedFile::kMaxFile; }

    static void write(WireWriter& out, const CheckSpec& spec) { write_spec(out, spec); }
    static void read(WireReader& in, CheckSpec& spec) { read_spec(in, spec); }

    // Only the daemon sets `is_assumed`, so it is not sent.
    template <class Visit>
    static void for_each_sent(Either<Transition> auto& transition, Visit visit) {
        boost::pfr::for_each_field(transition, [&](auto& member) {
            if (static_cast<const void*>(&member) != &transition.is_assumed) visit(member);
        });
    }
    static void write(WireWriter& out, const Transition& transition) {
        for_each_sent(transition, [&out](const auto& member) { Codec<Rules>::write(out, member); });
    }
    static void read(WireReader& in, Transition& transition) {
        for_each_sent(transition, [&in](auto& member) { Codec<Rules>::read(in, member); });
    }

    // Lists have no count, so that Batch can append to them. They end with the message, and are never empty.
    template <class Entry>
    static void write(WireWriter& out, const std::vector<Entry>& list) {
        for (const auto& entry : list)
            Codec<Rules>::write(out, entry);
    }
    template <class Entry>
    static void read(WireReader& in, std::vector<Entry>& list) {
        do {
            Codec<Rules>::read(in, list.emplace_back());
        } while (in.ok() && !in.is_at_end());
    }
};

// The message that lists entries of this type.
template <class Entry>
using ListOf =
    std::conditional_t<std::same_as<Entry, CheckSpec>, Put,
                       std::conditional_t<std::same_as<Entry, CheckId>, Drop,
                                          std::conditional_t<std::same_as<Entry, Transition>, Changes, Statuses>>>;

}  // namespace

Bytes encode(const ToWorker& message) {
    return Codec<Rules>::encode(message, kFirstToWorker);
}
Bytes encode(const FromWorker& message) {
    return Codec<Rules>::encode(message, kFirstFromWorker);
}
Result<ToWorker> decode_to_worker(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::decode<ToWorker>(bytes, "malformed checker message", kFirstToWorker);
}
Result<FromWorker> decode_from_worker(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::decode<FromWorker>(bytes, "malformed checker message", kFirstFromWorker);
}

template <class Entry>
Batch<Entry>::Batch() : bytes_(encode(ListOf<Entry>{})) {}

template <class Entry>
bool Batch<Entry>::add(const Entry& entry) {
    const auto before = bytes_.size();
    WireWriter out(bytes_);
    Codec<Rules>::write(out, entry);
    if (bytes_.size() > kMaxMessage) {
        bytes_.resize(before);
        return false;
    }
    ++count_;
    return true;
}

template <class Entry>
Bytes Batch<Entry>::take() {
    Bytes out{bytes_.front()};
    out.swap(bytes_);
    count_ = 0;
    return out;
}

template class Batch<CheckSpec>;
template class Batch<CheckId>;
template class Batch<Transition>;
template class Batch<Status>;

}  // namespace lvs::checkers::wire
