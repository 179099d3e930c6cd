# SPDX-License-Identifier: GPL-2.0-or-later
"""The reading calls of the old interface, getsockopt(2), as collectd uses them."""

import ctypes
import errno
import os
import re
import socket
import struct

from kmod.vm import stage
from kmod.vm.case import DROUTE, MASQ, PERSISTENT, TUNNEL, VIP, VIP6, case
from kmod.vm.stage import CLIENTS, SERVERS, SERVERS6
from kmod.vm.wire import ACK, SYN, ip, tcp

VERSION, INFO, SERVICES, SERVICE, DESTS, DEST, TIMEOUT, DAEMON = range(1152, 1160)
SERVICE_SIZE, DEST_SIZE = 104, 96  # each ends with its statistics:
STATS_SIZE, COUNTERS_SIZE = 56, 32  # the counters, and then the rates
UNWRITTEN = b"\xee"
CLONE_NEWUSER = 0x10000000


def get(t, option: int, request: bytes, length: int | None = None) -> tuple[str, bytes]:
    """Returns the name of the error or "", and the buffer, cut to the length that the kernel returns."""
    buffer, size = ctypes.create_string_buffer(request, len(request)), ctypes.c_int(
        len(request) if length is None else length
    )
    with t.director.inside(), socket.socket() as asker:
        failed = stage.LIBC.getsockopt(asker.fileno(), socket.IPPROTO_IP, option, buffer, ctypes.byref(size))
        return errno.errorcode[ctypes.get_errno()] if failed else "", buffer.raw[: max(size.value, 0)]


def record(t, option: int, request: bytes, length: int | None = None, normalise=lambda reply: reply) -> None:
    error, reply = get(t, option, request, length)
    t.record(
        op="sockopt",
        option=option,
        sent=request.hex(),
        errno=error,
        reply="" if error else normalise(reply).hex(" ", -8).split(),
    )


def key(protocol: int, address: str = "0.0.0.0", port: int = 0, mark: int = 0) -> bytes:
    return struct.pack("=H2x4s2s2xI", protocol, socket.inet_aton(address), port.to_bytes(2, "big"), mark)


def services(count: int) -> bytes:
    return struct.pack("=I4x", count) + UNWRITTEN * SERVICE_SIZE * count


def dests(service: bytes, count: int) -> bytes:
    return service + struct.pack("=I4x", count) + UNWRITTEN * DEST_SIZE * count


def in_one_order(reply: bytes) -> bytes:
    """Stock lists services in the order of a hash."""
    return reply[:8] + b"".join(sorted(reply[at : at + SERVICE_SIZE] for at in range(8, len(reply), SERVICE_SIZE)))


def without_rates(reply: bytes) -> bytes:
    return reply[: COUNTERS_SIZE - STATS_SIZE]


@case
def sockopt_tables(t):
    web, dns, marked = key(6, VIP, 80), key(17, VIP, 53), key(0, mark=7)
    record(t, SERVICES, services(1))
    t.cluster(("tcp", VIP6, 80), SERVERS6[:1])
    t.cluster(
        ("tcp", VIP, 80), SERVERS[:3], "wlc", weights=[1, 0, 7], flags=PERSISTENT, timeout=300, netmask=0x00FFFFFF
    )
    t.cluster(("udp", VIP, 53), SERVERS[:1], "none", DROUTE)
    t.cluster((7, socket.AF_INET), [SERVERS[0], SERVERS6[0]], "sh", TUNNEL)
    t.dest(("udp", VIP, 53), SERVERS[1], 5353, MASQ, 3, upper=100, lower=50)
    record(t, VERSION, bytes(80), normalise=lambda reply: re.sub(rb"size=\d+", b"size=", reply))
    record(t, INFO, UNWRITTEN * 16, normalise=lambda reply: reply[:4] + reply[8:])
    record(t, TIMEOUT, UNWRITTEN * 12)
    for count in (0, 3, 4):
        record(t, SERVICES, services(count), normalise=in_one_order)
    t.record(op="sockopt", written=get(t, SERVICES, services(1))[1][8:] != UNWRITTEN * SERVICE_SIZE)
    for service in (
        web,
        dns,
        marked,
        key(6, VIP, 81),
        key(17, VIP, 80),
        key(6, VIP, 80, mark=8),
        key(6, VIP, 80, mark=7),
    ):
        record(t, SERVICE, service.ljust(SERVICE_SIZE, b"\0"))
        for count in (0, 1, 4):
            record(t, DESTS, dests(service, count))


@case
def sockopt_counters(t):
    request = dests(key(6, VIP, 80), 1)
    t.cluster(("tcp", VIP, 80), SERVERS[:1], flags=PERSISTENT, timeout=300)
    t.send(*(ip(CLIENTS[0], VIP, tcp(port, 80, SYN)) for port in (4000, 4001, 4002)))
    t.reply(ip(SERVERS[0], CLIENTS[0], tcp(80, 4000, SYN | ACK)))
    t.send(ip(CLIENTS[0], VIP, tcp(4000, 80, ACK)))
    for option, asked in ((DESTS, request), (SERVICES, services(1))):
        t.until("four packets are counted", lambda: get(t, option, asked)[1][4 - STATS_SIZE] == 4)
        record(t, option, asked, normalise=without_rates)


@case
def sockopt_daemons(t):
    record(t, DAEMON, UNWRITTEN * 48)
    for role, interface, number in (("backup", "sa", 9), ("master", "sb", 7)):
        t.command("/sbin/ipvsadm", "--start-daemon", role, "--mcast-interface", interface, "--syncid", str(number))
        record(t, DAEMON, UNWRITTEN * 48)
    for role in ("backup", "master"):
        t.command("/sbin/ipvsadm", "--stop-daemon", role)


@case
def sockopt_errors(t):
    web = key(6, VIP, 80)
    t.cluster(("tcp", VIP, 80), SERVERS[:1])
    for option, request in (
        (VERSION, bytes(64)),
        (INFO, bytes(12)),
        (SERVICES, services(1)),
        (SERVICE, web.ljust(SERVICE_SIZE, b"\0")),
        (DESTS, dests(web, 1)),
        (TIMEOUT, bytes(12)),
        (DAEMON, bytes(48)),
    ):
        for length in (-1, 0, len(request) - 1):
            record(t, option, request, length)
    for option, request in (
        (SERVICES, services(1) + b"\0"),
        (DESTS, dests(web, 1) + b"\0"),
        (DEST, bytes(200)),
        (DAEMON + 1, bytes(200)),
        (SERVICES, b"\xff" * 8),
        (DESTS, web + b"\xff" * 8),
    ):
        record(t, option, request)
    for who in ("nobody", "root of another user namespace", "root of its own namespaces"):
        with t.director.inside():
            child = os.fork()
            if not child:
                os._exit(error_as(who))
        t.record(op="sockopt", who=who, errno=os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))


def error_as(who: str) -> int:
    """Gives up the privileges of this process for good. Returns the errno of a reading call, or 0."""
    if who == "nobody":
        os.setuid(65534)
    elif stage.LIBC.unshare(CLONE_NEWUSER | (stage.CLONE_NEWNET if "own" in who else 0)):
        return 255
    try:
        socket.socket().getsockopt(socket.IPPROTO_IP, INFO, 12)
    except OSError as error:
        return error.errno or 255
    return 0
