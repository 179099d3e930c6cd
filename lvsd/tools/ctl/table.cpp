// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>

#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {
namespace {

constexpr std::size_t kGap = 2;  // spaces between columns

std::string_view escape_of(Style style) {
    switch (style) {
        case Style::plain:
            return "";
        case Style::good:
            return "\x1b[32m";
        case Style::warn:
            return "\x1b[33m";
        case Style::bad:
            return "\x1b[1;31m";
        case Style::dim:
            return "\x1b[2m";
        case Style::bold:
            return "\x1b[1m";
    }
    return "";
}

bool is_continuation(char c) {
    return (static_cast<unsigned char>(c) & 0xC0U) == 0x80;
}

// The bytes of the first `count` characters.
std::size_t bytes_of(std::string_view utf8, std::size_t count) {
    for (std::size_t i = 0; i < utf8.size(); ++i)
        if (!is_continuation(utf8[i]) && count-- == 0) return i;
    return utf8.size();
}

// The total width, including the gap after each visible column.
std::size_t total_of(const std::vector<std::size_t>& widths) {
    std::size_t sum = 0;
    for (const auto width : widths)
        sum += width == 0 ? 0 : width + kGap;
    return sum;
}

}  // namespace

std::string paint(std::string_view text, Style style, bool color) {
    const auto escape = color ? escape_of(style) : "";
    if (escape.empty() || text.empty()) return std::string(text);
    return std::string(escape) + std::string(text) + "\x1b[0m";
}

std::string printable(std::string_view utf8) {
    std::string out = status::to_utf8(utf8);
    for (std::size_t i = 0; i < out.size(); ++i) {
        const auto byte = static_cast<unsigned char>(out[i]);
        const bool c0 = byte < 0x20 || byte == 0x7F;
        const bool c1 = byte == 0xC2 && i + 1 < out.size() && static_cast<unsigned char>(out[i + 1]) < 0xA0;
        if (c1) out.erase(i + 1, 1);
        if (c0 || c1) out[i] = '?';
    }
    return out;
}

std::string printable_lines(std::string_view utf8) {
    std::string out;
    for (std::size_t end = 0; end != std::string_view::npos;) {
        end = utf8.find('\n');
        out += printable(utf8.substr(0, end));
        if (end == std::string_view::npos) break;
        out += '\n';
        utf8.remove_prefix(end + 1);
    }
    return out;
}

std::size_t display_width(std::string_view utf8) {
    return static_cast<std::size_t>(std::ranges::count_if(utf8, [](char c) { return !is_continuation(c); }));
}

std::string shorten(std::string_view utf8, std::size_t width) {
    if (bytes_of(utf8, width) == utf8.size()) return std::string(utf8);
    return width == 0 ? "" : std::string(utf8.substr(0, bytes_of(utf8, width - 1))) + '~';
}

void wrap(Lines& out, const Cell& text, std::size_t width, std::string_view lead, std::size_t indent) {
    const auto whole = printable(text.text);
    std::string begin(lead);
    for (std::string_view rest = whole; !rest.empty(); begin.assign(indent, ' ')) {
        if (begin.size() >= width) begin.clear();
        auto end = bytes_of(rest, std::max<std::size_t>(width - begin.size(), 1));
        if (const auto space = rest.rfind(' ', end); end < rest.size() && space != std::string_view::npos) end = space;
        out.push_back({{begin + std::string(rest.substr(0, end)), text.style}});
        rest.remove_prefix(std::min(rest.find_first_not_of(' ', end), rest.size()));
    }
}

std::string to_text(const Lines& lines, bool color) {
    std::string out;
    for (const auto& line : lines) {
        for (const auto& piece : line)
            out += paint(piece.text, piece.style, color);
        out.erase(out.find_last_not_of(' ') + 1);
        out += '\n';
    }
    return out;
}

void Table::add(std::vector<Cell> row) {
    for (auto& cell : row)
        cell.text = printable(cell.text);
    rows_.push_back(std::move(row));
}

// The widths of the first `count` columns. 0: the column is not shown.
std::vector<std::size_t> Table::widths(std::size_t count, std::size_t width) const {
    std::vector<std::size_t> sizes;
    for (std::size_t i = 0; i < count; ++i) {
        sizes.push_back(display_width(columns_[i].title));
        for (const auto& row : rows_)
            sizes[i] = std::max(sizes[i], display_width(row[i].text));
    }

    for (const auto title : minor_)
        for (std::size_t i = 0; i < count; ++i)
            if (columns_[i].title == title && total_of(sizes) > width + kGap) sizes[i] = 0;
    while (total_of(sizes) > width + kGap)
        --*std::max_element(sizes.rbegin(), sizes.rend());
    return sizes;
}

Lines Table::lines(std::size_t width, bool one_line_each) const {
    const bool has_sentences = columns_.back().title == "REASON";
    const auto shown = widths(columns_.size() - (has_sentences ? 1 : 0), width);
    const auto room = width - std::min(width, total_of(shown));

    Lines rendered;
    const auto append = [&](const std::vector<Cell>& row, bool may_wrap) {
        auto& line = rendered.emplace_back();
        std::size_t spaces = 0;  // padding before the next piece
        for (std::size_t i = 0; i < shown.size(); ++i) {
            if (shown[i] == 0) continue;
            auto text = shorten(row[i].text, shown[i]);
            const auto fill = shown[i] - display_width(text);
            line.push_back({std::string(spaces + (columns_[i].right ? fill : 0), ' ')});
            line.push_back({std::move(text), row[i].style});
            spaces = kGap + (columns_[i].right ? 0 : fill);
        }

        if (!has_sentences) return;
        if (may_wrap && display_width(row.back().text) > room) {
            wrap(rendered, row.back(), width, "    ", 4);
            return;
        }
        if (!may_wrap && room < columns_.back().title.size()) return;
        line.push_back({std::string(spaces, ' ')});
        line.push_back({shorten(row.back().text, room), row.back().style});
    };

    std::vector<Cell> titles;
    for (const auto& column : columns_)
        titles.push_back({std::string(column.title), Style::dim});
    append(titles, false);
    for (const auto& row : rows_)
        append(row, !one_line_each);
    return rendered;
}

std::string Table::render(bool color, std::size_t width) const {
    return to_text(lines(width), color);
}

}  // namespace lvs::ctl
