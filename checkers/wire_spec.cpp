// SPDX-License-Identifier: GPL-2.0-or-later
//
// CheckSpec on the wire, its identity and equality.
#include <tuple>
#include <type_traits>

#include "checkers/hash.hpp"
#include "checkers/wire.hpp"
#include "checkers/wire_entry.hpp"

namespace lvs::checkers::wire {

namespace {

constexpr std::size_t kMaxKind = 32;
constexpr std::size_t kMaxInterface = 15;  // IFNAMSIZ - 1
constexpr std::size_t kMaxText = 32768;
constexpr std::size_t kMaxList = 64;
constexpr std::size_t kMaxSpec = kMaxMessage / 2;

template <class T, class Put>
void put_list(WireWriter& out, const std::vector<T>& list, Put put) {
    LVS_ASSERT(list.size() <= kMaxList);
    out.number(static_cast<std::uint8_t>(list.size()));
    for (const auto& entry : list)
        put(entry);
}

template <class T, class Get>
std::vector<T> get_list(WireReader& in, Get get) {
    std::vector<T> list(in.choice<std::size_t>(kMaxList));
    for (auto& entry : list)
        entry = get();
    return list;
}

// The alternatives of ParamValue by their index; the order is that of the variant.
struct ValueWriter {
    WireWriter& out;
    void operator()(const std::string& value) const { out.text(value); }
    void operator()(const FileText& value) const {
        out.text(value.path);
        out.text(value.text ? std::string_view(*value.text) : std::string_view());
    }
    void operator()(bool value) const { out.boolean(value); }
    void operator()(std::int64_t value) const { out.signed_number(value); }
    void operator()(Duration value) const { out.duration(value); }
    void operator()(const IpAddress& value) const { out.address(value); }
    void operator()(const Endpoint& value) const { out.endpoint(value); }
    void operator()(const Prefix& value) const { out.prefix(value); }
    void operator()(const std::vector<std::string>& value) const {
        put_list(out, value, [this](const std::string& entry) { out.text(entry); });
    }
    void operator()(const std::vector<Prefix>& value) const {
        put_list(out, value, [this](const Prefix& entry) { out.prefix(entry); });
    }
    void operator()(const std::vector<StatusRange>& value) const {
        put_list(out, value, [this](const StatusRange& entry) {
            out.number(entry.first);
            out.number(entry.last);
        });
    }
};

static_assert(std::variant_size_v<ParamValue> == 11, "teach read_value() and ValueWriter the new alternative");

StatusRange read_range(WireReader& in) {
    const auto first = in.number<std::uint16_t>();
    return {first, in.number<std::uint16_t>()};
}

FileText read_file(WireReader& in) {
    FileText out;
    out.path = in.text(kMaxText);
    out.text = std::make_shared<const std::string>(in.text(kMaxText));
    return out;
}

ParamValue read_value(WireReader& in) {
    switch (in.choice<std::uint8_t>(10)) {
        case 0:
            return in.text(kMaxText);
        case 1:
            return in.boolean();
        case 2:
            return in.signed_number();
        case 3:
            return in.duration();
        case 4:
            return in.address();
        case 5:
            return in.endpoint();
        case 6:
            return in.prefix();
        case 7:
            return get_list<std::string>(in, [&in] { return in.text(kMaxText); });
        case 8:
            return get_list<Prefix>(in, [&in] { return in.prefix(); });
        case 9:
            return get_list<StatusRange>(in, [&in] { return read_range(in); });
        case 10:
            return read_file(in);
    }
    return {};
}

void put_params(WireWriter& out, const Params& params) {
    LVS_ASSERT(params.size() <= kMaxList);
    out.number(static_cast<std::uint8_t>(params.size()));
    for (const auto& [key, value] : params) {
        out.text(key);
        out.number(static_cast<std::uint8_t>(value.index()));
        std::visit(ValueWriter{out}, value);
    }
}

Params get_params(WireReader& in) {
    Params params;
    for (auto left = in.choice<std::size_t>(kMaxList); left > 0 && in.ok(); --left) {
        auto key = in.text(kMaxText);
        // Keys must ascend, so each value has only one encoding and no key comes twice.
        if (!params.empty() && key <= params.rbegin()->first) in.refuse();
        params.emplace_hint(params.end(), std::move(key), read_value(in));
    }
    return params;
}

// Returns an upper bound for the encoded size of a value, or nothing if the value is too large to encode.
struct ValueSize {
    std::optional<std::size_t> operator()(const std::string& value) const {
        if (value.size() > kMaxText) return std::nullopt;
        return value.size() + 2;
    }
    std::optional<std::size_t> operator()(const FileText& value) const {
        const auto size = value.text ? value.text->size() : 0;
        if (value.path.size() > kMaxText || size > kMaxText) return std::nullopt;
        return value.path.size() + size + 4;
    }
    template <class T>
    std::optional<std::size_t> operator()(const std::vector<T>& list) const {
        if (list.size() > kMaxList) return std::nullopt;
        std::size_t sum = 1;
        for (const auto& entry : list) {
            const auto size = (*this)(entry);
            if (!size) return std::nullopt;
            sum += *size;
        }
        return sum;
    }
    template <class T>
    std::optional<std::size_t> operator()(const T& /*small*/) const {
        return 20;
    }
};

}  // namespace

bool is_encodable(const CheckSpec& spec) {
    if (spec.kind.size() > kMaxKind || spec.interface.size() > kMaxInterface || spec.params.size() > kMaxList)
        return false;
    std::size_t sum = 256;
    for (const auto& [key, value] : spec.params) {
        const auto size = std::visit(ValueSize{}, value);
        if (!size || key.size() > kMaxText) return false;
        sum += key.size() + *size + 3;
    }
    return sum <= kMaxSpec;
}

namespace {

// The members that decide whether two checks are the same, in their order on the wire. A new lvsd finds the results of
// the old one by identity(), so an upgrade that changes these bytes loses the results.
template <class Spec>
auto settings_of(Spec& spec) {
    std::conditional_t<std::is_const_v<Spec>, const model::Check, model::Check>& check = spec;
    // A new member of model::Check does not compile here. `start` is only the initial state. `address`, `port` and
    // `via` are left out because `target` and `via_server` are computed from them.
    auto& [kind, interval, timeout, rise, fall, address, port, fast_interval, jitter, start, source, interface, fwmark,
           via, params] = check;
    return std::tie(kind, spec.target, interval, timeout, fast_interval, jitter, rise, fall, source, interface, fwmark,
                    spec.via_server, params);
}

struct SettingWriter : ValueWriter {
    using ValueWriter::operator();
    void operator()(std::uint32_t value) const { out.number(value); }
    void operator()(const std::optional<Fwmark>& value) const { out.number(value ? value->value() : std::uint32_t{0}); }
    void operator()(const Params& value) const { put_params(out, value); }
    void operator()(const std::optional<IpAddress>& value) const {
        out.boolean(value.has_value());
        if (value) out.address(*value);
    }
};

struct SettingReader {
    WireReader& in;
    void operator()(std::string& value) const { value = in.text(kMaxText); }
    void operator()(Endpoint& value) const { value = in.endpoint(); }
    void operator()(Duration& value) const { value = in.duration(); }
    void operator()(std::uint32_t& value) const { value = in.number<std::uint32_t>(); }
    void operator()(std::optional<Fwmark>& value) const { value = Fwmark::make(in.number<std::uint32_t>()); }
    void operator()(Params& value) const { value = get_params(in); }
    void operator()(std::optional<IpAddress>& value) const {
        if (in.boolean()) value = in.address();
    }
};

void put_settings(WireWriter& out, const CheckSpec& spec) {
    out.number(static_cast<std::uint32_t>(spec.id));
    out.number(static_cast<std::uint8_t>(spec.start));
    std::apply([&out](const auto&... each) { (SettingWriter{{out}}(each), ...); }, settings_of(spec));
}

}  // namespace

void put_entry(WireWriter& out, const CheckSpec& spec) {
    put_settings(out, spec);
    put_optional(out, spec.initial_weight_percent);
    out.number(static_cast<std::uint8_t>(spec.initial_advice));
}

void get_entry(WireReader& in, CheckSpec& spec) {
    spec.id = get_id(in);
    spec.start = in.choice<Health>(2);
    std::apply([&in](auto&... each) { (SettingReader{in}(each), ...); }, settings_of(spec));
    if (spec.kind.size() > kMaxKind || spec.interface.size() > kMaxInterface) in.refuse();
    spec.initial_weight_percent = get_optional<std::uint16_t>(in);
    spec.initial_advice = in.choice<Advice>(2);
}

Bytes encode_spec(const CheckSpec& spec) {
    Bytes bytes;
    WireWriter out(bytes);
    put_settings(out, spec);
    return bytes;
}

}  // namespace lvs::checkers::wire

namespace lvs::checkers {

namespace {

CheckSpec without_name(CheckSpec spec) {
    spec.id = CheckId{};
    spec.start = Health::unknown;
    return spec;
}

}  // namespace

bool same_check(const CheckSpec& a, const CheckSpec& b) {
    return wire::settings_of(a) == wire::settings_of(b);
}

std::uint64_t identity(const CheckSpec& spec) {
    return hash_bytes(wire::encode_spec(without_name(spec)));
}

}  // namespace lvs::checkers
