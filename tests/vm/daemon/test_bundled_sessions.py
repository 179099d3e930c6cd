# SPDX-License-Identifier: GPL-2.0-or-later
"""The cases of test_sessions.py on our own module, and those that the kernel's module cannot pass."""

import socket
import time
from pathlib import Path

import pytest

from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 1200}

stock = load(Path(__file__).with_name("test_sessions.py"))
globals().update({name: each for name, each in vars(stock).items() if name.startswith("test_") or name == "make_site"})
pytest.mark.short(only=["drain-ipvs-udp", "remove-proxy"])(stock.test_only_new_sessions_go_elsewhere)
pytest.mark.short(only=["proxy"])(stock.test_a_removed_server_leaves_at_drain_timeout)
pytest.mark.short(only=["removed-ipvs-tcp"])(stock.test_a_session_moves_as_a_whole_when_its_server_fails)
pytest.mark.short(only=["flows"])(stock.test_a_server_reaches_its_silent_clients_after_a_failover)


def let_pass(seconds: float) -> None:
    end = time.monotonic() + seconds
    wait_for(lambda: time.monotonic() > end, seconds + 30, "the persistence time is over")


def test_a_silent_connection_keeps_its_session_through_a_failover(make_site):
    site = make_site("ipvs-tcp", 'persistence = "1s"\nscheduler = "rr"', directors=2)
    sessions = site.new_sessions(6)
    site.wait_for_copies()
    let_pass(5)

    site.switch_over()
    for session in reversed(sessions):
        assert session.add_flow() == session.server


def test_a_session_lasts_from_its_last_packet(make_site):
    site = make_site("ipvs-udp", 'persistence = "10s"\nidle_timeout = "2s"\nscheduler = "rr"')
    [session] = site.new_sessions(1)
    end = time.monotonic() + 6
    wait_for(lambda: stock.server_of(session.flows[0]) and time.monotonic() > end, 30, "the flow has lasted")

    let_pass(6)
    assert session.add_flow() == session.server


def test_a_session_that_has_moved_counts_only_for_its_new_server(make_site):
    site = make_site("ipvs-tcp")
    session = site.session_on("s1")
    listener = site.servers["s1"].sockets[0]
    listener.shutdown(socket.SHUT_RDWR)
    site.master.node.run(["ipvsadm", "--set", "1", "0", "0"])

    assert stock.server_of(session.flows[0]) == "s1" and session.add_flow() != "s1"
    wait_for(lambda: site.shown("s1")["sessions"] == 0, 100, "s1 has no session")


def test_the_responses_to_sip_checks_are_no_sessions(make_site):
    keys = 'one_packet = true\npersistence = "10m"\npersistence_engine = "sip"'
    site = make_site("sip", keys)
    check = site.master.node.in_namespace(lambda: socket.socket(type=socket.SOCK_DGRAM))
    with check:
        check.bind((site.master.node.address(link=1), 0))
        check.settimeout(20)
        response = b"SIP/2.0 200 OK\r\nCall-ID: check\r\n\r\n"
        site.servers["s1"].datagrams[5060].sendto(response, check.getsockname())
        assert check.recvfrom(100) == (response, (site.cluster["s1"].address(), 5060))
    assert "UDP" not in site.master.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout
