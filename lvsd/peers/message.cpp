// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/peers/message.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>

#include "lvsd/base/wire_bytes.hpp"

namespace lvs::peers {
namespace {

constexpr std::array<std::uint8_t, 4> kMagic{'L', 'V', 'S', 'p'};
constexpr std::uint8_t kFormat = 1;
constexpr std::size_t kTag = 40, kTagSize = 32;
constexpr std::size_t kMaxName = 72, kMaxVersion = 32, kMaxObstacle = 200, kMaxAlert = 128;

enum class Field : std::uint8_t {
    name = 1,
    version = 2,
    config = 3,
    servers = 4,
    routers = 5,
    obstacle = 6,
    roles = 7,
    branch = 8,
    sums = 9,
    first_object = 10,
    first_key = 11,
    hears = 12,
    id = 13,
    alert = 14,
    config_time = 15,
    conn_sync = 16,
    unicast = 17,  // for version 2 of the sync datagrams; another version needs another field
    ids = 18,
    spot_check = 19,
    announcing = 24,
    announced = 25,
    choices = 26,
    sources = 27,
    is_final = 28,
};

using Tag = std::array<std::uint8_t, kTagSize>;

// The HMAC of the message, computed with the tag field set to zero.
Tag tag_of(std::span<const std::uint8_t> bytes, std::string_view key) {
    LVS_ASSERT(bytes.size() >= kTag + kTagSize);
    std::vector<std::uint8_t> copy(bytes.begin(), bytes.end());
    std::fill_n(copy.begin() + kTag, kTagSize, std::uint8_t{0});
    Tag out{};
    unsigned size = 0;
    const auto* done =
        HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), copy.data(), copy.size(), out.data(), &size);
    LVS_ASSERT(done != nullptr && size == kTagSize);
    return out;
}

// ---- writing ----------------------------------------------------------------------------------------------

class FieldWriter {
public:
    explicit FieldWriter(std::vector<std::uint8_t>& out) : out_(out), to_(out) {}

    template <class Write>
    void field(Field type, Write write) {
        to_.number(static_cast<std::uint8_t>(type));
        to_.number<std::uint16_t>(0);
        const auto begin = out_.size();
        write(to_);
        const auto size = out_.size() - begin;
        out_[begin - 2] = static_cast<std::uint8_t>(size);
        out_[begin - 1] = static_cast<std::uint8_t>(size >> 8U);
    }
    void text(Field type, std::string_view value, std::size_t most) {
        if (!value.empty())
            field(type,
                  [&](WireWriter&) { out_.insert(out_.end(), value.begin(), value.begin() + length(value, most)); });
    }

private:
    static std::ptrdiff_t length(std::string_view value, std::size_t most) {
        return static_cast<std::ptrdiff_t>(std::min(value.size(), most));
    }
    std::vector<std::uint8_t>& out_;
    WireWriter to_;
};

void write_config(FieldWriter& to, const Report& report) {
    to.field(Field::config, [&](WireWriter& out) {
        out.number(report.config);
        out.duration(report.config_age);
    });
}

