# SPDX-License-Identifier: GPL-2.0-or-later
"""lab-load says whether a server had accepted a request that failed. Tests of failovers excuse only those."""

import json
import re
import signal
import socket
import struct

from labkit import topology
from labkit.waiting import wait_for


def first_failure(load) -> dict:
    return json.loads(
        wait_for(lambda: next(line for line in load.output().splitlines() if '"event"' in line), 20, "it fails")
    )


def test_a_refused_request_was_not_accepted(make_cluster):
    client = make_cluster(topology.dr(directors=1, servers=1))["c1"]
    failure = first_failure(client.start("load", ["lab-load", "http", "--to", "127.0.0.1:80", "--rate", "1"]))
    assert (failure["why"], failure["accepted"]) == ("refused", False)


def test_a_reset_that_comes_with_the_handshake_was_accepted(make_cluster):
    """A server that is killed resets the connections in its queue. The client may learn both facts at once."""
    client = make_cluster(topology.dr(directors=1, servers=1))["c1"]
    listener = client.in_namespace(lambda: socket.create_server(("127.0.0.1", 80), backlog=0))
    listener.settimeout(20)
    with listener, client.in_namespace(lambda: socket.create_connection(("127.0.0.1", 80))):  # the queue is full
        load = client.start("load", ["lab-load", "http", "--to", "127.0.0.1:80", "--rate", "1", "--timeout", "60s"])
        wait_for(lambda: client.run(["ss", "-Ht", "state", "syn-sent"]).stdout, 20, "the first SYN is dropped")
        load.send(signal.SIGSTOP)
        listener.accept()[0].close()
        with listener.accept()[0] as accepted:
            accepted.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        load.send(signal.SIGCONT)
        failure = first_failure(load)
    assert (failure["why"], failure["accepted"]) == ("reset", True)


def test_a_server_can_fail_its_check_and_still_serve(make_cluster):
    server = make_cluster(topology.dr(directors=1, servers=1))["s1"]
    server.serve("web", "127.0.0.1:80")
    (server.directory / "unhealthy").touch()

    def is_answered(*options: str) -> bool:
        load = server.start("load", ["lab-load", "http", "--to", "127.0.0.1:80", "--timeout", "60s", *options])
        reports = wait_for(lambda: re.findall(r'"event"|"ok": [1-9]', load.output()), 20, "a request has ended")
        load.stop()
        load.log.unlink()
        return '"event"' not in reports

    check = ("--send", "GET /healthz HTTP/1.0\r\n\r\n")
    assert is_answered()
    assert not is_answered(*check)
    assert is_answered(*check, "--expect", "HTTP/1.1 503")
