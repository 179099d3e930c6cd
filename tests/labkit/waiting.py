# SPDX-License-Identifier: GPL-2.0-or-later
"""Waiting for a condition, never for a time.

A timeout is either patience or a promise. Patience is so long that the load of the machine does not matter: 10 s or more.
A promise is a time that lvsd must keep; its test names it in a constant. No timeout depends on the load.
"""

import os
import signal
import time
from contextlib import contextmanager


class NotInTime(AssertionError):
    """The condition did not become true in time."""


def wait_for(condition, timeout: float, what: str, interval: float = 0.02):
    """Polls condition() until it returns something true and returns that; fails with `what` after timeout seconds.

    An exception inside the condition counts as "not yet"; the last one is told when the time is up. Only a poll that
    began after the deadline can fail the test, so a slow poll does not shorten the time.
    """
    deadline = time.monotonic() + timeout
    last = None
    while True:
        is_last = time.monotonic() >= deadline
        try:
            value = condition()
            if value:
                return value
            last = f"last value: {value!r}"
        except Exception as error:  # the condition may look at what is not there yet
            last = f"last error: {error!r}"
        if is_last:
            raise NotInTime(f"not within {timeout:g} s: {what} ({last})")
        time.sleep(interval)


@contextmanager
def leaps_of_at_most(seconds: float):
    """For a machine that counts instructions. When it is idle, its clock leaps to the next timer, also while it waits for a
    file of the host. So a slow disk would use up every deadline. This sets a timer again and again, at the least priority.
    """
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