void write_report(FieldWriter& to, const Report& report) {
    LVS_ASSERT(report.roles.size() <= kRolesPerMessage);
    to.field(Field::id, [&](WireWriter& out) { out.number(report.id); });
    to.text(Field::name, report.name, kMaxName);
    to.text(Field::version, report.version, kMaxVersion);
    write_config(to, report);
    to.field(Field::servers, [&](WireWriter& out) {
        out.number(report.servers_up);
        out.number(report.servers_total);
    });
    to.field(Field::routers, [&](WireWriter& out) {
        out.number(report.routers);
        out.number(report.masters);
    });
    to.text(Field::obstacle, report.obstacle, kMaxObstacle);
    to.text(Field::alert, report.alert, kMaxAlert);
    if (report.config_time != Duration{})
        to.field(Field::config_time, [&](WireWriter& out) { out.signed_number(report.config_time.count()); });
    if (report.conn_sync.is_on)
        to.field(Field::conn_sync, [&](WireWriter& out) {
            out.number(report.conn_sync.wants);
            out.number(report.conn_sync.served);
            out.number(report.conn_sync.count);
            out.number(report.connections);
        });
    if (report.unicast)
        to.field(Field::unicast, [&](WireWriter& out) {
            for (const auto byte : report.unicast->bytes())
                out.number(byte);
        });
    if (report.spot_check)
        to.field(Field::spot_check, [&](WireWriter& out) {
            out.number(report.spot_check->asks);
            out.number(report.spot_check->answers);
            out.number(report.spot_check->missing);
            for (const auto sample : report.spot_check->samples)
                out.number(sample);
        });
    if (report.announcing.membership != Membership::none)
        to.field(Field::announcing, [&](WireWriter& out) {
            out.number(static_cast<std::uint8_t>(report.announcing.membership));
            out.number(report.announcing.tables);
        });
    // The addresses use space that the roles leave free. The condition is the same for all messages of one report.
    if (std::max<std::size_t>(report.routers, report.roles.size()) <= kRolesPerMessage / 2)
        to.text(Field::announced, report.announcing.addresses, kMaxAnnounced);
    to.field(Field::roles, [&](WireWriter& out) {
        for (const auto& role : report.roles) {
            out.number(role.router);
            out.number(static_cast<std::uint8_t>(role.role));
        }
    });
}

void write_sources(FieldWriter& to, const std::vector<AdvertSource>& sources) {
    to.field(Field::sources, [&](WireWriter& out) {
        for (const auto& source : sources) {
            out.number(source.router);
            out.number(static_cast<std::uint8_t>(source.multicast));
            out.boolean(source.address.is_v6());
            for (const auto byte : source.address.bytes())
                out.number(byte);
        }
    });
}

void write_branch(FieldWriter& to, Branch branch) {
    to.field(Field::branch, [&](WireWriter& out) {
        out.number(branch.number);
        out.number(branch.digits);
    });
}

void write_sums(FieldWriter& to, const Sums& sums) {
    to.field(Field::sums, [&](WireWriter& out) {
        for (const auto& sum : sums.below) {
            out.number(sum.count);
            out.number(sum.hash);
        }
    });
    to.text(Field::first_object, sums.first.object, kMaxName);
    to.text(Field::first_key, sums.first.key, kMaxName);
}

// ---- reading ----------------------------------------------------------------------------------------------

// Replaces control characters, because the text is shown in terminals and logs.
std::string text_of(std::span<const std::uint8_t> value, std::size_t most) {
    std::string out(value.begin(), value.begin() + static_cast<std::ptrdiff_t>(std::min(value.size(), most)));
    std::ranges::replace_if(
        out, [](unsigned char c) { return c < 0x20 || c == 0x7f; }, '?');
    return out;
}

bool read_roles(std::span<const std::uint8_t> value, std::vector<Role>& out) {
    constexpr std::size_t kSize = 9, kMost = 64;  // an earlier version sends that many
    if (value.size() % kSize != 0 || value.size() / kSize > kMost) return false;
    out.clear();
    for (WireReader from(value); !from.is_at_end();) {
        const auto router = from.number<std::uint64_t>();
        const auto role = std::min<std::uint8_t>(from.number<std::uint8_t>(), 3);
        out.push_back({router, role > 2 ? RouterRole::unable : static_cast<RouterRole>(role)});
    }
    return true;
}

// Reads numbers up to the end of the field, but no more than `most`.
template <class Number>
bool read_numbers(WireReader& from, std::size_t most, std::vector<Number>& out) {
    out.clear();
    while (from.ok() && !from.is_at_end() && out.size() < most)
        out.push_back(from.number<Number>());
    return from.ok();
}

bool read_spot_check(WireReader& from, SpotCheck& out) {
    out.asks = from.number<std::uint64_t>();
    out.answers = from.number<std::uint64_t>();
    out.missing = from.number<std::uint16_t>();
    return read_numbers(from, kMaxSamples, out.samples);
}

