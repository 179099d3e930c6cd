# SPDX-License-Identifier: GPL-2.0-or-later
"""`script_sandbox` under the installed units. systemd boots this machine's files in namespaces."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from labkit import roots, topology
from labkit.loading import load
from labkit.paths import bin_dir
from labkit.waiting import wait_for

booted = load(Path(__file__).with_name("_containers.py")).booted

CONFIG = """vrrp_script c {
    script /srv/check
    timeout 30
}
vrrp_instance V {
    interface eth0
    virtual_router_id 5
    advert_int 2
    virtual_ipaddress {
        10.77.0.100
    }
    track_script {
        c
    }
    notify /srv/note
    notify_master /srv/promote
}
"""
FILES = {
    "etc/keepalived/keepalived.conf": CONFIG,
    "etc/default/keepalived": "OLD=old\n",
    "etc/systemd/system/lvsd.service.d/token.conf": "[Service]\nEnvironment=NEW=new\n",
    "etc/systemd/system/multi-user.target": "[Unit]\nRequires=basic.target\nAfter=basic.target\nAllowIsolate=yes\n",
    "root/token": "root\n",
    "srv/check": "#!/bin/sh\n[ ! -e /tmp/give-up ] || systemctl --no-block stop lvsd\ncat /root/token\n",
    "srv/note": "#!/bin/sh\necho $3 >> /var/log/calls\n",
    "srv/promote": """#!/bin/sh -e
install -d -o nobody -m 700 /srv/private
touch /srv/private/file /etc/promoted
mount -t tmpfs data /media
sleep 1000 &
echo $(umask) $OLD $NEW $(cat /root/token) $NOTIFY_SOCKET > /tmp/promoted
""",
}


@pytest.fixture
def machine(make_cluster, tmp_path):
    node = make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"]
    with roots.overlay(Path("/"), tmp_path / "installed") as root:
        shutil.rmtree(root / "etc/systemd/system")  # the services of this machine
        subprocess.run(
            ["cmake", "--install", bin_dir().parent],
            env={**os.environ, "DESTDIR": str(root)},
            check=True,
            capture_output=True,
        )
        for name, text in FILES.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
            (root / name).chmod(0o755 if text.startswith("#!") else 0o644)
        for unit in ("systemd-tmpfiles-setup.service", "systemd-binfmt.service", "systemd-random-seed.service"):
            (root / "etc/systemd/system" / unit).symlink_to("/dev/null")
        with booted(node, root, tmp_path / "booted") as container:
            yield container


@pytest.mark.timeout(400)
def test_imported_scripts_run_outside_the_sandbox(machine):
    def sh(command):
        return machine.run("sh", "-ec", "PATH=/usr/sbin:/usr/bin; " + command).strip()

    def expect(*more):
        calls.extend(more)
        wait_for(lambda: (machine.root / "var/log/calls").read_text().split() == calls, 60, f"the calls {calls}", 0.2)

    def wait_status(text):
        def is_shown():
            status = " ".join(sh("lvsctl status || :").split())
            assert text in status, status
            return True

        wait_for(is_shown, 60, f"the status has: {text}", 0.5)

    calls = []
    sh("mkdir -p /etc/lvsd; lvsctl import /etc/keepalived/keepalived.conf > /etc/lvsd/lvsd.toml")
    sh("sed -i 's/script_sandbox = false/script_sandbox = true/' /etc/lvsd/lvsd.toml; systemctl start lvsd")
    wait_status("the last run of a notify program failed")
    assert not (machine.root / "var/log/calls").exists() and not sh("systemctl list-units --no-legend 'lvsd-scripts@*'")

    sh("sed -i 's/script_sandbox = true/script_sandbox = false/' /etc/lvsd/lvsd.toml; systemctl reload lvsd")
    expect("BACKUP", "MASTER")
    assert sh("cat /tmp/promoted; findmnt -no SOURCE /media").split() == ["0077", "old", "new", "root", "data"]
    job = sh("pgrep -x sleep")

    sh("systemctl restart lvsd")
    wait_status("master")
    sh("touch /tmp/give-up")
    expect("STOP")
    wait_for(lambda: not sh("systemctl list-units --no-legend 'lvsd*'"), 60, "no unit is left", 0.5)
    assert "10.77.0.100" not in machine.node.addresses() and sh("pgrep -x sleep") == job

    sh("rm /tmp/give-up; systemctl mask lvsd-scripts.socket; systemctl start lvsd")
    wait_status("cannot test tracker c: not checked: the script was lost")
    assert "needs lvsd-scripts.socket" in sh("journalctl --sync; journalctl -u lvsd")
    sh("systemctl unmask lvsd-scripts.socket; systemctl start lvsd-scripts.socket")
    expect("BACKUP", "MASTER")

    sh("systemctl --no-block start exit.target")
    expect("STOP")
