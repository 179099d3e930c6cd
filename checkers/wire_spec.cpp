// SPDX-License-Identifier: GPL-2.0-or-later
//
// CheckSpec on the wire, its identity and equality.
#include <tuple>
#include <type_traits>

#include "checkers/wire.hpp"
#include "checkers/wire_entry.hpp"

namespace lvs::checkers::wire {

namespace {

constexpr std::size_t kMaxKind = 32;
constexpr std::size_t kMaxInterface = 15;  // IFNAMSIZ - 1
constexpr std::size_t kMaxText = 32768;
constexpr std::size_t kMaxList = 64;
constexpr std::size_t kMaxSpec = std::size_t{48} * 1024;

// These bytes must stay the same across upgrades: see settings_of(). So a new alternative of ParamValue goes last.
struct SpecRules : CommonRules {
    using Count = std::uint8_t;
    using CommonRules::validate;
    static bool validate(const std::string& text) { return text.size() <= kMaxText; }
    static bool validate(const Params& params) { return params.size() <= kMaxList; }
    template <class T>
    static bool validate(const std::vector<T>& list) {
        return list.size() <= kMaxList;
    }

    static void write(WireWriter& out, const std::optional<Fwmark>& mark) { out.number(mark ? mark->value() : 0U); }
    static void read(WireReader& in, std::optional<Fwmark>& mark) { mark = Fwmark::make(in.number<std::uint32_t>()); }

    static void write(WireWriter& out, const FileText& file) { out.text(file.path); }
    static void read(WireReader& in, FileText& file) {
        file.path = in.text();
        if (!validate(file.path)) in.refuse();
    }
};

// Returns an upper bound for the encoded size of a value, or nothing if the value is too large to encode.
struct ValueSize {
    std::optional<std::size_t> operator()(const std::string& value) const {
        if (value.size() > kMaxText) return std::nullopt;
        return value.size() + 2;
    }
    std::optional<std::size_t> operator()(const FileText& value) const { return (*this)(value.path); }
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
    // `via` are left out because `target` and `via_server` are computed from them. `proxy_protocol` came later, so
    // encode_spec() appends it only where it is set.
    auto& [kind, interval, timeout, rise, fall, address, port, fast_interval, jitter, start, source, interface, fwmark,
           via, proxy_protocol, params] = check;
    return std::tie(kind, spec.target, interval, timeout, fast_interval, jitter, rise, fall, source, interface, fwmark,
                    spec.via_server, params);
}

template <class... T>
void write_all(WireWriter& out, const std::tuple<T&...>& values) {
    std::apply([&out](const auto&... each) { (Codec<SpecRules>::write(out, each), ...); }, values);
}

template <class Spec>
auto sent_members_of(Spec& spec) {
    return std::tuple_cat(
        std::tie(spec.id, spec.start), settings_of(spec),
        std::tie(spec.initial_weight_percent, spec.initial_advice, spec.initial_finding, spec.proxy_protocol));
}

}  // namespace

void write_spec(WireWriter& out, const CheckSpec& spec) {
    write_all(out, sent_members_of(spec));
}

void read_spec(WireReader& in, CheckSpec& spec) {
    std::apply([&in](auto&... each) { (Codec<SpecRules>::read(in, each), ...); }, sent_members_of(spec));
    if (spec.kind.size() > kMaxKind || spec.interface.size() > kMaxInterface) in.refuse();
}

Datagram encode_spec(const CheckSpec& spec) {
    Datagram bytes;
    WireWriter out(bytes);
    write_all(out, std::tuple_cat(std::tie(spec.id, spec.start), settings_of(spec)));
    if (spec.proxy_protocol) write_all(out, std::tie(spec.proxy_protocol));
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
    return wire::settings_of(a) == wire::settings_of(b) && a.proxy_protocol == b.proxy_protocol;
}

std::uint64_t identity(const CheckSpec& spec) {
    std::uint64_t hash = 0xcbf29ce484222325;  // FNV-1a without the last step of hash_of(); the handoff stores it
    for (const auto byte : wire::encode_spec(without_name(spec)))
        hash = (hash ^ byte) * 0x100000001b3;
    return hash;
}

}  // namespace lvs::checkers