bool read_choices(WireReader& from, std::vector<Choice>& out) {
    out.clear();
    while (from.ok() && !from.is_at_end() && out.size() < kChoicesPerMessage)
        out.push_back({from.number<std::uint64_t>(), from.number<std::uint64_t>(),
                       std::min(Rank{from.number<std::uint8_t>()}, Rank::master)});
    return from.ok();
}

bool read_sources(WireReader& from, std::vector<AdvertSource>& out) {
    out.clear();
    while (from.ok() && !from.is_at_end() && out.size() < kSourcesPerMessage) {
        const auto router = from.number<std::uint64_t>();
        const auto multicast = std::min(model::Multicast{from.number<std::uint8_t>()}, model::Multicast::dropped);
        std::array<std::uint8_t, 16> room{};
        const auto address = std::span(room).first(from.number<std::uint8_t>() != 0 ? 16 : 4);
        for (auto& byte : address)
            byte = from.number<std::uint8_t>();
        out.push_back({router, IpAddress::from_bytes(address), multicast});
    }
    return from.ok();
}

bool read_conn_sync(WireReader& from, Report& out) {
    out.conn_sync = {true, from.number<std::uint64_t>(), from.number<std::uint64_t>(), from.number<std::uint32_t>()};
    out.connections = from.number<std::uint64_t>();
    return from.ok();
}

bool read_branch(WireReader from, Branch& out) {
    out.number = from.number<std::uint64_t>();
    out.digits = from.number<std::uint8_t>();
    if (out.digits > 16) return false;
    const unsigned bits = 64 - 4U * out.digits;
    if (bits != 0) out.number = bits == 64 ? 0 : out.number >> bits << bits;
    return from.ok();
}

bool read_sums(WireReader& from, Sums& out) {
    for (auto& sum : out.below) {
        sum.count = from.number<std::uint32_t>();
        sum.hash = from.number<std::uint64_t>();
    }
    return from.ok();
}

bool read_pair(WireReader& from, std::uint32_t& first, std::uint32_t& second) {
    first = from.number<std::uint32_t>();
    second = from.number<std::uint32_t>();
    return from.ok();
}

bool read_announcing(WireReader& from, Report& out) {
    out.announcing.membership = std::min(Membership{from.number<std::uint8_t>()}, Membership::left);
    out.announcing.tables = from.number<std::uint32_t>();
    return from.ok();
}

// False: a field that is known has a wrong value.
bool read_field(std::uint8_t type, std::span<const std::uint8_t> value, Message& out) {
    WireReader from(value);
    switch (static_cast<Field>(type)) {
        case Field::name:
            out.report.name = text_of(value, kMaxName);
            return true;
        case Field::version:
            out.report.version = text_of(value, kMaxVersion);
            return true;
        case Field::config:
            out.report.config = from.number<std::uint64_t>();
            out.report.config_age = from.duration();
            return from.ok();
        case Field::alert:
            out.report.alert = text_of(value, kMaxAlert);
            return true;
        case Field::config_time:
            // A wrong clock is no reason to refuse the report.
            out.report.config_time = Duration(std::clamp<std::int64_t>(from.signed_number(), 0, INT64_MAX / 2));
            return from.ok();
        case Field::conn_sync:
            return read_conn_sync(from, out.report);
        case Field::unicast:
            if (value.size() == 4 || value.size() == 16) out.report.unicast = IpAddress::from_bytes(value);
            return true;
        case Field::ids:
            return read_numbers(from, kIdsPerMessage, out.ids);
        case Field::spot_check:
            return read_spot_check(from, out.report.spot_check.emplace());
        case Field::announcing:
            return read_announcing(from, out.report);
        case Field::announced:
            out.report.announcing.addresses = text_of(value, kMaxAnnounced);
            return true;
        case Field::servers:
            return read_pair(from, out.report.servers_up, out.report.servers_total);
        case Field::routers:
            return read_pair(from, out.report.routers, out.report.masters);
        case Field::obstacle:
            out.report.obstacle = text_of(value, kMaxObstacle);
            return true;
        case Field::roles:
            return read_roles(value, out.report.roles);
        case Field::choices:
            return read_choices(from, out.choices);
        case Field::sources:
            return read_sources(from, out.sources);
        case Field::branch:
            return read_branch(from, out.branch);
        case Field::sums:
            return read_sums(from, out.sums);
        case Field::first_object:
            out.sums.first.object = text_of(value, kMaxName);
            return true;
        case Field::first_key:
            out.sums.first.key = text_of(value, kMaxName);
            return true;
        case Field::id:
            out.report.id = from.number<std::uint64_t>();
            return from.ok();
        case Field::hears:
            out.hears = from.number<std::uint8_t>() != 0;
            return from.ok();
        case Field::is_final:
            return out.is_final = true;
    }
    return true;  // an unknown field from a later version
}

