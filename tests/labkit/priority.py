# SPDX-License-Identifier: GPL-2.0-or-later
"""The priority of work that tests do not wait for, and the processor that a program gets."""

import os
from contextlib import contextmanager, suppress
from pathlib import Path


def _group(pid: int | str) -> Path:
    """The kernel weighs sessions as groups (autogroup). Not every kernel has the file."""
    return Path("/proc", str(pid), "autogroup")


def _nice_of(group: Path) -> str:
    return group.read_text().rpartition("nice ")[2].strip() if group.exists() else ""


def lower() -> None:
    """This process and its children get the processors when nobody else wants them."""
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    if _group("self").exists():
        _group("self").write_text("19")


def raise_session_of(owner: int) -> None:
    """Gives a process and all others of its session an ordinary priority, if they have the least."""
    with suppress(OSError):
        if os.sched_getscheduler(owner) != os.SCHED_IDLE:
            return
        if _group(owner).exists():
            _group(owner).write_text("0")
        session = os.getsid(owner)
        for pid in (int(path.name) for path in Path("/proc").iterdir() if path.name.isdigit()):
            with suppress(OSError):
                if os.getsid(pid) == session:
                    os.sched_setscheduler(pid, os.SCHED_OTHER, os.sched_param(0))


@contextmanager
def kept():
    """Afterwards this process has the priority that it has now, whatever others gave it meanwhile."""
    scheduler, nice = os.sched_getscheduler(0), _nice_of(_group("self"))
    try:
        yield
    finally:
        if os.sched_getscheduler(0) != scheduler:
            os.sched_setscheduler(0, scheduler, os.sched_param(0))
            if nice:
                _group("self").write_text(nice)


@contextmanager
def preferred_session():
    """This session gets the processors before the sessions of the daemons that it starts, where the host allows that."""
    nice = _nice_of(_group("self"))
    with suppress(OSError):
        _group("self").write_text("-15")
    try:
        yield
    finally:
        with suppress(OSError):
            _group("self").write_text(nice)


@contextmanager
def real_time():
    """This thread runs before all ordinary processes, where the host allows that."""
    with kept():
        with suppress(PermissionError):
            os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
        yield


@contextmanager
def on_processor(index: int):
    """The programs that start meanwhile get one processor, so lvsd gets one worker. The index wraps around."""
    allowed = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {sorted(allowed)[index % len(allowed)]})
    try:
        yield
    finally:
        os.sched_setaffinity(0, allowed)
