# SPDX-License-Identifier: GPL-2.0-or-later
"""The scripts of an imported keepalived.conf. tests/release/test_script_sandbox.py runs them under systemd."""

import os

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

# The owner of an address is master at once, and stays it when the machine pauses.
ROUTER = "vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\npriority 255\nvirtual_ipaddress {{\n10.77.0.100\n}}\n{}\n}}\n"


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(topology.dr(directors=1, servers=0, clients=0))


def script(node, name, text):
    path = node.directory / name
    path.write_text(f"#!/bin/sh -e\ncd {node.directory}\n{text}\n")
    path.chmod(0o755)
    return path


def imported(node, text, status=0):
    (node.directory / "keepalived.conf").write_text(text)
    done = node.run(["lvsctl", "import", node.directory / "keepalived.conf"], check=False)
    assert done.returncode == status, done.stderr
    return Director(node, done.stdout)


def wait_calls(node, *calls):
    def have_come():
        assert tuple((node.directory / "calls").read_text().split()) == calls
        return True

    wait_for(have_come, 30, "the calls")


def test_the_import_and_the_check_read_the_scripts(cluster):
    d1 = cluster["d1"]
    inner = script(d1, "inner", "pidof nginx || systemctl stop keepalived")
    outer = script(d1, "outer", "./inner")
    director = imported(d1, ROUTER.format(f"notify_fault {outer}\nnotify_master /no/such"), status=2)
    assert f"{inner}:3:" in director.config.read_text()
    checked = d1.run(["lvsd", "--check", "--config", director.config])
    assert f"{inner}:3: this line stops keepalived" in checked.stderr and "/no/such does not exist" in checked.stderr


@pytest.mark.parametrize(
    "text", ["pkill keep", 'run(["systemctl", "stop",\n     "keepalived"])', "run([\n'killall',\n'keepalived',\n])"]
)
def test_a_pattern_or_a_list_on_several_lines_is_read(cluster, text):
    director = imported(cluster["d1"], ROUTER.format(f"notify_fault {script(cluster['d1'], 'stop', text)}"), status=2)
    assert "stops keepalived" in director.config.read_text().replace("\n#", "")


def test_a_source_on_another_interface_is_reported(cluster):
    director = imported(
        cluster["d1"], ROUTER.format("unicast_src_ip 127.0.0.1\nunicast_peer {\n10.77.0.3\n}"), status=2
    )
    assert "127.0.0.1 is on lo" in director.config.read_text()


@pytest.mark.parametrize("ending", ["&", ""], ids=["background", "foreground"])
def test_a_job_delays_no_other_program_and_outlives_lvsd(cluster, monkeypatch, ending):
    d1 = cluster["d1"]
    os.mkfifo(d1.directory / "go")
    slow = script(
        d1, "slow", f"(echo $TOKEN >> calls; read line < go; seq 50000; seq 50000 >&2; echo done >> calls) {ending}"
    )
    quick = script(d1, "quick", "echo fault >> calls")
    monkeypatch.setenv("TOKEN", "abc")
    director = imported(d1, ROUTER.format(f"notify_master {slow}\nnotify_fault {quick}")).start()
    wait_calls(d1, "abc")
    cluster.unplug("d1")
    wait_calls(d1, "abc", "fault")
    director.kill()
    wait_for(
        lambda: d1.run(["pgrep", "-f", f"lvsd-runner --parent {director.process.pid} ", "-l"]).stdout.split()[1::2]
        == ["lvsd-discard"] * 2,
        30,
        "the runner has ended",
        0.2,
    )
    (d1.directory / "go").write_text("\n")
    wait_calls(d1, "abc", "fault", "done")


def test_a_restart_reports_only_a_change(cluster):
    d1 = cluster["d1"]
    director = imported(d1, ROUTER.format("notify " + str(script(d1, "note", "echo $3 >> calls")))).start()
    wait_calls(d1, "MASTER")
    director.restart().wait_routers("master")
    director.kill()
    cluster.unplug("d1")
    director.start()
    wait_calls(d1, "MASTER", "FAULT")
    director.restart().wait_routers("fault")
    director.stop()
    wait_calls(d1, "MASTER", "FAULT", "STOP")


def test_servers_and_the_quorum_report_only_changes(cluster):
    d1 = cluster["d1"]
    note, check = script(d1, "note", "echo $1 >> calls"), script(d1, "check", "test ! -e broken")
    director = imported(
        d1,
        f"""virtual_server 10.77.0.100 80 {{
        protocol TCP
        lb_algo rr
        lb_kind DR
        delay_loop 0.2
        quorum_up "{note} quorum"
        real_server 10.77.0.11 80 {{
            notify_up "{note} up"
            notify_down "{note} down"
            MISC_CHECK {{
                misc_path {check}
                misc_timeout 20
            }}
        }}
    }}""",
    ).start()
    wait_calls(d1, "quorum")
    director.restart()
    wait_for(lambda: director.status()["services"][0]["servers"][0]["state"] == "up", 30, "lvsd is back")
    (d1.directory / "broken").touch()
    wait_calls(d1, "quorum", "down")
