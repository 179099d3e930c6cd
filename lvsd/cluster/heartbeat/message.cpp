// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/message.hpp"

#include <lvsd/cluster/heartbeat/heartbeat.pb.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <memory>

#include "lvsd/base/protobuf.hpp"
#include "lvsd/base/wire_bytes.hpp"

namespace lvs::heartbeat {

struct Body {  // the members of a Message that follow its header, as far as its kind has them
    std::vector<std::uint64_t> ids;
    std::optional<bool> is_mutual;
    std::optional<Report> report;
    std::optional<Branch> branch;
    std::optional<Sums> sums;
    std::vector<Choice> choices;
    std::vector<AdvertSource> sources;
    std::optional<bool> is_final;
    std::vector<ElectionState> election_states;
    std::vector<IpAddress> addresses;
    std::optional<Vote> vote;
    std::vector<std::uint64_t> heard;
    std::optional<Origin> origin;
    std::optional<Digests> digests;
};

}  // namespace lvs::heartbeat

namespace lvs::protobuf {

LVS_PROTO_FIELDS(heartbeat::Role, router, role);
LVS_PROTO_FIELDS(heartbeat::SyncState, is_on, wants, served, count);
LVS_PROTO_FIELDS(heartbeat::SpotCheck, asks, samples, answers, missing);
LVS_PROTO_FIELDS(heartbeat::Announcing, membership, addresses, tables, is_announcing);
LVS_PROTO_FIELDS(heartbeat::Report, id, name, version, config, config_age, servers_up, servers_total, routers, masters,
                 not_ready_reason, alert, config_time, conn_sync, unicast, roles, connections, announcing, spot_check,
                 claims, claimed, alert_kind);
LVS_PROTO_FIELDS(heartbeat::Branch, number, digits);
LVS_PROTO_FIELDS(heartbeat::SettingName, object, key);
LVS_PROTO_FIELDS(heartbeat::Sums::Sum, count, hash);
LVS_PROTO_FIELDS(heartbeat::Sums, below, first);
LVS_PROTO_FIELDS(heartbeat::Choice, service, server, rank);
LVS_PROTO_FIELDS(heartbeat::AdvertSource, router, address, multicast);
LVS_PROTO_FIELDS(heartbeat::ElectionState, group, vrid, is_master, may_hold, reach, best_reach, claim_fails, pools,
                 unserved, priority, priority_loss, preempts, restraint, master, successor, has_claimed, misses_adverts,
                 is_missed, cuts, hints, is_isolated, default_routes, has_no_server);
LVS_PROTO_FIELDS(heartbeat::Origin, id, name, session, counter);
LVS_PROTO_FIELDS(heartbeat::Vote, kind, stamp, standing, addresses, directors, reaches_witness);
LVS_PROTO_FIELDS(heartbeat::Digests, own, held);
LVS_PROTO_FIELDS(heartbeat::Body, ids, is_mutual, report, branch, sums, choices, sources, is_final, election_states,
                 addresses, vote, heard, origin, digests);

}  // namespace lvs::protobuf

