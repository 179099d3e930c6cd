// SPDX-License-Identifier: GPL-2.0-or-later
//
// The enums of the model, with the name of each value in the configuration, the status and D-Bus. Add a value only
// here: to_string() and the key tables use these lists.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace lvs::model {

// A value of an enum and its name. words(E) returns the static list of all such pairs, and ignores its argument's
// value.
template <class E>
struct Word {
    E value;
    std::string_view text;
};

// The health of a server according to a check, or the state of a tracker.
enum class Health : std::uint8_t { unknown, up, down };
inline constexpr std::array kHealths{Word{Health::unknown, "unknown"}, Word{Health::up, "up"},
                                     Word{Health::down, "down"}};
constexpr auto& words(Health) {
    return kHealths;
}

enum class Via : std::uint8_t {
    server,   // straight to the server
    service,  // to the service's address, through IPVS, to this server alone
};
inline constexpr std::array kVias{Word{Via::server, "server"}, Word{Via::service, "service"}};
constexpr auto& words(Via) {
    return kVias;
}

// When the host name of a server is looked up: only with the configuration, or also whenever its TTL has passed.
enum class Resolve : std::uint8_t { start, follow };
inline constexpr std::array kResolves{Word{Resolve::start, "start"}, Word{Resolve::follow, "follow"}};
constexpr auto& words(Resolve) {
    return kResolves;
}

enum class ProviderKind : std::uint8_t { file, http, consul, kubernetes };
inline constexpr std::array kProviderKinds{Word{ProviderKind::file, "file"}, Word{ProviderKind::http, "http"},
                                           Word{ProviderKind::consul, "consul"},
                                           Word{ProviderKind::kubernetes, "kubernetes"}};
constexpr auto& words(ProviderKind) {
    return kProviderKinds;
}

enum class Require : std::uint8_t { all, any };
inline constexpr std::array kRequires{Word{Require::all, "all"}, Word{Require::any, "any"}};
constexpr auto& words(Require) {
    return kRequires;
}

enum class Protocol : std::uint8_t { tcp = 6, udp = 17, sctp = 132 };  // IP's numbers
inline constexpr std::array kProtocols{Word{Protocol::tcp, "tcp"}, Word{Protocol::udp, "udp"},
                                       Word{Protocol::sctp, "sctp"}};
constexpr auto& words(Protocol) {
    return kProtocols;
}

// How much of a server's certificate lvsd-proxy verifies: its authority and its name, only the authority, or nothing.
enum class Verify : std::uint8_t { full, ca, none };
inline constexpr std::array kVerifies{Word{Verify::full, "full"}, Word{Verify::ca, "ca"}, Word{Verify::none, "none"}};
constexpr auto& words(Verify) {
    return kVerifies;
}

enum class ClientCertificate : std::uint8_t { required, optional };
inline constexpr std::array kClientCertificates{Word{ClientCertificate::required, "required"},
                                                Word{ClientCertificate::optional, "optional"}};
constexpr auto& words(ClientCertificate) {
    return kClientCertificates;
}

// The version of HTTP between lvsd-proxy and the servers of a route.
enum class ServerProtocol : std::uint8_t { http1, http2 };
inline constexpr std::array kServerProtocols{Word{ServerProtocol::http1, "http1"},
                                             Word{ServerProtocol::http2, "http2"}};
constexpr auto& words(ServerProtocol) {
    return kServerProtocols;
}

enum class TlsVersion : std::uint8_t { v1_2, v1_3 };
inline constexpr std::array kTlsVersions{Word{TlsVersion::v1_2, "1.2"}, Word{TlsVersion::v1_3, "1.3"}};
constexpr auto& words(TlsVersion) {
    return kTlsVersions;
}

// How lvsd-proxy writes requests to the log.
enum class AccessLog : std::uint8_t { off, text, json };
inline constexpr std::array kAccessLogs{Word{AccessLog::off, "off"}, Word{AccessLog::text, "text"},
                                        Word{AccessLog::json, "json"}};
