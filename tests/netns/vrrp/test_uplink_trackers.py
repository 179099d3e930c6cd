# SPDX-License-Identifier: GPL-2.0-or-later
"""Trackers of a check and of a route, and the recipes of trackers.md. The client c1 plays the gateway."""

import re
import subprocess

import pytest

from labkit.bgp import PATIENT_BFD, Frr
from labkit.director import Director
from labkit.guides.page import text_of
from labkit.routers import DIRECTORS, config, instance, start_steady, took_over, wait_master, wait_resumed
from labkit.waiting import wait_for

GATEWAY = DIRECTORS.named("c1").address()


def blocks(heading):
    section = text_of("trackers").partition(f"# {heading}\n")[2]
    section = section.replace("192.0.2.1", GATEWAY).replace("interval 100", f"interval {PATIENT_BFD}")
    return re.findall(r"```\w+\n(.*?)```", section, re.S)


def tracking(node, tracker, track="uplink weight -60"):
    return Director(node, config(150, extra=f'track = ["{track}"]', more=tracker))


def wait_tracker(director, state):
    return wait_for(
        lambda: [each for each in instance(director)["trackers"] or [] if each["state"] == state], 60, f"it is {state}"
    )[0]


def follow_the_uplink(cluster, tracker, *packets):
    d1, d2 = cluster["d1"], cluster["d2"]
    director = tracking(d1, tracker).start()
    Director(d2, config(100)).start()
    wait_tracker(director, "up")
    wait_master(d1, d2)
    cluster["c1"].run(["iptables", "-A", "OUTPUT", *packets, "-j", "DROP"])
    assert wait_tracker(director, "down")["reason"]
    wait_master(d2, d1)
    cluster["c1"].run(["iptables", "-F"])
    wait_tracker(director, "up")
    wait_master(d1, d2)


def test_the_address_follows_a_ping(make_cluster):
    follow_the_uplink(make_cluster(DIRECTORS), blocks("Ping the gateway")[0].partition("\n\n")[2], "-p", "icmp")


@pytest.mark.full
@pytest.mark.parametrize("daemon", ["BIRD", "FRR"])
def test_the_address_follows_bfd(make_cluster, daemon):
    def bird(node, text):
        (node.directory / "bird.conf").write_text(text)
        node.start("bird", ["bird", "-f", "-c", node.directory / "bird.conf", "-s", node.directory / "bird.ctl"])

    cluster = make_cluster(DIRECTORS)
    d1 = cluster["d1"]
    cluster["c1"].sysctl({"net.ipv4.ip_local_port_range": "49152 65535"})
    bird(
        cluster["c1"],
        f"""protocol device {{}}
        protocol bfd {{ interface "*" {{ interval {PATIENT_BFD} ms; multiplier 3; }}; neighbor {d1.address()}; }}
        protocol static {{ ipv4; route 0.0.0.0/0 blackhole; }}
        protocol bgp {{ local as 65000; neighbor {d1.address()} as 65001; passive; error wait time 1,1;
                       ipv4 {{ import none; export all; }}; }}""",
    )
    recipe, tracker = blocks(f"With {daemon}")[:2]
    if daemon == "BIRD":
        bird(d1, recipe)
    else:
        wait_for(Frr(d1, recipe, PATIENT_BFD).watched, 60, "the session is up")
    follow_the_uplink(cluster, tracker)


@pytest.mark.parametrize(
    "key",
    ['check = { kind = "script", command = ["/bin/true"], timeout = "60s" }', 'route = "10.77.0.0/24"'],
    ids=["check", "route"],
)
def test_a_reload_and_a_restart_move_nothing(make_cluster, key):
    director = start_steady(tracking(make_cluster(DIRECTORS)["d1"], f"[tracker.uplink]\n{key}", "uplink"))
    before = instance(director)["transitions"]
    director.accept(director.config.read_text().replace("60s", "61s"))
    director.accept(director.config.read_text().replace("uplink", "renamed"))
    wait_tracker(director, "up")
    wait_resumed(director.restart())
    wait_tracker(director, "up")
    assert took_over(director, before)


@pytest.mark.parametrize(
    "prefix, wider", [("198.51.100.0/24", "198.51.100.0/23"), ("2001:db8:8::/48", "::/0"), ("::/0", "::/1")]
)
def test_only_a_usable_route_to_the_prefix_counts(make_cluster, prefix, wider):
    node = make_cluster(DIRECTORS)["d1"]
    director = tracking(node, f'[tracker.uplink]\nroute = "{prefix}"\ntable = 1000\ninterval = "50ms"').start()
    assert wait_tracker(director, "down")["reason"] == f"table 1000 has no usable route to {prefix}"
    node.run(
        ["ip", "-batch", "-"],
        input=f"link add up0 up type veth peer name up1\nlink set up1 up\nroute add {prefix} dev eth0\n"
        f"route add {wider} dev eth0 table 1000\n",
    )
    route = f"{prefix} table 1000"
    for command, state in (
        (f"route add {route} dev up0", "up"),
        ("link set up1 down", "down"),
        ("link set up1 up", "up"),
        (f"route replace unreachable {route}", "down"),
        (f"route replace {route} dev up0", "up"),
        (f"route del {route}", "down"),
    ):
        node.run(["ip", *command.split()])
        wait_tracker(director, state)


def test_a_check_that_cannot_run_is_an_alert(make_cluster):
    text = f'[tracker.uplink]\ncheck = {{ kind = "tcp", address = "{GATEWAY}", port = 80, source = "192.0.2.99" }}'
    director = tracking(make_cluster(DIRECTORS)["d1"], text).start()
    wait_for(lambda: "cannot test tracker uplink" in str(director.status()), 30, "the alert")


@pytest.mark.parametrize(
    "keys, error",
    [
        ('check = "icmp"', "needs an `address`"),
        ('check = { kind = "tcp", address = "::1" }', "needs a `port`"),
        ('check = { kind = "tcp", address = "::1", port = 1, via = "service" }', "remove `via`"),
        ('check = { kind = "icmp", address = "::1" }\nfall = 2', "move it into the check"),
        ('route = "192.0.2.1/24"', "or a network"),
        ('file = "/a"\ntable = 3', "`table` has no effect"),
    ],
)
def test_mistakes_have_their_place(tmp_path, keys, error):
    (tmp_path / "a.toml").write_text(f"[tracker.t]\n{keys}\n")
    done = subprocess.run(["lvsd", "--check", "--config", tmp_path / "a.toml"], capture_output=True, text=True)
    assert done.returncode != 0 and re.search(rf"a.toml:[23]:\d+: .*{error}", done.stderr), done.stderr


def test_a_plan_hides_the_secrets_of_a_check(make_cluster):
    text = '[tracker.uplink]\ncheck = { kind = "script", command = ["/bin/true", "hunter2"] }'
    director = tracking(make_cluster(DIRECTORS)["d1"], text).start()
    wait_tracker(director, "up")
    director.config.write_text(director.config.read_text().replace("hunter2", "hunter3"))
    plan = director.node.run(
        [
            "setpriv",
            "--reuid",
            "65534",
            "--regid",
            "65534",
            "--clear-groups",
            "lvsctl",
            "--socket",
            director.socket,
            "plan",
        ],
        check=False,
    ).stdout
    assert "check of tracker uplink" in plan and "hunter" not in plan
