// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_ctl: the parts of lvsctl. lvsctl calls a running lvsd over D-Bus (lvsd/api/dbus/api.md) and shows the answer.
// It links only the pure parts of the daemon, such as the types of the state and their JSON.
//
//   main          the command line; tables of commands (command.hpp)
//   bus, fetch    connect to lvsd (private socket or system bus), call it       block, with a deadline
//   draft, remote read the FILE of a command; run the command over SSH
//   terminal      colours, pager
//   outcome       the JSON, the failure and the effect of the command
//   effects       whether a command is a change                                 pure
//   table         aligns rows of cells                                          pure
//   cells         a value of the state as a cell                                pure
//   status        the screens of `lvsctl status`                                pure
//   top           the screen and the keys of `lvsctl top`                       pure
//   panels        the parts of `lvsctl top` for a large terminal                pure
//   packets       where the packets of a client end                             pure
//   doctor        finds faults in the facts about a director                    pure
//   trace         which server a client gets, and why                           pure
//   lists         one kind of object, filtered, as a table or JSON              pure
//   watch_line    an event as a line                                            pure
//   show, watch, apply, change, cluster, config_check, doctor_command, trace_command, top_command     the commands
//   capture                       copies of a client's packets
//   lvsd_program                  runs lvsd, which checks and imports configurations
//
// Texts in the state can come from outside, for example from the answer of a real server. lvsctl passes them through
// printable() before it prints them, so they cannot send control sequences to the terminal.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/draft_file.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::ctl {

// ---- fetch ------------------------------------------------------------------------------------------------

enum class BusKind : std::uint8_t { socket, system };

struct Source {
    BusKind bus = BusKind::socket;
    std::string socket;    // path of the private socket
    std::string person{};  // for whom this process acts, as sudo or SSH says; empty: its own user
};

using CallOptions =
    std::map<std::string, std::variant<std::string, bool, std::uint32_t, std::uint64_t, model::DraftFiles>>;  // a{sv}
using Argument = std::variant<std::string, bool, std::uint32_t, CallOptions>;

// A call of a method of the Manager that returns a string.
struct MethodCall {
    const char* method = "";
    std::vector<Argument> arguments = {};
    std::uint64_t deadline_us = 10'000'000;
};

// Connects to lvsd, calls the method, and returns its answer. It blocks up to the deadline. The error code
// operation_canceled means that lvsd or its warden refused; the reason is the error's context. Any other error names
// the socket or the bus.
[[nodiscard]] Result<std::string> ask(const Source& source, const MethodCall& question);

// Returns the JSON of Describe(). The error names the socket or bus that was tried.
[[nodiscard]] Result<std::string> fetch_description(const Source& source);

// Returns lvsd's state with only the selected services. Fails as ask() does, or if the answer cannot be parsed.
[[nodiscard]] Result<status::Overview> fetch_overview(const Source& source, const status::Selection& selection,
                                                      std::uint64_t deadline_us = MethodCall{}.deadline_us);

// ---- table ------------------------------------------------------------------------------------------------

enum class Style : std::uint8_t { plain, good, warn, bad, dim, bold };

struct Cell {
    std::string text;
    Style style = Style::plain;
};

using Line = std::vector<Cell>;  // printable pieces, side by side
using Lines = std::vector<Line>;

inline constexpr std::size_t kAnyWidth = SIZE_MAX / 2;

struct Column {
    std::string_view title;
    bool right = false;  // numbers
};

class Table {
public:
    // A last column with the title REASON holds sentences. `minor` names the columns that may be dropped on a narrow
    // terminal, in the order of dropping.
    explicit Table(std::vector<Column> columns, std::vector<std::string_view> minor = {})
        : columns_(std::move(columns)), minor_(std::move(minor)) {}

    // Appends a row, and makes its texts printable(). The row must have one cell for each column; nothing checks that.
    void add(std::vector<Cell> row);

    // Returns the titles, and then the rows.
    // Every column is as wide as its widest cell. If that is wider than `width`, sentences go below their rows, then
    // the minor columns are dropped, and then the widest ones are cut. With `one_line_each`, sentences are cut instead.
    [[nodiscard]] Lines lines(std::size_t width, bool one_line_each = false) const;

    // Returns lines() as one text, with a line end after each line. `color` turns ANSI colours on.
    [[nodiscard]] std::string render(bool color, std::size_t width = kAnyWidth) const;

private:
    [[nodiscard]] std::vector<std::size_t> widths(std::size_t count, std::size_t width) const;

    std::vector<Column> columns_;
    std::vector<std::string_view> minor_;
    std::vector<std::vector<Cell>> rows_;
};

// Appends the text, broken between words. The first line begins with `lead`, the others with `indent` spaces. An empty
// text appends nothing.
void wrap(Lines& out, const Cell& text, std::size_t width, std::string_view lead = "", std::size_t indent = 2);

// Cuts the text to at most `width` characters; "~" stands for the rest.
[[nodiscard]] std::string shorten(std::string_view utf8, std::size_t width);

// Joins the lines. Each loses its trailing blanks, and gets a line end. `color` turns ANSI colours on.
[[nodiscard]] std::string to_text(const Lines& lines, bool color);

// Returns the text between the ANSI codes of its style. It stays as it is without `color`, or if it is plain or empty.
[[nodiscard]] std::string paint(std::string_view text, Style style, bool color);

// Replaces control characters, including C1, by '?'.
[[nodiscard]] std::string printable(std::string_view utf8);

// Replaces control characters by '?', except for line ends.
[[nodiscard]] std::string printable_lines(std::string_view utf8);

// The width of the text on a terminal, with one column per character.
[[nodiscard]] std::size_t display_width(std::string_view utf8);

// ---- status -----------------------------------------------------------------------------------------------

struct View {
    bool color = false;
    status::WallTime now;           // the SINCE column shows the time from an event until now
    std::size_t width = kAnyWidth;  // the terminal's width
};

// Renders `lvsctl status`: this director, the others, the alerts, the totals, and the services of the overview.
[[nodiscard]] std::string render_brief(const status::Overview& overview, const View& view);

// Renders one service with its servers.
[[nodiscard]] std::string render_service(const status::Service& service, const View& view);

// Renders `lvsctl status --all`, with every router, service and server.
[[nodiscard]] std::string render_status(const status::Snapshot& snapshot, const View& view);

// Writes a time span in its two largest units: "3d4h", "12m", "0s". A negative span gives "0s".
[[nodiscard]] std::string short_span(Duration span);

}  // namespace lvs::ctl
