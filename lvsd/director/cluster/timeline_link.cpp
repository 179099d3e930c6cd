// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/cluster/timeline_link.hpp"

#include <utility>

namespace lvs::director {

void TimelineLink::update() {
    auto former = std::exchange(epochs_, {});
    for (const auto peer : replica_.connected()) {
        const auto epoch = epochs_[peer] = replica_.epoch(peer);
        if (former[peer] != epoch) out_.add(timeline::Letter{peer, epoch, timeline::Connected{}});
        former.erase(peer);
    }
    for (const auto& [peer, epoch] : former)
        out_.add(timeline::Letter{peer, epoch, timeline::Disconnected{}});
}

void TimelineLink::on_message(const cluster::Envelope& envelope) {
    const auto epoch = replica_.epoch(envelope.peer);
    if (const auto* question = std::get_if<cluster::WantEvents>(&envelope.message))
        out_.add(timeline::Letter{envelope.peer, epoch, *question});
    if (const auto* answer = std::get_if<cluster::Events>(&envelope.message))
        out_.add(timeline::Letter{envelope.peer, epoch, *answer});
}

void TimelineLink::send(timeline::Letter letter) {
    if (replica_.epoch(letter.peer) != letter.epoch) return;
    if (auto* question = std::get_if<cluster::WantEvents>(&letter.content))
        replica_.send(letter.peer, std::move(*question));
    if (auto* answer = std::get_if<cluster::Events>(&letter.content)) replica_.send(letter.peer, std::move(*answer));
}

}  // namespace lvs::director
