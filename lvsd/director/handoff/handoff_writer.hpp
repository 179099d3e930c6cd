// SPDX-License-Identifier: GPL-2.0-or-later
//
// Owns the handoff (handoff.hpp), and all that waits until the state directory has it: replies, and new IPVS services.
// Only its functions can change the handoff, so no change lacks a new serial number. Pure. Owner: the director.
#pragma once

#include <deque>

#include "lvsd/director/part.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class HandoffWriter final : public Part {
public:
    // `orders`: the replicated overrides, restored from the same handoff. It must outlive the writer.
    HandoffWriter(Handoff former, bool is_stored, const cluster::ReplicatedSet& orders);

    [[nodiscard]] const Handoff& operator*() const { return handoff_; }
    [[nodiscard]] const Handoff* operator->() const { return &handoff_; }

    // Sets one member of the handoff. If its value changes, the next update() has the handoff written.
    template <class T>
    void set(T Handoff::*member, const std::type_identity_t<T>& value) {
        if (handoff_.*member != value) versioned_.edit().*member = value;
    }

    // Has the handoff written once more, although it has not changed. It does nothing if there has never been one.
    void write_again() {
        if (handoff_.serial != 0) retry_ = kAtOnce;
    }

    // Returns true if the handoff or the orders have changed since the last update().
    [[nodiscard]] bool is_modified() const;

    // Records a new IPVS service, and holds it back until the state directory names it. Otherwise a crash could leave
    // it in the kernel for ever.
    // It skips a service that the handoff has, and holds none back while the state directory is overdue.
    void own(Time now, const ipvs::ServiceKey& key);

    [[nodiscard]] const std::set<ipvs::ServiceKey>& held_back() const { return held_back_; }

    // Returns and forgets the services that were held back, once the state directory has answered, even with an error,
    // or is overdue. Until then the result is empty.
    [[nodiscard]] std::set<ipvs::ServiceKey> take_released(Time now);

    // Marks an owned service as no longer desired. It stays in the handoff until forget_retired() removes it.
    void retire(const ipvs::ServiceKey& key);

    // Removes the retired services that have left the kernel from the handoff. One that is desired again stays owned.
    void forget_retired(const ipvs::Table& desired, const ipvs::Owned& in_kernel);

    // Replies once the changes of this step are stored, or with `not_stored` after a failure or kStoreTimeout.
    void reply_when_stored(Time now, RequestId id, dbus::Answer stored, dbus::Answer not_stored);

    // Gives all changes of this step one new serial number, and sends the replies that are due. Call it at the end of a
    // step.
    void update(Time now, Effects& out);

    // Records the result of a write. After an error it emits an event, and tries again after kStoreRetry. Returns the
    // version of the orders that the state directory has from now on; absent: the same as before.
    [[nodiscard]] std::optional<cluster::Version> on_stored(Time now, const Stored& stored, Effects& out);

    // Returns true if nothing waits for the state directory, so that lvsd may exit.
    [[nodiscard]] bool is_idle(Time now) const;

    // Emits an event for damage of the state directory that the start has found; an empty text does nothing. The alert
    // lasts for an hour, or until forget_damage().
    void report_damage(Time now, const std::string& damage, Effects& out);

    void forget_damage() { damage_.set({}); }

    [[nodiscard]] Deadline deadline() const override;
    [[nodiscard]] Deadline deadline_in_any_phase() const override;
    void describe(Readings& readings) const override;
    [[nodiscard]] std::uint64_t generation() const override { return failure_.generation + damage_.generation; }

private:
    struct Unstored {  // a reply that waits for the state directory
        RequestId id{};
        dbus::Answer stored, not_stored;
        Time deadline{};
        std::uint64_t serial = 0;  // the handoff that has the command; 0: the next one
    };
    [[nodiscard]] bool is_writing() const { return answered_ != handoff_.serial; }
    [[nodiscard]] bool is_overdue(Time now) const { return is_writing() && now >= since_ + kStoreTimeout; }
    void set_failure(Time now, const std::string& failure, Effects& out);
    void send_replies(Time now, Effects& out);

    Versioned<Handoff> versioned_;
    const Handoff& handoff_ = versioned_.value;
    LastSeen numbered_;  // the generation that has got the last serial number
    std::uint64_t written_ = handoff_.serial, answered_ = handoff_.serial;  // serial numbers
    Time since_{};                                                          // when the oldest unanswered write began
    std::optional<Time> retry_;
    Versioned<std::string> failure_, damage_;
    Time damage_ends_{};
    std::deque<Unstored> unstored_;

    const cluster::ReplicatedSet& orders_;
    std::uint64_t orders_generation_ = orders_.generation();  // the handoff has this one
    // By the serial number of the first handoff that has them.
    std::map<std::uint64_t, cluster::Version> unstored_orders_;

    std::set<ipvs::ServiceKey> held_back_;
    std::uint64_t held_back_until_ = 0;  // a serial number
    std::set<ipvs::ServiceKey> retiring_ = handoff_.owned;
};

}  // namespace lvs::director