constexpr auto& words(AccessLog) {
    return kAccessLogs;
}

// The version of the PROXY protocol with which a server gets the client's address.
enum class ProxyProtocol : std::uint8_t { off, v1, v2 };
inline constexpr std::array kProxyProtocols{Word{ProxyProtocol::off, "off"}, Word{ProxyProtocol::v1, "v1"},
                                            Word{ProxyProtocol::v2, "v2"}};
constexpr auto& words(ProxyProtocol) {
    return kProxyProtocols;
}

// Up to `bypass` these are the kernel's numbers. Only the kernel's table has `local` and `bypass`, so they have no
// word. That table never has `fullnat`, which is NAT with source addresses there, or `proxy`.
enum class Forward : std::uint8_t { nat = 0, local = 1, tun = 2, dr = 3, bypass = 4, fullnat, proxy };
inline constexpr std::array kForwards{Word{Forward::nat, "nat"}, Word{Forward::fullnat, "fullnat"},
                                      Word{Forward::proxy, "proxy"}, Word{Forward::dr, "dr"},
                                      Word{Forward::tun, "tun"}};
constexpr auto& words(Forward) {
    return kForwards;
}

// Whether IPVS replaces the destination address: true only for `nat` and `fullnat`. Replies then pass the director.
[[nodiscard]] constexpr bool is_nat(Forward forward) {
    return forward == Forward::nat || forward == Forward::fullnat;
}

// How many of the healthy servers get connections.
enum class Select : std::uint8_t { all, one };
inline constexpr std::array kSelects{Word{Select::all, "all"}, Word{Select::one, "one"}};
constexpr auto& words(Select) {
    return kSelects;
}

// Whether lvsd-proxy chooses the server once per connection (late_binding.hpp) or serves the whole connection.
enum class LateBindingMode : std::uint8_t { on, off };
inline constexpr std::array kLateBindingModes{Word{LateBindingMode::on, "on"}, Word{LateBindingMode::off, "off"}};
constexpr auto& words(LateBindingMode) {
    return kLateBindingModes;
}

// When our IPVS module may send packets past the kernel's IP layer.
enum class FastPath : std::uint8_t { automatic, always, never };
inline constexpr std::array kFastPaths{Word{FastPath::automatic, "auto"}, Word{FastPath::always, "always"},
                                       Word{FastPath::never, "never"}};
constexpr auto& words(FastPath) {
    return kFastPaths;
}

enum class OnFailure : std::uint8_t { weight0, remove };
inline constexpr std::array kOnFailures{Word{OnFailure::weight0, "weight0"}, Word{OnFailure::remove, "remove"}};
constexpr auto& words(OnFailure) {
    return kOnFailures;
}

enum class OnStop : std::uint8_t { remove, keep };
inline constexpr std::array kOnStops{Word{OnStop::remove, "remove"}, Word{OnStop::keep, "keep"}};
constexpr auto& words(OnStop) {
    return kOnStops;
}

enum class ExpireAddresses : std::uint8_t { supervised, always, never };
inline constexpr std::array kExpireAddresses{Word{ExpireAddresses::supervised, "supervised"},
                                             Word{ExpireAddresses::always, "always"},
                                             Word{ExpireAddresses::never, "never"}};
constexpr auto& words(ExpireAddresses) {
    return kExpireAddresses;
}

enum class Active : std::uint8_t { always, master };
inline constexpr std::array kActives{Word{Active::always, "always"}, Word{Active::master, "master"}};
constexpr auto& words(Active) {
    return kActives;
}

// Which servers of a service must be up for its addresses to be announced with full preference.
enum class Announce : std::uint8_t { never, quorum, any, all };
inline constexpr std::array kAnnounces{Word{Announce::never, "never"}, Word{Announce::quorum, "quorum"},
                                       Word{Announce::any, "any"}, Word{Announce::all, "all"}};
constexpr auto& words(Announce) {
    return kAnnounces;
}

