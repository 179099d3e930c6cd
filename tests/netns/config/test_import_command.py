# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl import` as somebody at a terminal or in a script uses it."""

import subprocess

import pytest


def run(*words, **options):
    return subprocess.run(
        [str(word) for word in words], text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=60, **options
    )


def valid(path):
    return run("lvsd", "--check", "--config", path).returncode == 0


def test_the_exit_status_says_whether_something_needs_a_look(tmp_path):
    source = tmp_path / "keepalived.conf"
    source.write_text(
        "vrrp_instance A {\n interface eth0\n virtual_router_id 5\n virtual_ipaddress {\n 192.0.2.1\n }\n}\n"
    )
    same = run("lvsctl", "import", source)
    assert (same.returncode, same.stderr) == (0, "")
    (tmp_path / "lvsd.toml").write_text(same.stdout)
    assert valid(tmp_path / "lvsd.toml")

    source.write_text("global_defs {\n lvs_sync_daemon eth0 A\n}\n" + source.read_text())
    other = run("lvsctl", "import", source)
    assert other.returncode == 2
    assert other.stderr.startswith(f"{source}:2: lvs_sync_daemon: lvsd starts the synchronisation daemons itself")
    assert "# LOOK: lvs_sync_daemon" in other.stdout

    missing = run("lvsctl", "import", tmp_path / "none")
    assert missing.returncode == 1 and "No such file" in missing.stderr


def test_the_file_of_another_program_is_refused(tmp_path):
    source = tmp_path / "other.cfg"
    for text in ("http {\n  server {\n  }\n}\n", "PATH=/bin\n", "-P INPUT DROP\n"):
        source.write_text(text)
        done = run("lvsctl", "import", source)
        assert (done.returncode, done.stdout) == (1, "") and "expected a keepalived.conf" in done.stderr, text


def test_a_script_that_keepalived_disables_needs_a_look(tmp_path):
    source, script = tmp_path / "keepalived.conf", tmp_path / "check"

    def complaints(settings, more=""):
        source.write_text(
            f"global_defs {{\n{settings}\n}}\nvrrp_script c {{\nscript {script}\n{more}\n}}\n"
            "vrrp_instance A {\ninterface eth0\nvirtual_router_id 5\ntrack_script {\nc\n}\n}\n"
        )
        done = run("lvsctl", "import", source)
        assert done.returncode == (2 if done.stderr else 0)
        return done.stderr

    assert f"keepalived disables {script}" in complaints("")
    script.write_text("#!/bin/sh\n")
    assert "not executable" in complaints("")
    script.chmod(0o755)
    assert complaints("") == complaints("script_user root\nenable_script_security") == ""
    assert "no user nobody-at-all" in complaints("", "user nobody-at-all")
    assert "needs script_user" in complaints("enable_script_security")
    script.chmod(0o757)
    assert "other users than root" in complaints("script_user root\nenable_script_security")
    assert "lvsd refuses the result" in complaints(
        "script_user root\nenable_script_security"
    ), "root would run a script of anybody"


def test_a_tracker_that_runs_as_root_may_signal_processes(tmp_path):
    path = tmp_path / "lvsd.toml"
    text = (
        '[virtual_router.r]\ninterface = "lo"\nvrid = 1\naddresses = ["192.0.2.1/32"]\ntrack = ["t"]\n'
        '[tracker.t]\nscript = ["/bin/sh", "-c", "kill -0 1"]\n'
    )
    for user, is_warned in (("nobody", True), ("root", False)):
        path.write_text(f'{text}user = "{user}"\n')
        assert ("may not signal" in run("lvsd", "--check", "--config", path).stderr) == is_warned


def test_it_keeps_the_lines_of_the_host(tmp_path):
    source = tmp_path / "keepalived.conf"
    source.write_text(
        "vrrp_instance A {\n interface eth0\n virtual_router_id 5\n @one priority 77\n @two priority 88\n}\n"
    )
    assert "priority = 88" in run("lvsctl", "import", "--host", "two", source).stdout
    assert "priority" not in run("lvsctl", "import", "--host", "three", source).stdout


@pytest.mark.parametrize(
    "lines, look",
    [
        ("mcast_src_ip 192.0.2.77", "this machine does not have 192.0.2.77"),
        ("interface lo\nmcast_src_ip 127.0.0.1", ""),
        ("virtual_ipaddress_excluded {\n2001:db8::10/64\n}", "follow it some seconds later"),
        ("track_file {\nf weight 0\n}", "keepalived takes an empty file"),
    ],
)
def test_a_difference_that_can_cost_an_address_needs_a_look(tmp_path, lines, look):
    (tmp_path / "keepalived.conf").write_text(
        "track_file f {\nfile /run/f\n}\nvrrp_instance V {\ninterface eth0\nvirtual_router_id 1\n"
        f"virtual_ipaddress {{\n192.0.2.10\n}}\n{lines}\n}}\n"
    )
    done = subprocess.run(["lvsctl", "import", tmp_path / "keepalived.conf"], capture_output=True, text=True)
    assert done.returncode == (2 if look else 0) and look in done.stderr, done.stderr
