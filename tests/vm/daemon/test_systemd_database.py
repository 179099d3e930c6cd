# SPDX-License-Identifier: GPL-2.0-or-later
"""A real MariaDB behind full NAT. lvsd-dbchecker has the restrictions of the unit, and Landlock."""

import ctypes
import socket
import subprocess
from pathlib import Path

import pytest

from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"systemd": True, "kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

unit = load(Path(__file__).with_name("test_systemd.py"))
installed, run = unit.installed, unit.run

LANDLOCK_CREATE_RULESET, ASK_VERSION = 444, 1
VIP, SERVER = "10.89.0.100", "10.89.0.11"
CONFIG = f"""
[virtual_router.db]
interface = "db0"
vrid = 89
addresses = ["{VIP}/24"]

[virtual_service.db]
address = "{VIP}:3306"
forward = "fullnat"
select = "one"
servers = ["{SERVER}"]
check = {{ kind = "mysql", role = "primary", tls = true, ca = "/etc/lvsd/db.pem", interval = "1s", timeout = "20s" }}
"""


@pytest.fixture
def sql(installed, tmp_path):
    """Without the tables of accounts, the server starts in seconds. It blocks only addresses that have a name."""
    (tmp_path / "hosts").write_text(f"127.0.0.1 localhost\n10.89.0.1 director\n{VIP} vip\n")
    for command in (
        "ip netns add db",
        "ip link add db0 up type veth peer name eth0 netns db",
        "ip addr add 10.89.0.1/24 dev db0",
        "ip -n db link set eth0 up",
        f"ip -n db addr add {SERVER}/24 dev eth0",
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db -addext subjectAltName=IP:{SERVER} "
        f"-keyout {tmp_path}/key -out /etc/lvsd/db.pem",
    ):
        run(*command.split())
    server = subprocess.Popen(
        [
            "ip",
            "netns",
            "exec",
            "db",
            "sh",
            "-c",
            f"mount --bind {tmp_path}/hosts /etc/hosts; exec /usr/sbin/mariadbd --no-defaults --user=root --datadir={tmp_path} "
            f"--socket={tmp_path}/socket --skip-grant-tables --skip-innodb --default-storage-engine=myisam "
            f"--max-connect-errors=5 --ssl-cert=/etc/lvsd/db.pem --ssl-key={tmp_path}/key",
        ]
    )
    yield lambda text: run("mariadb", "--no-defaults", f"--socket={tmp_path}/socket", "-Ne", text).stdout
    run("systemctl", "stop", "lvsd")
    server.kill()
    run("ip", "netns", "del", "db")


def alerts() -> dict[str, str]:
    return {each["kind"]: each["detail"] for each in unit.describe()["daemon"]["alerts"]}


def greeting() -> bytes:
    with socket.create_connection((VIP, 3306), 20) as monitor:
        return monitor.recv(200)


def test_a_block_of_the_clients_address_raises_an_alert(sql):
    assert ctypes.CDLL(None).syscall(LANDLOCK_CREATE_RULESET, None, 0, ASK_VERSION) > 0, "this kernel has no Landlock"
    wait_for(lambda: sql("select 1"), 120, "MariaDB answers", interval=1)
    unit.CONFIG.write_text(CONFIG)
    run("systemctl", "start", "lvsd")
    wait_for(lambda: unit.role() == ["master"] and b"MariaDB" in greeting(), 60, "clients reach the server", interval=1)
    assert run("ps", "-o", "user=", "-C", "lvsd-dbchecker").stdout.strip() == "lvsd-check"
    assert "source-blocked" not in alerts()

    wait_for(lambda: b"is blocked" in greeting(), 60, "a port monitor gets the address blocked", interval=0.001)
    assert f"has blocked {VIP}" in wait_for(lambda: alerts().get("source-blocked"), 60, "the alert", interval=1)
    sql("flush hosts")
    wait_for(lambda: "source-blocked" not in alerts(), 60, "the alert ends", interval=1)
    assert unit.describe()["daemon"]["checker"]["restarts"] == 0
