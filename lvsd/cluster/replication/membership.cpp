// SPDX-License-Identifier: GPL-2.0-or-later
//
// Members, tokens and keys.
#include <fmt/format.h>
#include <algorithm>
#include <ranges>
#include <utility>

#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/cluster/replication/branches.hpp"
#include "lvsd/cluster/replication/replica.hpp"

namespace lvs::cluster {
namespace {

constexpr std::size_t kTokenBytes = 16, kKeyBytes = 32, kMaxTokens = 8;
constexpr Duration kKeyWritten = std::chrono::minutes(1);  // by then every member has a new key in its file

void erase_branch(ReplicatedSet& set, DirectorId director) {
    set.erase_if<BranchEntry>([director](const auto& item) { return item.value.director == director; });
}

}  // namespace

std::string secret_of(std::string_view key) {
    return heartbeat::derive_key(key, "replication");
}

std::string Replica::random_text(std::size_t bytes) {
    return to_hex(heartbeat::derive_key(seed_, "secret " + std::to_string(++draws_)).substr(0, bytes));
}

// These numbers are no secrets, and reveal 64 bits of the seed at most. An HMAC would make every lvsd initialise
// OpenSSL, which takes 2 MB.
std::uint64_t Replica::random() {
    return mixed(hash_of(seed_) + ++draws_) | 1U;
}

// ---- members ----------------------------------------------------------------------------------------------

void Replica::read_members() {
    const auto& set = shared();
    const auto generation =
        std::max({set.generation<Member>(), set.generation<RemovedMember>(), set.generation<NextKey>()});
    if (read_ == generation) return;
    read_ = generation;

    const auto former_keys = std::exchange(next_keys_, set.all<NextKey>());
    for (const auto& item : next_keys_)  // a rekey has begun on some member
        if (!item.value.is_active && std::ranges::count(former_keys, item.id, &Item<NextKey>::id) == 0) tokens_.clear();

    removed_.clear();
    for (const auto& item : set.all<RemovedMember>())
        removed_.insert(item.value.id);
    members_.clear();
    for (const auto& item : set.all<Member>())
        if (item.value.id != id_ && !removed_.contains(item.value.id)) members_[item.value.id] = item.value;

    for (const auto id : removed_)
        drop(id);
}

// A director that was installed anew has another id. It takes the place of the absent member with its address
// or its name. If it has both, the connection to that one need not have timed out.
void Replica::note_member(Time now, const Member& member) {
    const auto is_replaced = [&](const Member& each) {
        if (each.id == member.id || each.id == id_) return false;
        const bool is_there = each.address == member.address, has_name = each.name == member.name;
        return peers_.contains(each.id) ? is_there && has_name : is_there || has_name;
    };
    const auto interface_to = [this](const Member& each) {
        const auto found = std::ranges::find(neighbors_, each, &Neighbor::member);
        return found == neighbors_.end() ? std::string() : found->interface;
    };
    // A connection over a second network does not change the address by which a member is known.
    const auto is_on_other_network = [&](const Member& each) {
        const auto before = interface_to(each), after = interface_to(member);
        return each.id == member.id && !before.empty() && !after.empty() && before != after;
    };

    bool is_known = false;
    for (const auto& [id, added, each, blob] : shared().all<Member>()) {
        if (is_replaced(each))
            shared().erase_if<DueRevision>([&each](const auto& due) { return due.value.director == each.id; });
        if (is_replaced(each) && each.name != member.name) erase_branch(shared(), each.id);
        if (each == member || is_on_other_network(each))
            is_known = true;
        else if (each.id == member.id || is_replaced(each))
            shared().erase(id);
    }
    if (!is_known) shared().add(now, member);
}

// The new director may have connected over another network. Only the cluster link shows all its addresses.
void Replica::note_replacements(Time now) {
    for (const auto& neighbor : neighbors_) {
        const auto& next = neighbor.member;
        const auto is_replaced = [&](const Member& each) {
            return !peers_.contains(each.id) && each.name == next.name && each.address == next.address;
        };
        const bool runs = neighbor.is_present && peers_.contains(next.id) && members_.contains(next.id);
        if (runs && std::ranges::any_of(members_ | std::views::values, is_replaced)) note_member(now, next);
    }
    read_members();
}

void Replica::remove(Time now, DirectorId member) {
    shared().erase_if<Member>([member](const auto& item) { return item.value.id == member; });
    shared().erase_if<DueRevision>([member](const auto& item) { return item.value.director == member; });
    erase_branch(shared(), member);
    shared().add(now, RemovedMember{member});
    tokens_.clear();
    read_members();
}

// ---- tokens -----------------------------------------------------------------------------------------------

// A clone begins a cluster of its own.
void Replica::leave_original() {
    const auto all = [](const auto&) { return true; };
    shared().erase_if<Member>(all);
    shared().erase_if<DueRevision>(all);
    shared().erase_if<BranchEntry>(all);
    shared().erase_if<NextKey>(all);
    new_key_ = random_text(kKeyBytes);
    is_clone_ = false;
    read_members();
}

std::string Replica::invite(Time now) {
    if (is_clone_) leave_original();
    if (key().empty()) new_key_ = random_text(kKeyBytes);
    use_key();  // a change of the key ends only the tokens before this one
    if (tokens_.size() == kMaxTokens)
        tokens_.erase(std::ranges::min_element(tokens_, {}, [](const auto& token) { return token.second; }));
    auto token = random_text(kTokenBytes);
    tokens_.emplace(secret_of(token), now + kTokenLife);
    return token;
}

// Empty: it may join. A director that was installed anew has the name of an absent member.
std::string Replica::objection_to(const Hello& newcomer) const {
    const auto has_name = [&newcomer](const MemberStatus& each) {
        return each.is_connected && each.name == newcomer.name && each.id != newcomer.id;
    };
    if (newcomer.id == id_ || newcomer.name == name() || std::ranges::any_of(members(), has_name))
        return fmt::format(
            "the cluster has a member called {} already; give this director another host name, and "
            "restart lvsd",
            newcomer.name);

    const auto losses = losses_of(newcomer.needs);
    if (losses.empty()) return {};
    return fmt::format(
        "this director would lose {}, because it would get the state of {}. To keep that, let {} join this "
        "director instead; to join anyway, add --force",
        fmt::join(losses, " and "), name(), name());
}

// An item that this director has seen and erased is no loss.
std::vector<std::string> Replica::losses_of(const Holdings& needs) const {
    const auto has_seen_all = [this](Topic topic, const std::vector<ItemId>& items) {
        return std::ranges::all_of(items, [&](ItemId item) { return covers(set(topic).version(), item); });
    };
    const auto is_in_force = [this](const std::string& address) { return addresses_.contains(address); };
    const auto is_in_history = [this](std::uint64_t hash) { return std::ranges::count(configurations_, hash) != 0; };

    std::vector<std::string> losses;
    if (const auto lost = std::ranges::find_if_not(needs.addresses, is_in_force); lost != needs.addresses.end())
        losses.push_back(*lost);
    if (!std::ranges::all_of(needs.configurations, is_in_history)) losses.emplace_back("its history");
    if (!has_seen_all(Topic::overrides, needs.overrides)) losses.emplace_back("overrides or added servers");
    if (!has_seen_all(Topic::shared, needs.private_keys)) losses.emplace_back("private keys of certificates");
    return losses;
}

// The first message on a connection that has not used the key.
void Replica::admit(Time now, ConnectionId id, const Hello& hello) {
    const auto connection = connections_.extract(id).mapped();
    if (hello.id == 0 || !tokens_.contains(connection.secret)) {
        close(id);
        return;
    }
    if (auto refusal = objection_to(hello); !refusal.empty()) {
        commands_.push_back(Send{id, encode(Message(Welcome{"", std::move(refusal)}))});
        return;
    }

    tokens_.erase(connection.secret);
    shared().erase_if<RemovedMember>([&hello](const auto& item) { return item.value.id == hello.id; });
    note_member(now, {hello.id, hello.name, connection.address});
    newcomers_.push_back(hello.id);
    commands_.emplace_back(Send{id, encode(Message(Welcome{key()}))});  // the newcomer closes the connection
}

void Replica::join(const Endpoint& via, const std::string& token, Holdings needs) {
    if (joining_) close(joining_->connection);
    joining_ = {via, dial(via, "", secret_of(token)), std::move(needs)};
}

// A director that joins only receives.
void Replica::on_welcome(const Welcome& welcome) {
    while (!connections_.empty())
        close(connections_.begin()->first);
    peers_.clear();
    owners_.clear();
    targets_.clear();
    tokens_.clear();

    overrides().reset(random());
    shared().reset(random());
    stored_ = {};

    new_key_ = welcome.key;
    joining_->has_key = true;
    awaits_state_ = true;
    is_clone_ = false;
}

// ---- keys -------------------------------------------------------------------------------------------------

std::string Replica::channel_key() const {
    return is_clone_ ? to_hex(heartbeat::derive_key(seed_, "clone")) : key();
}

std::string Replica::change_key(Time now) {
    shared().erase_if<NextKey>([](const auto& item) { return !item.value.is_active; });
    const NextKey next{random_text(kKeyBytes), secret_, false};
    shared().add(now, next);
    return next.key;
}

// Two members cannot activate different keys. Each waits until the other has stored its own, and has the other's by
// then.
void Replica::update_key(Time now) {
    if (next_keys_.empty() || !is_on()) return;
    use_key();

    const Item<NextKey>* chosen = nullptr;
    for (const auto& item : next_keys_) {
        if (item.value.replaces == secret_ && (chosen == nullptr || !chosen->value.is_active)) chosen = &item;
        const bool is_over = item.value.replaces != secret_ && is_key_written() && now >= item.added + kKeyWritten;
        if (is_over && is_stored_by_all(Topic::shared, item.id)) shared().erase(item.id);
    }
    if (chosen == nullptr || (!chosen->value.is_active && !is_stored_by_all(Topic::shared, chosen->id))) return;

    new_key_ = chosen->value.key;
    replaced_key_ = settings_.key;
    for (auto& [id, connection] : connections_)  // the connected members get this key, so their connections stay
        if (connection.peer != 0) connection.secret = secret_of(new_key_);

    if (chosen->value.is_active) return;
    shared().erase_if<NextKey>([](const auto&) { return true; });
    shared().add(now, NextKey{new_key_, secret_, true});
}

// While the file has the replaced key, only a NextKey leads a restart to the one in use. The other members cannot know
// that, so this director adds the item again when they erase it.
void Replica::retain_unwritten_key(Time now) {
    if (is_key_written() || replaced_key_ != settings_.key) return;

    const NextKey needed{new_key_, secret_of(settings_.key), true};
    for (const auto& item : shared().all<NextKey>()) {
        if (!item.value.is_active || item.value.replaces != needed.replaces) continue;
        if (item.value.key == needed.key) return;
        shared().erase(item.id);
    }
    shared().add(now, needed);
}

// Ends the tokens and connections of the former key. One that has not named its director yet may belong to a removed
// one.
void Replica::use_key() {
    if (used_key_ == key()) return;

    if (!used_key_.empty()) {
        ++key_generation_;
        tokens_.clear();
    }
    used_key_ = key();
    secret_ = key().empty() ? "" : secret_of(key());

    for (const auto& [id, connection] : std::map(connections_)) {
        const bool has_token = tokens_.contains(connection.secret) || (joining_ && joining_->connection == id);
        if (has_token || is_key(connection.secret)) continue;
        if (connection.peer != 0)
            drop(connection.peer);
        else
            close(id);
    }
    targets_.clear();
}

bool Replica::is_key(const std::string& secret) const {
    return secret == secret_ || std::ranges::any_of(next_keys_, [&](const auto& item) {
               return item.value.replaces == secret_ && secret_of(item.value.key) == secret;
           });
}

LinkSettings Replica::link() const {
    if (!is_on()) return {};
    LinkSettings out{settings_.port, {secret_}};
    for (const auto& item : next_keys_)
        if (item.value.replaces == secret_) out.secrets.push_back(secret_of(item.value.key));
    for (const auto& [secret, expires] : tokens_)
        out.secrets.push_back(secret);
    return out;
}

}  // namespace lvs::cluster