enum class TunnelType : std::uint8_t { ipip = 0, gue = 1, gre = 2 };  // the kernel's numbers
inline constexpr std::array kTunnelTypes{Word{TunnelType::ipip, "ipip"}, Word{TunnelType::gue, "gue"},
                                         Word{TunnelType::gre, "gre"}};
constexpr auto& words(TunnelType) {
    return kTunnelTypes;
}

enum class TunnelChecksum : std::uint16_t { none = 0, checksum = 1, remote = 2 };
inline constexpr std::array kTunnelChecksums{Word{TunnelChecksum::none, "none"},
                                             Word{TunnelChecksum::checksum, "checksum"},
                                             Word{TunnelChecksum::remote, "remote"}};
constexpr auto& words(TunnelChecksum) {
    return kTunnelChecksums;
}

enum class RouteType : std::uint8_t { unicast, blackhole, unreachable, prohibit };
inline constexpr std::array kRouteTypes{Word{RouteType::unicast, "unicast"}, Word{RouteType::blackhole, "blackhole"},
                                        Word{RouteType::unreachable, "unreachable"},
                                        Word{RouteType::prohibit, "prohibit"}};
constexpr auto& words(RouteType) {
    return kRouteTypes;
}

enum class RuleAction : std::uint8_t { lookup, blackhole, unreachable, prohibit };
inline constexpr std::array kRuleActions{Word{RuleAction::lookup, "lookup"}, Word{RuleAction::blackhole, "blackhole"},
                                         Word{RuleAction::unreachable, "unreachable"},
                                         Word{RuleAction::prohibit, "prohibit"}};
constexpr auto& words(RuleAction) {
    return kRuleActions;
}

// The checksum of a version 3 IPv4 advert. Automatic: with the pseudo-header of RFC 5798, which keepalived and FRR
// require, until an advert of another director arrives; then as in that advert.
enum class AdvertChecksum : std::uint8_t { automatic, message, pseudo_header };
inline constexpr std::array kAdvertChecksums{Word{AdvertChecksum::automatic, "automatic"},
                                             Word{AdvertChecksum::message, "message"},
                                             Word{AdvertChecksum::pseudo_header, "pseudo-header"}};
constexpr auto& words(AdvertChecksum) {
    return kAdvertChecksums;
}

enum class Families : std::uint8_t { together, independent };
inline constexpr std::array kFamilyModes{Word{Families::together, "together"},
                                         Word{Families::independent, "independent"}};
constexpr auto& words(Families) {
    return kFamilyModes;
}

enum class TrackerKind : std::uint8_t { interface, file, process, script, service, router, check, route };
inline constexpr std::array kTrackerKinds{
    Word{TrackerKind::interface, "interface"}, Word{TrackerKind::file, "file"},
    Word{TrackerKind::process, "process"},     Word{TrackerKind::script, "script"},
    Word{TrackerKind::service, "service"},     Word{TrackerKind::router, "router"},
    Word{TrackerKind::check, "check"},         Word{TrackerKind::route, "route"}};
constexpr auto& words(TrackerKind) {
    return kTrackerKinds;
}

template <class E>
concept Worded = requires(E value) {
    words(value);
};

// Returns the name of the value, or "?" if it has none.
template <Worded E>
[[nodiscard]] constexpr std::string_view to_string(E value) {
    for (const auto& word : words(value))
        if (word.value == value) return word.text;
    return "?";
}

// Returns the value with this name, or nothing if there is none.
template <Worded E>
[[nodiscard]] constexpr std::optional<E> from_word(std::string_view text) {
    for (const auto& word : words(E{}))
        if (word.text == text) return word.value;
    return std::nullopt;
}

// The texts alone, in their order.
template <Worded E>
inline constexpr auto kTexts = [] {
    std::array<std::string_view, std::tuple_size_v<std::remove_cvref_t<decltype(words(E{}))>>> out{};
    for (std::size_t i = 0; i < out.size(); ++i)
        out[i] = words(E{})[i].text;
    return out;
}();

}  // namespace lvs::model
