# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd-import, and the two commands that run it."""

import subprocess

import pytest

CONF = """vrrp_instance web {
    interface eth0
    virtual_router_id 51
@one priority 150
@two priority 50
    virtual_ipaddress {
        192.0.2.10/24
    }
}
"""


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True)
    return done.returncode, done.stdout, done.stderr


@pytest.mark.parametrize("host, priority", [("one", 150), ("two", 50)])
def test_both_commands_give_one_result(tmp_path, host, priority):
    file = tmp_path / "keepalived.conf"
    file.write_text(CONF)
    result = run("lvsd-import", file, "--host", host)
    assert f"priority = {priority}" in result[1]
    assert run("lvsctl", "import", "--host", host, file) == result


@pytest.mark.parametrize(
    "words, status, text", [([], 2, "Usage:"), (["--hots", "a"], 2, "--hots"), (["/missing"], 1, "read /missing")]
)
def test_an_error_prints_no_configuration(words, status, text):
    result = run("lvsd-import", *words)
    assert result[:2] == (status, "") and text in result[2]
