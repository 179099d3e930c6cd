# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which failures a fault excuses. Times are seconds of the monotonic clock."""

import collections
from dataclasses import dataclass

PROXIED = ("HTTPS", "HTTP/2", "POST")  # these connections end in the master's lvsd-proxy
ON_DEAD_SERVER, ON_DEAD_PROXY, REFUSED_BY_DR = (
    "on a server that died",
    "on a proxy that was lost",
    "refused by a dead DR server",
)
DATABASE, ON_FORMER_PRIMARY = "Redis", "on a primary that was replaced"
IN_FAILOVER = "for want of an ARP answer during a failover"
FAILOVER_S = 14  # site.TTL_S, and two adverts; a client gives an address up after about 8 s
REUSE_S = 1  # a POST may take a connection to a server that has been idle for so long, and is never repeated
UNEXCUSED = "without an excuse"


@dataclass(frozen=True)
class Failure:
    """A request that got no good response."""

    kind: str  # a key of site.PORTS
    connected: float  # when its connection began
    sent: float
    failed: float
    error: str
    server: str = ""  # known only for a session
    port: int = 0  # the client's; known only if it could not connect


@dataclass
class Loss:
    """A server died, or the master's proxy with its connections."""

    server: str  # empty for the proxy; DATABASE for a change of its primary
    begun: float
    complete: float = float("inf")  # from then on it serves nothing
    noticed: float = float("inf")  # from then on the directors have the server down


def excuse(failure: Failure, losses: list[Loss]) -> str:
    for loss in losses:
        if loss.begun > failure.failed:
            continue
        if not loss.server:
            if failure.kind in PROXIED and failure.connected <= loss.complete:
                return ON_DEAD_PROXY
            if (
                "No route to host" in failure.error
                and not failure.server
                and failure.failed <= loss.complete + FAILOVER_S
            ):
                return IN_FAILOVER
        elif DATABASE in (loss.server, failure.kind):
            if loss.server == failure.kind and failure.connected <= loss.noticed:
                return ON_FORMER_PRIMARY
        elif failure.server:
            if failure.server == loss.server and failure.connected <= loss.complete:
                return ON_DEAD_SERVER
        elif failure.sent <= loss.complete + (REUSE_S if failure.kind == "POST" else 0):
            return ON_DEAD_SERVER
        # With direct routing the reset goes straight to the client, so the director cannot try another server.
        elif failure.kind == "DR" and failure.error == "ConnectionRefusedError" and failure.sent <= loss.noticed:
            return REFUSED_BY_DR
    return UNEXCUSED


def lost_and_doubled(acknowledged: list[str], stored: list[str]) -> tuple[int, int]:
    """No fault excuses either. A write without an answer may be stored or not."""
    counts = collections.Counter(stored)
    return sum(write not in counts for write in acknowledged), sum(count > 1 for count in counts.values())
