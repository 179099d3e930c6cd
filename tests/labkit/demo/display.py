# SPDX-License-Identifier: GPL-2.0-or-later
"""The output while the story goes on: lines that stay, and at a terminal a live table below them."""

import sys
import textwrap
import time

BOLD, RED, GREEN, YELLOW, PLAIN = "\x1b[1m", "\x1b[31m", "\x1b[32m", "\x1b[33m", "\x1b[0m"
WIDTH = 80
INDENT = " " * 5


class Display:
    def __init__(self, terminal: bool):
        self.terminal = terminal
        self._drawn = 0  # lines of the table now on the screen
        self._drawn_at = 0.0

    def write(self, text: str, colour: str = "") -> None:
        self._erase()
        self._print(self._paint(colour, text))

    def detail(self, text: str, colour: str = "") -> None:
        self.write(textwrap.fill(text, WIDTH, initial_indent=INDENT, subsequent_indent=INDENT), colour)

    def show(self, views: dict, servers: list[str], load) -> None:
        if self.terminal and (not self._drawn or time.time() - self._drawn_at >= 0.25):
            lines = self._table(views, servers, load)
            self._erase()
            self._print("\n".join(lines))
            self._drawn, self._drawn_at = len(lines), time.time()

    def end(self) -> None:
        self._erase()

    def _table(self, views: dict, servers: list[str], load) -> list[str]:
        ok, failed, by_server = load.last_second()
        lines = ["", f"{INDENT}director  state      server  state     requests/s"]
        rows = max(len(views), len(servers))
        for row in range(rows):
            director = list(views.items())[row] if row < len(views) else None
            left = f"{director[0]:8}  {self._colour(director[1].role, 9)}" if director else " " * 19
            right = ""
            if row < len(servers):
                name = servers[row]
                right = f"{name:6}  {self._colour(self._state(views, name), 8)}  {by_server.get(name, 0):10}"
            lines.append(f"{INDENT}{left}  {right}")
        colour = RED if failed else GREEN
        lines.append(f"{INDENT}requests: {ok} ok, {self._paint(colour, f'{failed} failed')} in the last second")
        return lines

    @staticmethod
    def _state(views: dict, server: str) -> str:
        """As the master sees it, or else anybody."""
        told = sorted(views.values(), key=lambda view: view.role != "master")
        return next((view.servers[server] for view in told if server in view.servers), "-")

    def _colour(self, word: str, width: int) -> str:
        colours = {"master": GREEN, "up": GREEN, "dead": RED, "down": RED}
        return self._paint(colours.get(word, YELLOW), f"{word:{width}}")

    def _paint(self, colour: str, text: str) -> str:
        return f"{colour}{text}{PLAIN}" if self.terminal and colour else text

    def _erase(self) -> None:
        if self._drawn:
            sys.stdout.write(f"\x1b[{self._drawn}A\x1b[J")
            self._drawn = 0

    @staticmethod
    def _print(text: str) -> None:
        sys.stdout.write(text + "\n")
        sys.stdout.flush()
