# SPDX-License-Identifier: GPL-2.0-or-later
"""The test runner.

    testing.py            `tests/lab test`
    coverage.py           `tests/lab coverage`
    lints.py, tidy.py     `tests/lab lint`
    plan.py               which tests a run includes
    features.py           the tests of the plain command
    tally.py              results, durations and the summary
    suites.py, gtest.py, pytest_lab.py      the kinds of test programs
    ahead.py              makes what later tests need
"""
