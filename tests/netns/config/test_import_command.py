# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl import` and `lvsctl config new` as somebody at a terminal or in a script uses them."""

import os
import pty
import subprocess

import pytest


def run(*words, answers=None, **options):
    return subprocess.run([str(word) for word in words], input=answers, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, timeout=60, **options)


def valid(path):
    return run("lvsd", "--check", "--config", path).returncode == 0


# ---- import

def test_the_exit_status_says_whether_something_needs_a_look(tmp_path):
    source = tmp_path / "keepalived.conf"
    source.write_text("vrrp_instance A {\n interface eth0\n virtual_router_id 5\n virtual_ipaddress {\n 192.0.2.1\n }\n}\n")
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
        source.write_text(f"global_defs {{\n{settings}\n}}\nvrrp_script c {{\nscript {script}\n{more}\n}}\n"
                          "vrrp_instance A {\ninterface eth0\nvirtual_router_id 5\ntrack_script {\nc\n}\n}\n")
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
    assert "lvsd refuses the result" in complaints("script_user root\nenable_script_security"), "root would run a script of anybody"


def test_a_tracker_that_runs_as_root_may_signal_processes(tmp_path):
    path = tmp_path / "lvsd.toml"
    text = ('[virtual_router.r]\ninterface = "lo"\nvrid = 1\naddresses = ["192.0.2.1/32"]\ntrack = ["t"]\n'
            '[tracker.t]\nscript = ["/bin/sh", "-c", "kill -0 1"]\n')
    for user, is_warned in (("nobody", True), ("root", False)):
        path.write_text(f'{text}user = "{user}"\n')
        assert ("may not signal" in run("lvsd", "--check", "--config", path).stderr) == is_warned


def test_it_keeps_the_lines_of_the_host(tmp_path):
    source = tmp_path / "keepalived.conf"
    source.write_text("vrrp_instance A {\n interface eth0\n virtual_router_id 5\n @one priority 77\n @two priority 88\n}\n")
    assert "priority = 88" in run("lvsctl", "import", "--host", "two", source).stdout
    assert "priority" not in run("lvsctl", "import", "--host", "three", source).stdout


# ---- config new

ANSWERS = {
    "servers": ["192.0.2.10/24", "eth0", "yes", "10.0.0.11, 10.0.0.12", "8080"],
    "program": ["192.0.2.10/24", "eth0", "no", "", "haproxy"],
    "nothing": ["2001:db8::10/64", "eth0", "", "", ""],
    "usual": ["192.0.2.0/24", "eth0", "", "10.0.0.11", ""],
}


@pytest.mark.parametrize("kind", ANSWERS)
def test_five_answers_from_a_pipe_make_a_valid_file(tmp_path, kind):
    path = tmp_path / "lvsd.toml"
    done = run("lvsctl", "config", "new", path, answers="\n".join(ANSWERS[kind]) + "\n")
    assert done.returncode == 0, done.stderr
    assert valid(path), path.read_text()
    assert sorted(os.listdir(tmp_path)) == ["cluster.key", "lvsd.toml"]
    key = tmp_path / "cluster.key"
    assert f'key_file = "{key}"' in path.read_text() and f"{key}: written" in done.stdout
    assert len(bytes.fromhex(key.read_text())) == 32 and key.stat().st_mode & 0o777 == 0o600
    assert ('process = "haproxy"' in path.read_text()) == (kind == "program")
    assert ("[virtual_service" in path.read_text()) == (kind in ("servers", "usual"))


def test_a_wrong_or_missing_answer_writes_nothing(tmp_path):
    path = tmp_path / "lvsd.toml"
    for answers, reason in (("192.0.2.10\n", "expected an address with the prefix length"),
                            ("192.0.2.10/24\neth0\n", "the answer to question 3 is missing"),
                            ("192.0.2.10/24\neth0\ny\nweb-1\n", "web-1 cannot be a server"),
                            ("192.0.2.10/24\neth0\ny\n10.0.0.1\n0\n", "expected a port")):
        done = run("lvsctl", "config", "new", path, answers=answers)
        assert done.returncode == 1 and reason in done.stderr
        assert os.listdir(tmp_path) == []


def test_it_never_overwrites_without_asking(tmp_path):
    path = tmp_path / "lvsd.toml"
    path.write_text("mine\n")
    five = "\n".join(ANSWERS["servers"]) + "\n"
    for more in ("", "\n", "no\n", "y\n"):
        done = run("lvsctl", "config", "new", path, answers=five + more)
        assert done.returncode == 1 and "is as it was" in done.stderr
        assert path.read_text() == "mine\n"
    assert os.listdir(tmp_path) == ["lvsd.toml"]
    (tmp_path / "cluster.key").write_text("the key of the other director")
    assert run("lvsctl", "config", "new", path, answers=five + "yes\n").returncode == 0
    assert (tmp_path / "cluster.key").read_text() == "the key of the other director"
    assert valid(path)


def test_a_terminal_is_asked_again(tmp_path):
    path = tmp_path / "lvsd.toml"
    ours, theirs = pty.openpty()
    process = subprocess.Popen(["lvsctl", "config", "new", path], stdin=theirs, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True)
    os.write(ours, "\n".join(["nonsense", *ANSWERS["program"]]).encode() + b"\n")
    output, _ = process.communicate(timeout=60)
    assert process.returncode == 0, output
    assert output.count("Which address do clients use?") == 2
    assert valid(path)


@pytest.mark.parametrize("lines, look", [
    ("mcast_src_ip 192.0.2.77", "this machine does not have 192.0.2.77"), ("interface lo\nmcast_src_ip 127.0.0.1", ""),
    ("virtual_ipaddress_excluded {\n2001:db8::10/64\n}", "follow it some seconds later"),
    ("track_file {\nf weight 0\n}", "keepalived takes an empty file")])
def test_a_difference_that_can_cost_an_address_needs_a_look(tmp_path, lines, look):
    (tmp_path / "keepalived.conf").write_text("track_file f {\nfile /run/f\n}\nvrrp_instance V {\ninterface eth0\nvirtual_router_id 1\n"
                                              f"virtual_ipaddress {{\n192.0.2.10\n}}\n{lines}\n}}\n")
    done = subprocess.run(["lvsctl", "import", tmp_path / "keepalived.conf"], capture_output=True, text=True)
    assert done.returncode == (2 if look else 0) and look in done.stderr, done.stderr
