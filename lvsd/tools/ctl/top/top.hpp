// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl top: turns key presses and lvsd's answers into screen contents and commands. Pure; top_command.cpp drives the
// terminal. Private to lvs_ctl.
//
// lvsd selects and sorts the services, and sends only those that fit on the screen. If it does not answer, the last
// screen stays, dimmed and with its age. On a large terminal, panels (panels.hpp) follow the table.
#pragma once

#include <optional>
#include <string>

#include "lvsd/tools/ctl/watch.hpp"

namespace lvs::ctl {

class Top {
public:
    // Every other key is its ASCII code.
    enum Key : int { kEnter = '\n', kEscape = 27, kErase = 127, kUp = 256, kDown, kPageUp, kPageDown };

    explicit Top(bool is_utf8) : is_utf8_(is_utf8) {}

    // Sets the size of the terminal in characters, and scrolls so that the cursor stays visible.
    void resize(std::size_t width, std::size_t height);

    // Returns the services that the screen needs. Ask lvsd for them every second, and whenever the result has changed.
    [[nodiscard]] status::Selection selection() const;

    // Takes lvsd's answer for selection(). After an error the last state stays, and the screen shows the error.
    void on_answer(Result<status::Overview> answer);

    // Returns true from 36 lines on. A large terminal also shows panels, and needs lvsd's last events.
    [[nodiscard]] bool is_large() const;

    // Replaces the events for the panel. The oldest comes first.
    void on_events(std::vector<WatchedEvent> events) { events_ = std::move(events); }

    // Handles a key. Returns a call only if the key confirms a drain or an enable; pass lvsd's answer to on_done().
    [[nodiscard]] std::optional<MethodCall> on_key(int key);

    // Takes lvsd's answer to the call from on_key(). An error is shown in the last line until the next key.
    void on_done(const Result<std::string>& answer);

    // Returns true after the operator has quit with `q`.
    [[nodiscard]] bool has_ended() const { return has_ended_; }

    struct Screen {
        Lines lines;
        std::optional<std::size_t> selected;  // the line of the cursor
    };

    // Returns exactly as many lines as the terminal has, and at least one. `selected` is absent if the table has no
    // row.
    [[nodiscard]] Screen screen(status::WallTime now) const;

private:
    struct Cursor {
        std::size_t first = 0, at = 0;  // row indexes: the first visible row, and the selected row
    };
    struct Pending {  // a command; it names its server, so rows may move while the operator reads the question
        std::string action, server;
    };

    [[nodiscard]] std::size_t page() const;
    [[nodiscard]] const status::Service* opened() const;
    [[nodiscard]] std::size_t rows() const;
    void move(std::ptrdiff_t by);
    void on_filter_key(int key);
    void on_list_key(int key);
    void on_service_key(int key);
    [[nodiscard]] std::vector<Cell> head(status::WallTime now) const;
    [[nodiscard]] Table table(status::WallTime now) const;
    [[nodiscard]] Lines panels(status::WallTime now, std::size_t room) const;
    [[nodiscard]] Cell foot() const;

    bool is_utf8_;
    std::size_t width_ = 80, height_ = 24;
    status::Overview shown_;
    std::vector<WatchedEvent> events_;
    std::string failure_;  // the error of the last call; empty: lvsd answered
    status::SortOrder order_ = status::SortOrder::connections;
    std::string filter_;
    bool is_typing_ = false, has_ended_ = false;
    std::string service_;  // the open service; empty: the list is shown
    Cursor cursor_, list_cursor_;
    std::optional<Pending> pending_;
    Cell note_;  // the result of the last command, until the next key
};

}  // namespace lvs::ctl
