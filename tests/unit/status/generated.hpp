// SPDX-License-Identifier: GPL-2.0-or-later
//
// A random snapshot, made from the list of fields. So a new field is part of the tests that use it.
#pragma once

#include <map>
#include <random>

#include "lvsd/status/field_table.hpp"

namespace lvs::status {

// The members of type std::string that are words for programs. Every other one is a name or a sentence.
inline const std::map<std::string_view, std::vector<std::string>> kWordFields{
    {"forward", {"nat", "fullnat", "dr", "proxy"}}, {"state", {"up", "down"}}};

class Generator {
public:
    // Other members of type std::string get one of `texts`. Two generators with the same seed choose the same positions.
    // `is_full`: no list is empty, and no optional is absent.
    Generator(unsigned seed, const std::vector<std::string>& texts, bool is_full = false)
        : random_(seed), texts_(texts), is_full_(is_full) {}

    template <class T>
    T make() {
        T out{};
        fill(out);
        return out;
    }

    template <class T>
    void operator()(std::string_view, T& member, const FieldOptions& = {}) {
        fill(member);
    }
    void operator()(std::string_view name, std::string& member, const FieldOptions& = {}) {
        if (name == "name")
            member = "name" + std::to_string(++serial_);
        else if (kWordFields.contains(name))
            member = pick(kWordFields.at(name));
        else
            fill(member);
    }

    std::size_t below(std::size_t end) { return random_() % end; }

private:
    template <class List>
    const typename List::value_type& pick(const List& list) {
        return list[below(list.size())];
    }

    template <class T>
    void fill(T& out) {
        if constexpr (HasFields<T>)
            fields(*this, out);
        else if constexpr (std::is_enum_v<T>)
            out = pick(words(out)).value;
        else if constexpr (std::signed_integral<T>)
            out = static_cast<T>(below(100)) - 50;
        else
            out = static_cast<T>(below(2) * below(1000));
    }
    template <class T>
    void fill(std::vector<T>& out) {
        out.resize(is_full_ ? 2 : below(3));
        for (auto& each : out)
            fill(each);
    }
    void fill(Services& out) {
        for (auto& service : make<std::vector<Service>>())
            out.push_back(std::move(service));
    }
    template <class T>
    void fill(std::optional<T>& out) {
        if (is_full_ || below(2) == 0) fill(out.emplace());
    }
    void fill(std::string& out) { out = below(4) == 0 ? "" : pick(texts_); }
    void fill(NamedCounters& out) { out = {{"ttl", below(3)}}; }
    void fill(Duration& out) { out = std::chrono::seconds(make<int>()); }
    void fill(WallTime& out) { out = WallTime(std::chrono::seconds(make<unsigned>())); }
    void fill(Family& out) { out = below(2) == 0 ? Family::ipv4 : Family::ipv6; }
    void fill(IpAddress& out) { out = IpAddress::from_v4(0x0a000000U + ++serial_); }
    void fill(Endpoint& out) { out = {make<IpAddress>(), 80}; }
    void fill(Prefix& out) { out = {make<IpAddress>(), 24}; }

    std::mt19937 random_;
    const std::vector<std::string>& texts_;
    bool is_full_;
    std::uint32_t serial_ = 0;
};

// Each of its routers, services and servers has a D-Bus path of its own.
inline Snapshot generated_sample(unsigned seed, bool is_full) {
    const std::vector<std::string> texts{"one", "two words", "\xc3\xbc \"quoted\"", "invalid \xff"};
    auto out = Generator(seed, texts, is_full).make<Snapshot>();
    for (auto& router : out.routers) {
        router.instances.resize(2);
        router.instances[0].family = Family::ipv4;
        router.instances[1].family = Family::ipv6;
    }
    for (std::size_t i = 0; i < out.services.size(); ++i)
        if (!out.services[i].servers.empty()) out.services.edit(i).servers.front().is_sorry = false;
    return out;
}

}  // namespace lvs::status
