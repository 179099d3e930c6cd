// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl top: the terminal for top.hpp, by ncurses.
#include <langinfo.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <clocale>

#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/outcome.hpp"
#include "lvsd/tools/ctl/top/top.hpp"

#define NCURSES_NOMACROS  // they would replace move(), erase() and clear()
#include <curses.h>

namespace lvs::ctl {
namespace {

int attributes_of(Style style) {
    auto weight = style == Style::bold || style == Style::bad ? A_BOLD : A_NORMAL;
    if (style == Style::dim) weight = A_DIM;
    return static_cast<int>(weight) | (style < Style::dim ? COLOR_PAIR(static_cast<int>(style)) : 0);
}

void prepare_terminal(bool color) {
    cbreak();
    noecho();
    curs_set(0);
    keypad(stdscr, true);
    set_escdelay(100);  // milliseconds

    if (!color || start_color() != OK || use_default_colors() != OK) return;
    init_pair(static_cast<short>(Style::good), COLOR_GREEN, -1);
    init_pair(static_cast<short>(Style::warn), COLOR_YELLOW, -1);
    init_pair(static_cast<short>(Style::bad), COLOR_RED, -1);
}

void draw(const Top::Screen& screen) {
    werase(stdscr);
    for (std::size_t row = 0; row < screen.lines.size(); ++row) {
        wmove(stdscr, static_cast<int>(row), 0);
        for (const auto& piece : screen.lines[row]) {
            wattrset(stdscr, row == screen.selected ? static_cast<int>(A_REVERSE) : attributes_of(piece.style));
            waddstr(stdscr, piece.text.c_str());
        }
    }
    wrefresh(stdscr);
}

int key_of(int code) {
    constexpr std::pair<int, int> kKeys[] = {
        {KEY_UP, Top::kUp},          {KEY_DOWN, Top::kDown},       {KEY_PPAGE, Top::kPageUp},
        {KEY_NPAGE, Top::kPageDown}, {KEY_ENTER, Top::kEnter},     {KEY_RIGHT, Top::kEnter},
        {KEY_LEFT, Top::kEscape},    {KEY_BACKSPACE, Top::kErase}, {'\b', Top::kErase}};
    for (const auto& [theirs, ours] : kKeys)
        if (code == theirs) return ours;
    return code <= Top::kErase ? code : 0;
}

bool has_hung_up() {
    pollfd input{.fd = STDIN_FILENO, .events = 0, .revents = 0};
    return ::poll(&input, 1, 0) > 0;
}

void run_top(Top& top, const Source& source) {
    using std::chrono::steady_clock;
    constexpr auto kEvery = std::chrono::seconds(1);
    constexpr std::uint64_t kTimeoutUs = 2'000'000, kRecentEvents = 500;

    auto asked = top.selection();
    auto due = top.is_large() ? steady_clock::now() : steady_clock::now() + kEvery;  // it has no events yet
    while (!top.has_ended() && !has_hung_up()) {
        while (top.selection() != asked || steady_clock::now() >= due) {
            asked = top.selection();
            auto overview = fetch_overview(source, asked, kTimeoutUs);
            if (overview && top.is_large())
                if (auto events = past_events(source, kRecentEvents, kTimeoutUs)) top.on_events(std::move(*events));
            top.on_answer(std::move(overview));
            due = steady_clock::now() + kEvery;
        }
        draw(top.screen(view_of_terminal().now));

        wtimeout(stdscr, std::max(1, static_cast<int>((due - steady_clock::now()) / std::chrono::milliseconds(1)) + 1));
        const int code = wgetch(stdscr);
        if (code == KEY_RESIZE) top.resize(static_cast<std::size_t>(COLS), static_cast<std::size_t>(LINES));
        if (code == KEY_RESIZE || code == ERR) continue;
        if (const auto order = top.on_key(key_of(code))) {
            top.on_done(ask(source, *order));
            due = {};
        }
    }
}

class TopCommand : public Command {
public:
    void declare(CLI::App& app) override {
        app.footer(
            "Keys: arrows select, Enter opens a service, / filters, s sorts, q quits.\nIn a service: d drains a server "
            "and e enables it, each after a question; Esc goes back.\n--json prints all services once, the busiest "
            "first.");
    }

    int run(const Context& context) override {
        if (context.json) {
            const auto all = fetch_overview(context.source, {"", status::SortOrder::connections, 0, UINT32_MAX, false});
            return all ? report_json(to_json(*all)) : report_error(all.error());
        }

        std::setlocale(LC_CTYPE, "");
        const bool is_terminal = ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
        auto* terminal = is_terminal ? newterm(nullptr, stdout, stdin) : nullptr;
        if (terminal == nullptr)
            return report_failure("top needs a terminal that TERM names (ssh -t); programs use --json", kUsage);
        prepare_terminal(view_of_terminal().color);

        Top top(std::string_view(::nl_langinfo(CODESET)) == "UTF-8");
        top.resize(static_cast<std::size_t>(COLS), static_cast<std::size_t>(LINES));
        const auto first = fetch_overview(context.source, top.selection());
        top.on_answer(first);
        if (first) run_top(top, context.source);

        endwin();
        delscreen(terminal);
        return first ? kDone : report_error(first.error());
    }
};

constexpr std::array kTop{
    CommandRow{"top", "show the busiest services live, and drain servers", "lvsctl top", make_command<TopCommand>},
};

}  // namespace

std::span<const CommandRow> top_commands() {
    return kTop;
}

}  // namespace lvs::ctl
