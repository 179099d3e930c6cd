# SPDX-License-Identifier: GPL-2.0-or-later
"""The listening sockets outlive a crash of lvsd, also if its warden has been too slow to receive them."""

import signal
import socket
import subprocess

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS
from labkit.waiting import wait_for

CONFIG = '[virtual_service.site]\naddress = "127.0.0.1:80"\nroutes = [{ respond = 204 }]\n'

# The warden's first send() is its greeting. It waits before and after that, until a file of the folder $GATES exists.
LIBRARY = """
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

static int gates = -1;

__attribute__((constructor)) static void find_gates(int argc, char** argv) {
    if (argc > 3 && strcmp(argv[3], "--warden") == 0) gates = open(getenv("GATES"), O_RDONLY);
}

static void wait_for(const char* gate) {
    while (faccessat(gates, gate, F_OK, 0) != 0) usleep(1000);
}

ssize_t send(int link, const void* bytes, size_t size, int flags) {
    if (gates < 0) return sendto(link, bytes, size, flags, NULL, 0);

    wait_for("may-greet");
    ssize_t sent = sendto(link, bytes, size, flags, NULL, 0);
    mkdirat(gates, "has-greeted", 0700);
    wait_for("may-read");
    return sent;
}
"""


@pytest.fixture
def director(make_cluster, tmp_path, monkeypatch):
    """A director that serves, while its warden has not greeted yet."""
    subprocess.run(
        ["gcc", "-shared", "-fPIC", "-o", tmp_path / "gates.so", "-xc", "-"], input=LIBRARY, text=True, check=True
    )
    node = make_cluster(DIRECTORS)["d1"]

    with monkeypatch.context() as environment:
        environment.setenv("LD_PRELOAD", str(tmp_path / "gates.so"))
        environment.setenv("GATES", str(tmp_path))
        started = Director(node, CONFIG).start()

    wait_for(lambda: node.run(["curl", "-sf", "127.0.0.1"], check=False).returncode == 0, 60, "the proxy answers")
    return started


@pytest.mark.parametrize("greeting", ("unsent", "unread"))
def test_a_client_waits_for_the_next_lvsd(director, tmp_path, greeting):
    node = director.node
    proxies = set(director.children("lvsd-proxy"))
    if greeting == "unread":
        director.process.send(signal.SIGSTOP)
        (tmp_path / "may-greet").touch()
        wait_for((tmp_path / "has-greeted").exists, 60, "the warden has greeted")

    director.kill()
    wait_for(lambda: not proxies & set(node.pids()), 60, "the old proxy has ended")

    with node.in_namespace(lambda: socket.create_connection(("127.0.0.1", 80), timeout=60)) as client:
        client.sendall(b"GET / HTTP/1.1\r\nHost: site\r\n\r\n")
        (tmp_path / "may-greet").touch()
        (tmp_path / "may-read").touch()
        director.start()
        assert client.recv(4096).startswith(b"HTTP/1.1 204")
