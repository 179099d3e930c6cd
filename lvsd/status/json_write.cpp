// SPDX-License-Identifier: GPL-2.0-or-later
//
// Writes JSON directly into one string. A JSON tree of 10,000 servers would need several times as much memory.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "lvsd/base/overloaded.hpp"
#include "lvsd/status/fields.hpp"
#include "lvsd/status/json_slices.hpp"
#include "lvsd/status/trends.hpp"

namespace lvs::status {
namespace {

using JsonPieces = std::vector<JsonSlices::Piece>;

class Writer {
public:
    // With `postponed`, the services and servers of lists are not written. They go there, each after the text before
    // it.
    explicit Writer(std::string& out, JsonPieces* postponed = nullptr) : out_(out), postponed_(postponed) {}

    template <class T>
    void operator()(std::string_view name, const T& member, const FieldOptions& = {}) {  // the visitor of fields.hpp
        separate();
        text(name);
        out_ += ':';
        value(member);
    }

    template <class T>
    void value(const T& member) {
        if constexpr (requires(Writer & w) { fields(w, member); }) {
            open('{');
            fields(*this, member);
            close('}');
        } else if constexpr (std::is_enum_v<T>) {
            text(word(member));
        } else if constexpr (std::signed_integral<T>) {
            fmt::format_to(std::back_inserter(out_), "{}", member);
        } else {
            number(static_cast<std::uint64_t>(member));
        }
    }
    template <class T>
    void value(const std::vector<T>& items) {
        list(items);
    }
    void value(const Services& items) { list(items); }
    template <class T>
    void value(const std::optional<T>& member) {
        if (member) {
            value(*member);
        } else {
            out_ += "null";
        }
    }
    void value(const NamedCounters& counters) {
        open('{');
        for (const auto& [name, count] : counters)
            (*this)(to_utf8(name), count);
        close('}');
    }
    void value(const std::string& member) { text(to_utf8(member)); }
    void value(std::int32_t member) { out_ += std::to_string(member); }
    void value(bool member) { out_ += member ? "true" : "false"; }
    void value(WallTime member) { microseconds(member.time_since_epoch()); }
    void value(Duration member) { microseconds(member); }
    void value(const IpAddress& member) { text(to_string(member)); }
    void value(const Prefix& member) { text(to_string(member)); }
    void value(const Endpoint& member) { text(to_string(member)); }

private:
    template <class List>
    void list(const List& items) {
        open('[');
        for (const auto& item : items) {
            separate();
            list_item(item);
        }
        close(']');
    }
    template <class T>
    void list_item(const T& item) {
        if constexpr (std::same_as<T, Service> || std::same_as<T, Server>) {
            if (postponed_ != nullptr) {
                postponed_->emplace_back(std::exchange(out_, {}));
                postponed_->emplace_back(&item);
                return;
            }
        }
        value(item);
    }
    void open(char bracket) {
        out_ += bracket;
        first_ = true;
    }
    void close(char bracket) {
        out_ += bracket;
        first_ = false;
    }
    void separate() {
        if (!first_) out_ += ',';
        first_ = false;
    }
    void number(std::uint64_t member) { fmt::format_to(std::back_inserter(out_), "{}", member); }
    void microseconds(std::chrono::nanoseconds member) {
        fmt::format_to(std::back_inserter(out_), "{}",
                       std::chrono::duration_cast<std::chrono::microseconds>(member).count());
    }
    void text(std::string_view utf8) {
        out_ += '"';
        for (const char c : utf8)
            character(c);
        out_ += '"';
    }
    void character(char c) {
        if (c == '"' || c == '\\') {
            out_ += '\\';
            out_ += c;
        } else if (static_cast<unsigned char>(c) < 0x20) {
            fmt::format_to(std::back_inserter(out_), "\\u{:04x}", static_cast<unsigned>(c));
        } else {
            out_ += c;
        }
    }

    std::string& out_;
    JsonPieces* postponed_;
    bool first_ = true;  // nothing written since the last opening bracket
};

template <class T>
std::string written(const T& value) {
    std::string out;
    Writer(out).value(value);
    return out;
}

template <class T>
JsonPieces pieces_of(const T& object) {
    JsonPieces pieces;
    std::string last;
    Writer(last, &pieces).value(object);
    pieces.emplace_back(std::move(last));
    return pieces;
}

}  // namespace

void JsonSlices::write(std::size_t bytes) {
    const Overloaded write_piece{
        [this](const std::string& text) { text_ += text; },
        [this](const auto* object) {
            auto pieces = pieces_of(*object);
            std::move(pieces.rbegin(), pieces.rend(), std::front_inserter(rest_));
        },
    };

    const auto end = text_.size() + bytes;
    while (!rest_.empty() && text_.size() < end) {
        const auto piece = std::move(rest_.front());
        rest_.pop_front();
        std::visit(write_piece, piece);
    }
}

std::string to_json(const Snapshot& snapshot) {
    return written(snapshot);
}
std::string to_json(const Overview& overview) {
    return written(overview);
}
std::string to_json(const Trend& trend) {
    return written(trend);
}
std::string to_json(const Service& service) {
    return written(service);
}
std::string to_json(const Server& server) {
    return written(server);
}
std::string to_json(const RouterInstance& instance) {
    return written(instance);
}
std::string to_json(const Check& check) {
    return written(check);
}
std::string to_json(const std::vector<Certificate>& certificates) {
    return written(certificates);
}
std::string to_json(const std::vector<Member>& members) {
    return written(members);
}
}  // namespace lvs::status
