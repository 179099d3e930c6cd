// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/timeline/timeline_link.hpp"

#include <utility>

namespace lvs::director {

void TimelineLink::update() {
    auto former = std::exchange(epochs_, {});
    for (const auto peer : replica_.connected()) {
        const auto epoch = replica_.epoch(peer);
        epochs_[peer] = epoch;
        if (former[peer] != epoch) out_.add(timeline::PeerMessage{peer, epoch, timeline::Connected{}});
        former.erase(peer);
    }
    for (const auto& [peer, epoch] : former)
        out_.add(timeline::PeerMessage{peer, epoch, timeline::Disconnected{}});
}

void TimelineLink::on_message(const cluster::Envelope& envelope) {
    const auto epoch = replica_.epoch(envelope.peer);
    if (const auto* question = std::get_if<cluster::WantEvents>(&envelope.message))
        out_.add(timeline::PeerMessage{envelope.peer, epoch, *question});
    if (const auto* answer = std::get_if<cluster::Events>(&envelope.message))
        out_.add(timeline::PeerMessage{envelope.peer, epoch, *answer});
}

void TimelineLink::send(timeline::PeerMessage message) {
    if (replica_.epoch(message.peer) != message.epoch) return;
    if (auto* question = std::get_if<cluster::WantEvents>(&message.content))
        replica_.send(message.peer, std::move(*question));
    if (auto* answer = std::get_if<cluster::Events>(&message.content)) replica_.send(message.peer, std::move(*answer));
}

}  // namespace lvs::director