bool read_fields(std::span<const std::uint8_t> rest, Message& out) {
    while (!rest.empty()) {
        if (rest.size() < 3) return false;
        const auto size = static_cast<std::size_t>(rest[1] | rest[2] << 8U);
        if (rest.size() - 3 < size || !read_field(rest[0], rest.subspan(3, size), out)) return false;
        rest = rest.subspan(3 + size);
    }
    return true;
}

}  // namespace

std::string_view to_string(Membership membership) {
    constexpr std::array<std::string_view, 5> kWords{"", "starting", "joined", "leaving", "left"};
    return kWords.at(static_cast<std::size_t>(membership));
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
    std::vector<std::uint8_t> out(kMagic.begin(), kMagic.end());
    WireWriter header(out);
    header.number(kFormat);
    header.number(static_cast<std::uint8_t>(message.kind));
    header.number<std::uint16_t>(0);
    for (const auto number : {message.from, message.counter, message.to, message.nonce})
        header.number(number);
    out.resize(kHeader);
    FieldWriter fields(out);
    if (!message.ids.empty())
        fields.field(Field::ids, [&](WireWriter& to) {
            for (const auto id : message.ids)
                to.number(id);
        });
    if (message.kind == Kind::report) {
        fields.field(Field::hears, [&](WireWriter& to) { to.boolean(message.hears); });
        write_report(fields, message.report);
    }
    if (message.kind == Kind::ask || message.kind == Kind::answer) write_branch(fields, message.branch);
    if (message.kind == Kind::answer) {
        write_sums(fields, message.sums);
        write_config(fields, message.report);
    }
    if (message.kind == Kind::choices)
        fields.field(Field::choices, [&](WireWriter& to) {
            for (const auto& choice : message.choices) {
                to.number(choice.service);
                to.number(choice.server);
                to.number(static_cast<std::uint8_t>(choice.rank));
            }
        });
    if (message.kind == Kind::sources) write_sources(fields, message.sources);
    if (message.is_final) fields.field(Field::is_final, [](WireWriter&) {});
    LVS_ASSERT(out.size() <= kMaxMessage);
    seal(out, key);
    return out;
}

std::expected<Message, Ignored> read(std::span<const std::uint8_t> bytes, std::string_view key) {
    if (bytes.size() < kHeader || bytes.size() > kMaxMessage || !std::ranges::equal(bytes.first(4), kMagic))
        return std::unexpected(Ignored::malformed);
    if (bytes[4] != kFormat) return std::unexpected(Ignored::format);
    const auto expected = key.empty() ? Tag{} : tag_of(bytes, key);
    if (CRYPTO_memcmp(expected.data(), bytes.data() + kTag, kTagSize) != 0)
        return std::unexpected(Ignored::authentication);
    Message out;
    WireReader header(bytes.subspan(5, kTag - 5));
    out.kind = static_cast<Kind>(header.number<std::uint8_t>());
    (void)header.number<std::uint16_t>();
    for (auto* number : {&out.from, &out.counter, &out.to, &out.nonce})
        *number = header.number<std::uint64_t>();
    if (!read_fields(bytes.subspan(kHeader), out)) return std::unexpected(Ignored::malformed);
    return out;
}

}  // namespace lvs::peers
