# SPDX-License-Identifier: GPL-2.0-or-later
"""The demo with our module, where more must be seen."""

import pytest

from release.test_demo import demo

LAB = {"size": "long"}


@pytest.mark.limit(900)
def test_no_request_fails_whatever_happens_to_the_master():
    done = demo("--ipvs", "bundled")
    print(done.stdout[-6000:])  # for the report of a failure
    assert done.returncode == 0, done.stderr
    assert "no request fails in any of these trials" in done.stdout and "lvsd: 0 of 20 long connections broke" in done.stdout
