// SPDX-License-Identifier: GPL-2.0-or-later
//
// Writes the text of to_json() in slices, so that the caller can do other work in between. Pure.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "lvsd/status/status.hpp"

namespace lvs::status {

class JsonSlices {
public:
    // A part of the JSON: either its text, or the object from which the text will be made.
    using Piece = std::variant<std::string, const Snapshot*, const Overview*, const Service*, const Server*>;

    // `Root` is Snapshot or Overview. `root` must not be null. Nothing is written before the first write().
    template <class Root>
    explicit JsonSlices(std::shared_ptr<const Root> root) : root_(root), rest_{Piece(root.get())} {}

    // Writes at least `bytes` more of the text, or all the rest. A slice ends between two services or servers.
    void write(std::size_t bytes);

    [[nodiscard]] bool is_complete() const { return rest_.empty(); }

    // Moves the whole text out. Call it once, when is_complete(); an earlier call gets only a part.
    [[nodiscard]] std::string take_text() { return std::move(text_); }

private:
    std::shared_ptr<const void> root_;  // owns the objects in `rest_`
    std::deque<Piece> rest_;
    std::string text_;
};

}  // namespace lvs::status
