// SPDX-License-Identifier: GPL-2.0-or-later
//
// The connections to the other members, and the exchange of the sets.
#include "lvsd/cluster/replication/replica.hpp"

#include <algorithm>
#include <utility>

namespace lvs::cluster {
namespace {

constexpr Duration kFirstPause = std::chrono::milliseconds(100), kLongestPause = std::chrono::seconds(2);
constexpr Duration kDiscovery = std::chrono::milliseconds(300);  // for the first answers on the cluster link
constexpr Duration kLongestCatchUp = std::chrono::seconds(3);
constexpr Duration kTwinShown = 5 * kLongestPause;  // a twin that runs dials again by then

}  // namespace

Replica::Replica(DirectorId id, std::string seed) : id_(id), seed_(std::move(seed)) {}

void Replica::restore(Topic topic, Time taken, const SetState& state) {
    if (set(topic).merge(taken, state)) stored_.of(topic) = state.seen;
    set(topic).mark_as_estimated();
}

void Replica::configure(Time now, Settings settings) {
    // The operator has changed the file, perhaps back to the key that a NextKey replaces.
    if (started_ && new_key_.empty() && settings.key != settings_.key)
        shared().erase_if<NextKey>([](const auto&) { return true; });
    if (settings.key == new_key_) new_key_.clear();
    settings_ = std::move(settings);
    if (!started_) started_ = now;
}

void Replica::set_neighbors(std::vector<Neighbor> neighbors) {
    for (const auto& each : neighbors)
        if (each.is_present && std::ranges::count(neighbors_, each) == 0) targets_.erase(each.member.address);
    neighbors_ = std::move(neighbors);
}

void Replica::redial() {
    for (auto& [address, target] : targets_)
        target.next = {};
}

void Replica::on_stored(Topic topic, Version version) {
    stored_.of(topic) = std::move(version);
}

// ---- connections ------------------------------------------------------------------------------------------

void Replica::on_event(Time now, const LinkEvent& event) {
    std::visit([&](const auto& each) { on(now, each); }, event);
}

void Replica::on(Time, const Opened& opened) {
    const bool is_dialled = opened.connection % 2 != 0;
    if (is_dialled && !connections_.contains(opened.connection)) return;

    connections_[opened.connection] = {opened.address, opened.secret};
    if (!is_dialled && std::ranges::count(link().secrets, opened.secret) == 0) {
        close(opened.connection);
        return;
    }
    if (!is_dialled && tokens_.contains(opened.secret)) return;

    Hello hello{id_, session_, settings_.name, {overrides().version(), shared().version()}};
    if (joining_ && joining_->connection == opened.connection) hello.needs = joining_->needs;
    commands_.emplace_back(Send{opened.connection, encode(Message(hello))});
}

void Replica::on(Time now, const Received& received) {
    const auto found = connections_.find(received.connection);
    if (found == connections_.end()) return;

    const auto from = found->second.peer;
    auto message = decode<Message>(received.bytes);
    if (message && std::holds_alternative<UnknownMessage>(*message)) return;

    const auto* hello = message ? std::get_if<Hello>(&*message) : nullptr;
    const auto* welcome = message ? std::get_if<Welcome>(&*message) : nullptr;
    if (joining_ && joining_->connection == received.connection) {
        if (welcome != nullptr && !welcome->key.empty()) {
            on_welcome(*welcome);
            return;
        }
        if (welcome != nullptr) joining_->refusal = welcome->refusal;
    } else if (from == 0 && hello != nullptr) {
        on_hello(now, received.connection, *hello);
        return;
    } else if (from != 0 && message && on_message(now, from, *std::move(message))) {
        return;
    }

    commands_.emplace_back(Close{received.connection});
    on(now, Closed{received.connection, "it has sent an invalid message"});
}

void Replica::on(Time now, const Closed& closed) {
    const auto connection = connections_.extract(closed.connection);
    if (!connection) return;

    if (joining_ && joining_->connection == closed.connection) {
        joining_->failure = closed.why;
        joining_->cause = closed.cause;
    }
    if (connection.mapped().peer != 0) drop(connection.mapped().peer);

    if (closed.connection % 2 == 0 && connection.mapped().peer == 0) return;
    auto& target = targets_[connection.mapped().address];
    target.pause = std::clamp(2 * target.pause, kFirstPause, kLongestPause);
    target.next = now + target.pause;
    target.why = closed.why;
    target.cause = closed.cause;
}

void Replica::on_hello(Time now, ConnectionId id, const Hello& hello) {
    const auto address = connections_.at(id).address;
    if (!is_key(connections_.at(id).secret)) {
        admit(now, id, hello);
        return;
    }

    owners_[address] = hello.id;
    if (hello.id == id_ || hello.id == 0 || removed_.contains(hello.id)) {
        commands_.emplace_back(Close{id});
        if (hello.id == id_ && hello.session != session_)
            on(now, Closed{id, "it has the name and the machine ID of this director", CloseCause::same_name});
        else
            on(now, Closed{id, "it is no other member"});
        return;
    }

    if (const auto former = peers_.find(hello.id); former != peers_.end() && former->second.session != hello.session) {
        // A member that has restarted has the same address. A copy with its name and machine ID has another.
        const auto is_same = [&](const auto& each) {
            return each.second.peer == hello.id && each.second.address == address;
        };
        if (std::ranges::none_of(connections_, is_same)) {
            former->second.twin = Twin{{hello.id, hello.name, address}, now + kTwinShown};
            close(id);
            return;
        }
        drop(hello.id);
    }

    connections_.at(id).peer = hello.id;
    targets_.erase(address);
    if (peers_.try_emplace(hello.id, Peer{hello.session, id, ++epochs_, hello.seen, {}}).second)
        note_member(now, {hello.id, hello.name, address});
}

// False: the message is invalid.
bool Replica::on_message(Time now, DirectorId from, Message message) {
    auto& peer = peers_.at(from);
    if (const auto* update = std::get_if<Update>(&message)) {
        peer.seen.of(update->topic) = update->state.seen;
        peer.has_state |= update->topic == kTopics.back();
        if (peer.has_state) awaits_state_ = false;
        return set(update->topic).merge(now, update->state);
    }

    if (const auto* saved = std::get_if<Saved>(&message))
        peer.stored = saved->stored;
    else if (auto* report = std::get_if<Report>(&message))
        reports_.receive(now, from, std::move(*report));
    else
        inbox_.push_back({from, std::move(message)});
    return true;
}

void Replica::close(ConnectionId id) {
    connections_.erase(id);
    commands_.emplace_back(Close{id});
}

void Replica::drop(DirectorId peer) {
    peers_.erase(peer);
    reports_.forget(peer);
    std::erase_if(outbox_, [peer](const Envelope& envelope) { return envelope.peer == peer; });
    std::erase_if(connections_, [&](const auto& entry) {
        if (entry.second.peer == peer) commands_.emplace_back(Close{entry.first});
        return entry.second.peer == peer;
    });
}

std::map<IpAddress, std::string> Replica::unreached() const {
    std::map<IpAddress, std::string> addresses;
    const auto add = [&](DirectorId id, const IpAddress& address, const std::string& interface) {
        if (const auto owner = owners_.find(address); id == 0 && owner != owners_.end()) id = owner->second;
        const bool is_wanted = id != id_ && !peers_.contains(id) && !removed_.contains(id);
        if (is_wanted && (!address.is_link_local() || !interface.empty())) addresses.emplace(address, interface);
    };

    for (const auto& [member, interface, is_present, is_stopped] : neighbors_)
        add(member.id, member.address, interface);
    for (const auto& [id, member] : members_)
        add(id, member.address, "");
    for (const auto& address : settings_.peers)
        add(0, address, "");
    if (joining_ && joining_->has_key) add(0, joining_->via.address, "");

    for (const auto& [id, connection] : connections_)
        if (connection.peer == 0 && id % 2 != 0) addresses.erase(connection.address);
    return addresses;
}

ConnectionId Replica::dial(const Endpoint& to, const std::string& interface, const std::string& secret) {
    last_dial_ += 2;
    connections_[last_dial_] = {to.address, secret};
    commands_.emplace_back(Dial{last_dial_, to, interface, secret});
    return last_dial_;
}

void Replica::dial(Time now) {
    next_dial_.reset();
    if (!is_on()) return;
    for (const auto& [address, interface] : unreached()) {
        const bool is_sponsor = joining_ && joining_->via.address == address;
        if (const auto next = targets_[address].next; next > now)
            next_dial_ = std::min(next, next_dial_.value_or(next));
        else
            (void)dial({address, is_sponsor ? joining_->via.port : settings_.port}, interface, secret_);
    }
}

// ---- each step --------------------------------------------------------------------------------------------

void Replica::update(Time now) {
    std::erase_if(tokens_, [now](const auto& token) { return token.second <= now; });
    for (auto& [id, peer] : peers_)
        if (peer.twin && peer.twin->expires <= now) peer.twin.reset();

    read_members();
    note_replacements(now);
    update_key(now);
    retain_unwritten_key(now);
    use_key();

    if (!is_on())
        while (!peers_.empty())
            drop(peers_.begin()->first);
    dial(now);

    is_discovering_ &= started_ && members_.empty() && peers_.empty() && now < *started_ + kDiscovery && is_on();
    is_settled_ |= started_ && (!is_catching_up() || now >= *started_ + kLongestCatchUp);
}

std::vector<LinkCommand> Replica::flush(Time now) {
    read_members();  // a removed member gets no further state
    use_key();

    for (auto& [id, peer] : peers_) {
        const auto send = [&, connection = peer.connection](const Message& message) {
            commands_.emplace_back(Send{connection, encode(message)});
        };
        for (auto& report : reports_.take_unsent(now, peer.sent_reports))
            send(std::move(report));

        for (const auto topic : kTopics) {
            const auto generation = set(topic).generation();
            const auto sent = std::exchange(peer.sent.at(static_cast<std::size_t>(topic)), generation);
            if (sent == generation) continue;
            // The first state is complete, because the member may have lost a blob that it has seen.
            send(Update{topic, set(topic).state(now, sent ? peer.seen.of(topic) : Version())});
        }

        if (peer.sent_stored != stored_) send(Saved{stored_});
        peer.sent_stored = stored_;
        for (const auto& envelope : outbox_)
            if (envelope.peer == id) send(envelope.message);
    }

    outbox_.clear();
    return std::exchange(commands_, {});
}

std::optional<Time> Replica::deadline() const {
    auto due = next_dial_.value_or(Time::max());
    for (const auto& [secret, expires] : tokens_)
        due = std::min(due, expires);
    for (const auto& [id, peer] : peers_)
        if (peer.twin) due = std::min(due, peer.twin->expires);
    if (started_ && !is_settled_) due = std::min(due, *started_ + (is_discovering_ ? kDiscovery : kLongestCatchUp));
    return due == Time::max() ? std::nullopt : std::optional(due);
}

void Replica::send(DirectorId to, Message message) {
    (to == id_ ? inbox_ : outbox_).push_back({to, std::move(message)});
}

// ---- questions --------------------------------------------------------------------------------------------

bool Replica::is_catching_up() const {
    if (!is_on()) return false;
    const auto is_first_dial = [this](const auto& entry) {
        const auto target = targets_.find(entry.second.address);
        const auto owner = owners_.find(entry.second.address);
        return entry.first % 2 != 0 && entry.second.peer == 0 &&
               (target == targets_.end() || target->second.why.empty()) &&
               (owner == owners_.end() || !peers_.contains(owner->second));
    };
    return is_discovering_ || std::ranges::any_of(connections_, is_first_dial) ||
           std::ranges::any_of(peers_, [](const auto& entry) { return !entry.second.has_state; });
}

std::uint64_t Replica::epoch(DirectorId director) const {
    if (director == id_) return session_;
    const auto found = peers_.find(director);
    return found != peers_.end() && found->second.has_state ? found->second.epoch : 0;
}

std::vector<DirectorId> Replica::connected() const {
    std::vector<DirectorId> out;
    for (const auto& [id, peer] : peers_)
        if (peer.has_state) out.push_back(id);
    return out;
}

std::vector<Member> Replica::twins() const {
    std::vector<Member> found;
    for (const auto& [id, peer] : peers_)
        if (peer.twin) found.push_back(peer.twin->member);

    const auto is_own_twin = [this](const Neighbor& each) { return each.is_present && each.member.id == id_; };
    if (const auto own = std::ranges::find_if(neighbors_, is_own_twin); own != neighbors_.end())
        found.push_back(own->member);
    return found;
}

std::vector<MemberStatus> Replica::members() const {
    if (!is_on()) return {};

    auto all = members_;
    for (const auto& each : neighbors_)
        if (each.member.id != id_ && !removed_.contains(each.member.id)) all.emplace(each.member.id, each.member);

    std::vector<MemberStatus> statuses;
    for (const auto& [id, member] : all) {
        auto& status = statuses.emplace_back(MemberStatus{member, epoch(id) != 0});
        const auto neighbor = std::ranges::find(neighbors_, id, [](const Neighbor& each) { return each.member.id; });
        status.is_stopped = neighbor != neighbors_.end() && neighbor->is_stopped;

        const auto target = targets_.find(member.address);
        if (target == targets_.end() || peers_.contains(id)) continue;
        status.why = target->second.why;
        status.cause = target->second.cause;
        status.is_cut_off =
            target->second.pause >= kLongestPause && (neighbor == neighbors_.end() || neighbor->is_present);
    }

    std::ranges::stable_sort(statuses, {}, &Member::name);
    return statuses;
}

bool Replica::has_seen(DirectorId member, Topic topic, const Version& version) const {
    const auto found = peers_.find(member);
    return found != peers_.end() && covers(found->second.seen.of(topic), version);
}

bool Replica::has_stored(DirectorId member, Topic topic, const Version& version) const {
    if (member == id_) return covers(stored_.of(topic), version);
    const auto found = peers_.find(member);
    return found != peers_.end() && covers(found->second.stored.of(topic), version);
}

bool Replica::is_stored_by_all(Topic topic, ItemId item) const {
    const auto has_it = [&](DirectorId member) { return has_stored(member, topic, {{item.writer, item.serial}}); };
    return is_settled_ && has_it(id_) && std::ranges::all_of(members(), has_it, &Member::id);
}

bool Replica::is_shared_everywhere() const {
    return std::ranges::all_of(connected(),
                               [this](auto id) { return has_seen(id, Topic::shared, shared().version()); });
}

}  // namespace lvs::cluster
