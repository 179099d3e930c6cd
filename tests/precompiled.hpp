// SPDX-License-Identifier: GPL-2.0-or-later
//
// The last of the precompiled headers. Nothing calls these functions: clang stores the templates that they
// instantiate, and so does not instantiate them again for each target. g++ stores none.
#pragma once

#ifdef __clang__

#include <fmt/format.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/config/model/model.hpp"

namespace lvs::precompiled {

template <typename Value>
bool use_value() {
    Value first{};
    Value second = first;
    first = second;
    second = Value(std::move(first));
    return second == Value{};
}

template <typename Element>
void use_vector() {
    const Element element{};
    std::vector<Element> list{element};
    list.push_back(element);
    list.push_back(Element{});
    list.insert(list.end(), {element});
    use_value<std::vector<Element>>();
}

inline void use_common_types(const std::string& text) {
    use_value<model::Config>();
    use_vector<std::string>();
    use_vector<std::string_view>();
    use_vector<std::uint8_t>();
    use_vector<std::size_t>();

    std::set<std::string> set;
    set.insert(text);
    std::map<std::string, std::string> map;
    map[text] = fmt::format("{} {} {} {}", text, std::string_view(text), text.size(), 0);
}

#ifdef BOOST_ASIO_IO_CONTEXT_HPP
inline void use_asio(asio::io_context& loop) {
    const asio::steady_timer timer(loop);
    const asio::posix::stream_descriptor descriptor(loop);
}
#endif

}  // namespace lvs::precompiled

#endif
