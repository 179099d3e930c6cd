# SPDX-License-Identifier: GPL-2.0-or-later
"""The test runner.

    testing.py            `tests/lab test`
    suites.py, gtest.py, pytest_lab.py      the kinds of test programs
    ahead.py              makes what later tests need
"""
