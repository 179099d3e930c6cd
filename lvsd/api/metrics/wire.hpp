// SPDX-License-Identifier: GPL-2.0-or-later
//
// The datagrams between lvsd and lvsd-metrics. The worker fetches one document at a time, piece by piece:
//
//   Query -->    <-- Piece    More -->    <-- Piece    ...    <-- the last Piece
//
// An attacker may control the worker. So the decoder checks every value, and lvsd sends finished text: a snapshot has
// secrets.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/api/metrics/metrics.hpp"
#include "lvsd/api/metrics/page.hpp"
#include "lvsd/base/codec.hpp"

namespace lvs::metrics::wire {

inline constexpr std::size_t kMaxPiece = 60'000;  // bytes of text

// Asks for the first piece of the metrics in this format, or of the page's JSON.
using Query = std::variant<Format, PageQuery>;
// Asks for the next piece.
struct More {};
using FromWorker = std::variant<Query, More>;

// The keys of [metrics] that the worker needs. The first such message carries the listening socket.
struct Settings {
    bool has_page = false;
    std::vector<std::string> hosts{};
};
// A part of a document. An empty document means that lvsd has no answer to the query.
struct Piece {
    std::string text;
    bool is_last = false;
};
using ToWorker = std::variant<Settings, Piece>;

struct Rules {
    using Count = std::uint16_t;
    static bool validate(Format format) { return format <= Format::open_metrics; }
    static bool validate(PageView view) { return view <= PageView::trend; }
    static bool validate(status::SortOrder order) { return order <= status::SortOrder::name; }
    static bool validate(const PageQuery& query) { return query.is_valid(); }
};
using Protocol = WorkerProtocol<ToWorker, FromWorker, Rules>;

}  // namespace lvs::metrics::wire
