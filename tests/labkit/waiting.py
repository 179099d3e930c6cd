# SPDX-License-Identifier: GPL-2.0-or-later
"""Waiting for a condition, never for a time."""

import os
import signal
import time
from contextlib import contextmanager


class NotInTime(AssertionError):
    """The condition did not become true in time."""


def wait_for(condition, timeout: float, what: str, interval: float = 0.02):
    """Polls condition() until it returns something true and returns that; fails with `what` after timeout seconds.

    An exception inside the condition counts as "not yet"; the last one is told when the time is up.
    """
    deadline = time.monotonic() + timeout
    last = None
    while True:
        try:
            value = condition()
            if value:
                return value
            last = f"last value: {value!r}"
        except Exception as error:  # the condition may look at what is not there yet
            last = f"last error: {error!r}"
        if time.monotonic() >= deadline:
            raise NotInTime(f"not within {timeout:g} s: {what} ({last})")
        time.sleep(interval)


def soon(seconds: float = 2.0) -> float:
    """A deadline that we promise. A machine with more work than processors is slower by that factor."""
    return seconds * max(1.0, os.getloadavg()[0] / os.cpu_count())


@contextmanager
def leaps_of_at_most(seconds: float):
    """For a machine that counts instructions. When it is idle, its clock leaps to the next timer, also while it waits for a
    file of the host. So a slow disk would use up every deadline. This sets a timer again and again, at the least priority."""
    if (ticker := os.fork()) == 0:
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
        while True:
            if seconds:
                time.sleep(seconds)
    try:
        yield
    finally:
        os.kill(ticker, signal.SIGKILL)
        os.waitpid(ticker, 0)
