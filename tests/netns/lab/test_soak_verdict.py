# SPDX-License-Identifier: GPL-2.0-or-later
"""The soak excuses only the failures that a fault must cause."""

import pytest

from labkit.soak.verdict import (
    IN_FAILOVER,
    ON_DEAD_PROXY,
    ON_DEAD_SERVER,
    ON_FORMER_PRIMARY,
    REFUSED_BY_DR,
    UNEXCUSED,
    Failure,
    Loss,
    excuse,
    lost_and_doubled,
)

LOSSES = [Loss("s2", 100, 101, 105), Loss("", 200, 201, 205), Loss("Redis", 300, 301, 305)]
REFUSED = "ConnectionRefusedError"


@pytest.mark.parametrize(
    "failure, expected",
    [
        (Failure("NAT", 100, 100, 102, ""), ON_DEAD_SERVER),
        (Failure("NAT", 98, 98, 99, ""), UNEXCUSED),
        (Failure("NAT", 102, 102, 102, REFUSED), UNEXCUSED),
        (Failure("DR", 102, 102, 102, REFUSED), REFUSED_BY_DR),
        (Failure("DR", 102, 102, 132, "TimeoutError"), UNEXCUSED),
        (Failure("DR", 106, 106, 106, REFUSED), UNEXCUSED),
        (Failure("NAT", 1, 102, 102, "", "s2"), ON_DEAD_SERVER),
        (Failure("NAT", 1, 100, 102, "", "s1"), UNEXCUSED),
        (Failure("NAT", 150, 160, 160, "", "s2"), UNEXCUSED),
        (Failure("HTTP/2", 150, 202, 202, ""), ON_DEAD_PROXY),
        (Failure("HTTPS", 202, 202, 203, ""), UNEXCUSED),
        (Failure("full NAT", 200, 200, 202, ""), UNEXCUSED),
        (Failure("DR", 150, 200, 202, "", "s1"), UNEXCUSED),
        (Failure("POST", 90, 101.5, 130, ""), ON_DEAD_SERVER),
        (Failure("POST", 90, 103, 130, ""), UNEXCUSED),
        (Failure("Redis", 100, 100, 102, ""), UNEXCUSED),
        (Failure("Redis", 1, 302, 302, "", "Redis"), ON_FORMER_PRIMARY),
        (Failure("Redis", 306, 306, 306, ""), UNEXCUSED),
        (Failure("NAT", 300, 300, 302, ""), UNEXCUSED),
        (Failure("NAT", 202, 202, 212, "No route to host"), IN_FAILOVER),
        (Failure("NAT", 202, 202, 216, "No route to host"), UNEXCUSED),
    ],
)
def test_excuse(failure, expected):
    assert excuse(failure, LOSSES) == expected


def test_lost_and_doubled_writes():
    assert lost_and_doubled(["a"], ["a", "unanswered"]) == (0, 0)
    assert lost_and_doubled(["a", "b"], ["a", "c", "c"]) == (1, 1)
