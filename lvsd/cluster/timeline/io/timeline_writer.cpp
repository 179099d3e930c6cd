// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/timeline/io/timeline_writer.hpp"

#include <fmt/core.h>

#include <random>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/director/io/wall_time.hpp"

namespace lvs::director {
namespace {

std::uint64_t random_run() {
    std::random_device device;
    return std::uniform_int_distribution<std::uint64_t>()(device);
}

timeline::Clocks both_clocks() {
    return {monotonic_now(), wall_now()};
}

std::vector<std::string> notes_on_absent(const status::Cluster& cluster) {
    std::vector<std::string> out;
    for (const auto& each : cluster.directors)
        if (!each.member)
            out.push_back(
                fmt::format("the events of {} are missing, because it is no member (lvsctl cluster init)", each.name));
        else if (!each.member->is_connected)
            out.push_back(fmt::format("{} is not connected, so its latest events may be missing", each.member->name));
    return out;
}

}  // namespace

TimelineWriter::TimelineWriter(asio::io_context& loop, const std::string& state_dir, LoopCallbacks callbacks,
                               OnOpenAlerts on_open_alerts)
    : callbacks_(std::move(callbacks)),
      on_open_alerts_(std::move(on_open_alerts)),
      run_(random_run()),
      timeline_(std::make_shared<timeline::Timeline>(
          state_dir.empty() ? ":memory:" : state_dir + '/' + timeline::kFileName, run_)),
      worker_(loop),
      timer_(loop) {}

void TimelineWriter::set_director(std::string name) {
    if (director_.empty())
        worker_.run([shared = timeline_, name] { return shared->open_alerts(name); }, on_open_alerts_);
    director_ = std::move(name);
    plan_flush();
}

void TimelineWriter::add(const events::Event& event) {
    if (!timeline::is_recorded(event)) return;
    if (batch_.own.size() < timeline::kMaxUnstored)
        batch_.own.push_back(event);
    else
        ++lost_;
    plan_flush();
}

// A member has at most one message of each kind in the batch, even if the disk hangs.
void TimelineWriter::receive(timeline::PeerMessage message) {
    std::erase_if(batch_.messages, [&message](const auto& each) {
        return each.second.peer == message.peer && each.second.content.index() == message.content.index();
    });
    batch_.messages.emplace_back(both_clocks(), std::move(message));
    plan_flush();
}

// The pause joins a burst into one transaction, and lets the handoff reach the disk first.
void TimelineWriter::plan_flush() {
    const bool has_work = !batch_.own.empty() || !batch_.messages.empty() || !failure_.empty();
    if (!has_work || flushes_ != 0 || timer_.is_pending()) return;
    timer_.start(std::chrono::milliseconds(failure_.empty() ? 50 : 1000), [this] { flush(); });
}

void TimelineWriter::flush() {
    if (director_.empty()) return;
    ++flushes_;
    auto write = [shared = timeline_, batch = std::exchange(batch_, {}), id = run_, name = director_]() mutable {
        for (const auto& event : batch.own)
            shared->add(timeline::record_of(event, id, name));
        for (auto& [arrival, message] : batch.messages)
            shared->receive(arrival, std::move(message));
        return Flushed{shared->flush(both_clocks()), shared->failure()};
    };
    worker_.run(std::move(write), [this](Flushed flushed) { on_flushed(std::move(flushed)); });
}

void TimelineWriter::on_flushed(Flushed flushed) {
    --flushes_;
    for (auto& message : flushed.messages)
        callbacks_.handle(std::move(message));

    if (failure_ != flushed.failure) {
        failure_ = flushed.failure;
        callbacks_.on_change();
    }
    plan_flush();
}

void TimelineWriter::read(const events::Query& query, const status::Cluster& cluster, dbus::Reply reply) {
    flush();
    auto notes = notes_on_absent(cluster);
    if (lost_ != 0) notes.push_back(fmt::format("{} events are missing, because the disk was too slow", lost_));
    worker_.run([shared = timeline_, query, name = director_, notes] { return shared->read(query, name, notes); },
                [send = std::move(reply)](std::string text) { send({std::move(text)}); });
}

void TimelineWriter::close() {
    timer_.cancel();
    flush();
    (void)worker_.wait(std::chrono::seconds(1));
}

}  // namespace lvs::director