namespace lvs::heartbeat {
namespace {

constexpr std::array<std::uint8_t, 4> kMagic{'L', 'V', 'S', 'p'};
constexpr std::uint8_t kFormat = 2;
constexpr std::size_t kTag = 40, kTagSize = 32;
constexpr std::size_t kMaxName = 72, kMaxVersion = 32, kMaxReason = 186, kMaxAlert = 114;

using Tag = std::array<std::uint8_t, kTagSize>;

using MacContext = std::unique_ptr<EVP_MAC_CTX, Freer<EVP_MAC_CTX_free>>;

MacContext new_hmac_sha256() {
    const std::unique_ptr<EVP_MAC, Freer<EVP_MAC_free>> hmac(EVP_MAC_fetch(nullptr, "HMAC", nullptr));
    LVS_ASSERT(hmac != nullptr);
    MacContext context(EVP_MAC_CTX_new(hmac.get()));

    std::string digest = "SHA256";
    const std::array parameters{OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
                                OSSL_PARAM_construct_end()};
    LVS_ASSERT(context != nullptr && EVP_MAC_CTX_set_params(context.get(), parameters.data()) == 1);
    return context;
}

// The HMAC of the message, computed with the tag field set to zero.
Tag tag_of(std::span<const std::uint8_t> bytes, std::string_view key) {
    LVS_ASSERT(bytes.size() >= kTag + kTagSize);

    // OpenSSL 3.0 needs longer to set up a context than to sign a message, so each thread has one.
    thread_local const auto context = new_hmac_sha256();
    const auto* secret = key.empty() ? "" : key.data();  // a null pointer would select the former key
    LVS_ASSERT(EVP_MAC_init(context.get(), reinterpret_cast<const unsigned char*>(secret), key.size(), nullptr) == 1);

    Tag tag{};
    for (const auto part : {bytes.first(kTag), std::span<const std::uint8_t>(tag), bytes.subspan(kTag + kTagSize)})
        LVS_ASSERT(EVP_MAC_update(context.get(), part.data(), part.size()) == 1);
    LVS_ASSERT(EVP_MAC_final(context.get(), tag.data(), nullptr, tag.size()) == 1);
    return tag;
}

// ---- limits, for both directions --------------------------------------------------------------------------

template <class List>
void limit_size(List& list, std::size_t max) {
    if (list.size() > max) list.resize(max);
}

// Replaces control characters, because the text is shown in terminals and logs.
void limit_text(std::string& text, std::size_t max) {
    limit_size(text, max);
    for (auto& c : text)
        if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) c = '?';
}

void limit(Report& report) {
    limit_text(report.name, kMaxName);
    limit_text(report.version, kMaxVersion);
    limit_text(report.not_ready_reason, kMaxReason);
    limit_text(report.alert, kMaxAlert);
    limit_size(report.roles, kRolesPerMessage);
    limit_size(report.spot_check.samples, kMaxSamples);

    for (auto& each : report.roles)
        if (each.role > RouterRole::master) each.role = RouterRole::not_ready;
    if (!report.conn_sync.is_on) {
        report.conn_sync = {};
        report.connections = 0;
    }

    report.announcing.membership = std::min(report.announcing.membership, Membership::left);
    // The addresses use space that the roles leave free. The condition is the same for all messages of one report.
    const bool has_room = std::max<std::size_t>(report.routers, report.roles.size()) <= kRolesPerMessage / 2;
    limit_text(report.announcing.addresses, has_room ? kMaxAnnounced : 0);
}

void limit(std::vector<ElectionState>& states) {
    std::size_t size = 0, count = 0;
    for (auto& state : states) {
        limit_size(state.unserved, kMaxUnserved);
        state.reach = std::min(state.reach, Reachability::gateway);
        state.best_reach = std::min(state.best_reach, Reachability::gateway);
        state.restraint = std::min(state.restraint, Restraint::no_witness);
        limit_size(state.hints, kMaxHints);
        size += max_size_of(state);
        if (size <= kRoomForStates) ++count;
    }
    limit_size(states, count);
}

void limit(Body& body) {
    limit(body.election_states);
    limit_size(body.addresses, kMaxNetworks);
    limit_size(body.heard, kMaxMembers);
    limit_size(body.ids, kIdsPerMessage);
    limit_size(body.choices, kChoicesPerMessage);
    limit_size(body.sources, kSourcesPerMessage);

    for (auto& choice : body.choices)
        choice.rank = std::min(choice.rank, Rank::master);
    for (auto& source : body.sources)
        source.multicast = std::min(source.multicast, model::Multicast::dropped);

    if (body.report) limit(*body.report);
    if (body.origin) {
        limit_text(body.origin->name, kMaxName);
        body.addresses.clear();
    }
    if (body.vote) {
        limit_size(body.vote->addresses, kAddressesPerVote);
        limit_size(body.vote->directors, 2 * kMaxMembers);
    }
    if (body.sums) {
        limit_text(body.sums->first.object, kMaxName);
        limit_text(body.sums->first.key, kMaxName);
    }
}

// ---- the body ---------------------------------------------------------------------------------------------

std::string write_body(const Message& message) {
    LVS_ASSERT(message.report.roles.size() <= kRolesPerMessage);
    Body body;
    switch (message.kind) {
        case Kind::hello:
            body.ids = message.ids;
            break;
        case Kind::challenge:
            break;
        case Kind::report:
            body.ids = message.ids;
            body.is_mutual = message.is_mutual;
            body.report = message.report;
            break;
        case Kind::ask:
            body.branch = message.branch;
            break;
        case Kind::answer:
            body.branch = message.branch;
            body.sums = message.sums;
            body.report.emplace().config = message.report.config;
            break;
        case Kind::bye:
            body.is_final = message.is_final;
            break;
        case Kind::choices:
            body.choices = message.choices;
            break;
        case Kind::sources:
            body.sources = message.sources;
            break;
        case Kind::vote:
            body.vote = message.vote;
            break;
        case Kind::digests:
            body.digests = message.digests;
            break;
        case Kind::election_states:
            body.election_states = message.election_states;
            body.addresses = message.addresses;
            body.heard = message.heard;
            body.origin = message.origin;
            break;
    }

    limit(body);
    return protobuf::encode<pb::Body>(body);
}

// Returns false if the body is invalid.
bool read_body(std::span<const std::uint8_t> bytes, Message& message) {
    auto body = protobuf::decode<pb::Body, Body>({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
    if (!body) return false;
    limit(*body);

    message.ids = std::move(body->ids);
    message.is_mutual = body->is_mutual.value_or(false);
    if (body->report) message.report = std::move(*body->report);
    if (body->sums) message.sums = std::move(*body->sums);
    message.choices = std::move(body->choices);
    message.sources = std::move(body->sources);
    message.election_states = std::move(body->election_states);
    message.addresses = std::move(body->addresses);
    message.heard = std::move(body->heard);
    message.origin = std::move(body->origin);
    if (body->vote) message.vote = std::move(*body->vote);
    message.digests = body->digests.value_or(Digests{});
    message.is_final = body->is_final.value_or(false);

    message.branch = body->branch.value_or(Branch{});
    if (message.branch.digits > 16) return false;
    const unsigned unused_bits = 64 - 4U * message.branch.digits;
    message.branch.number = unused_bits == 64 ? 0 : message.branch.number >> unused_bits << unused_bits;
    return true;
}

}  // namespace

std::vector<std::vector<ElectionState>> in_portions(std::span<const ElectionState> states) {
    std::vector<std::vector<ElectionState>> portions(1);
    std::size_t used = 0;
    for (const auto& state : states) {
        used += max_size_of(state);
        if (used > kRoomForStates) {
            portions.emplace_back();
            used = max_size_of(state);
        }
        portions.back().push_back(state);
    }
    return portions;
}

std::uint64_t digest_of(Tables tables) {
    std::ranges::sort(tables.roles, {}, &Role::router);
    std::ranges::sort(tables.choices, {}, &Choice::service);
    std::ranges::sort(tables.sources, {}, &AdvertSource::router);
    std::ranges::sort(tables.election_states, {}, &ElectionState::group);

    Body body;
    body.report.emplace().roles = std::move(tables.roles);
    body.choices = std::move(tables.choices);
    body.sources = std::move(tables.sources);
    body.election_states = std::move(tables.election_states);
    return hash_of(protobuf::encode<pb::Body>(body));
}

void seal(std::span<std::uint8_t> bytes, std::string_view key) {
    if (!key.empty()) std::ranges::copy(tag_of(bytes, key), bytes.begin() + kTag);
}

// The hashed text starts with zeros and no message does, so a derived key is never the HMAC of a message.
std::string derive_key(std::string_view key, std::string_view use) {
    std::vector<std::uint8_t> text(kHeader + use.size());
    std::ranges::copy(use, text.begin() + kHeader);
    const auto tag = tag_of(text, key);
    return {tag.begin(), tag.end()};
}

std::vector<std::uint8_t> write(const Message& message, std::string_view key) {
    std::vector<std::uint8_t> bytes;
    WireWriter header(bytes);
    for (const auto letter : kMagic)
        header.number(letter);
    header.number(kFormat);
    header.number(static_cast<std::uint8_t>(message.kind));
    header.number<std::uint16_t>(0);
    for (const auto number : {message.from, message.counter, message.to, message.nonce})
        header.number(number);

    const auto body = write_body(message);
    bytes.resize(kHeader + body.size());
    std::ranges::copy(body, bytes.begin() + kHeader);
    LVS_ASSERT(bytes.size() <= kMaxMessage);

    seal(bytes, key);
    return bytes;
}

std::expected<Message, Ignored> read(std::span<const std::uint8_t> bytes, std::string_view key) {
    if (bytes.size() < kHeader || bytes.size() > kMaxMessage || !std::ranges::equal(bytes.first(4), kMagic))
        return std::unexpected(Ignored::malformed);
    if (bytes[4] != kFormat) return std::unexpected(Ignored::format);

    const auto expected = key.empty() ? Tag{} : tag_of(bytes, key);
    if (CRYPTO_memcmp(expected.data(), bytes.data() + kTag, kTagSize) != 0)
        return std::unexpected(Ignored::authentication);

    Message message;
    WireReader header(bytes.subspan(5, kTag - 5));
    message.kind = static_cast<Kind>(header.number<std::uint8_t>());
    (void)header.number<std::uint16_t>();
    for (auto* number : {&message.from, &message.counter, &message.to, &message.nonce})
        *number = header.number<std::uint64_t>();

    if (!read_body(bytes.subspan(kHeader), message)) return std::unexpected(Ignored::malformed);
    return message;
}

}  // namespace lvs::heartbeat
