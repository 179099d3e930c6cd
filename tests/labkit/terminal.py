# SPDX-License-Identifier: GPL-2.0-or-later
"""A program on a terminal of a given size, and what a person would see there."""

import fcntl
import os
import pty
import select
import signal
import struct
import subprocess
import termios

import pyte

from .waiting import wait_for


class Terminal:
    def __init__(self, command):
        self.ours, self.theirs = pty.openpty()
        self.screen = pyte.Screen(80, 24)
        self.stream = pyte.ByteStream(self.screen)
        self._set_size(80, 24)
        self.process = subprocess.Popen(
            command,
            stdin=self.theirs,
            stdout=self.theirs,
            stderr=self.theirs,
            env={"PATH": os.environ["PATH"], "TERM": "linux", "LC_ALL": "C.UTF-8"},
        )

    def __enter__(self) -> "Terminal":
        return self

    def __exit__(self, *_) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.ours)
        os.close(self.theirs)

    def _set_size(self, columns: int, rows: int) -> None:
        fcntl.ioctl(self.ours, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        self.screen.resize(rows, columns)

    def resize(self, columns: int, rows: int) -> None:
        self._set_size(columns, rows)
        self.process.send_signal(signal.SIGWINCH)

    def type(self, keys: str) -> None:
        os.write(self.ours, keys.encode())

    def text(self) -> str:
        while select.select([self.ours], [], [], 0)[0]:
            self.stream.feed(os.read(self.ours, 65536))
        return "\n".join(line.rstrip() for line in self.screen.display)

    def shows(self, *expected: str) -> str:
        def has_all():
            text = self.text()
            assert all(each in text for each in expected), text
            return text

        return wait_for(has_all, 60, f"the terminal shows {expected}", 0.005)
