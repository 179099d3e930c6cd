# SPDX-License-Identifier: GPL-2.0-or-later
"""Things that tests need and that take long to make, made by a process of its own on whatever the tests before leave of the
processors: our module for every kernel, a clean Debian, the debug kernel. A test that needs one of them waits for it, or
makes it: see cache_lock()."""

import os
import signal
import subprocess
import sys
from contextlib import contextmanager

from .. import cleanroot, priority, releases
from ..machine import kernels, modules
from ..paths import LOGS
from ..say import LabError, say

COMMAND = (sys.executable, "-B", "-m", "labkit.runner.ahead")
LOG = LOGS / "ahead.log"


@contextmanager
def making(environment: dict[str, str], long: bool):
    """It goes on while the block runs, and ends with it."""
    with open(LOG, "w") as log:
        child = subprocess.Popen(
            [*COMMAND, *(["--long"] if long else [])],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
            env=environment,
        )
    try:
        yield child
    finally:
        if child.poll() is None:
            os.killpg(child.pid, signal.SIGTERM)
            child.wait()


def wait(child) -> None:
    """Until all of it is there or has failed; says now and then how far it is."""
    while True:
        try:
            status = child.wait(30)
            break
        except subprocess.TimeoutExpired:
            say(f"waiting: {_last_word()}")
    if status != 0:
        say(f"not everything could be made ahead: {_last_word()} (all of it: {LOG})")


def _last_word() -> str:
    lines = LOG.read_text(errors="replace").splitlines()
    return lines[-1].removeprefix("lab:").strip() if lines else "nothing is said yet"


def main() -> int:
    priority.lower()  # the tests measure times
    try:
        long = "--long" in sys.argv
        for name in kernels.RELEASED if long else kernels.DEBIAN:
            modules.bundled(kernels.ensure(name))
        cleanroot.ensure(kernels.of(releases.here()))
        if long:
            modules.bundled(kernels.ensure("debug"))
    except LabError as error:
        say(str(error))
        return error.status
    return 0


if __name__ == "__main__":
    sys.exit(main())
