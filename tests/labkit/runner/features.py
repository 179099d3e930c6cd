# SPDX-License-Identifier: GPL-2.0-or-later
"""The tests of the plain command, which tests/features.toml lists by feature."""

import tomllib

from ..paths import TESTS

FILE = TESTS / "features.toml"
FEATURES: dict[str, list[str]] = tomllib.loads(FILE.read_text())

_ENTRIES = [entry for entries in FEATURES.values() for entry in entries]
_INCLUDED = tuple(entry for entry in _ENTRIES if not entry.startswith("!"))
_EXCLUDED = tuple(entry.removeprefix("!") for entry in _ENTRIES if entry.startswith("!"))


def has_test(test_id: str) -> bool:
    return test_id.startswith(_INCLUDED) and not test_id.startswith(_EXCLUDED)


def has_file(path: str) -> bool:
    """Whether an entry names this file of pytest. The path begins below tests/, as in vm/module/test_bundled.py."""
    return any(entry.replace("vm-6.1/", "vm/").startswith(path) for entry in _INCLUDED)


def unit_programs() -> list[str]:
    """The targets of CMake that have the listed unit tests."""
    return sorted({entry.removeprefix("unit/").partition(".")[0] for entry in _INCLUDED if entry.startswith("unit/")})


def unmatched(test_ids: list[str]) -> list[str]:
    """The entries that name none of these tests."""
    return [entry for entry in _INCLUDED if not any(test_id.startswith(entry) for test_id in test_ids)]
