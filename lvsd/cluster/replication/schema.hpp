// SPDX-License-Identifier: GPL-2.0-or-later
//
// Defines encode() and decode() of encoding.hpp. Only the files that include a generated header need it.
#pragma once

#include "lvsd/base/protobuf.hpp"
#include "lvsd/cluster/replication/encoding.hpp"

namespace lvs::cluster {

template <class T>
struct Generated;

template <class T>
std::string encode(const T& value) {
    return protobuf::encode<typename Generated<T>::Type>(value);
}

template <class T>
std::optional<T> decode(std::string_view bytes) {
    return protobuf::decode<typename Generated<T>::Type, T>(bytes);
}

// Provides both functions for `space::Name`, as the message `space::pb::Name`. Use it in this namespace.
#define LVS_ENCODING(space, Name)                                 \
    template <>                                                   \
    struct Generated<space::Name> {                               \
        using Type = space::pb::Name;                             \
    };                                                            \
    template std::string encode<space::Name>(const space::Name&); \
    template std::optional<space::Name> decode<space::Name>(std::string_view)

}  // namespace lvs::cluster
