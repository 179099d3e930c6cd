# SPDX-License-Identifier: GPL-2.0-or-later
"""A director gives way when an interface of its addresses is dead or its proxy cannot serve, and comes back afterwards."""

import os
import shutil
import signal
import socket
import time

import pytest
from netns.proxy.test_proxy import make_certificate

from labkit.director import Director
from labkit.routers import (
    DIRECTORS,
    VIP,
    VIP6,
    config,
    holds,
    instance,
    router,
    side,
    steady_pair,
    took_over,
    wait_follows,
    wait_master,
    wait_resumed,
)
from labkit.waiting import wait_for

INTERVAL = "200ms"
INSIDE = (f"{VIP}/24", "198.51.100.1/24 dev side0")
SITE = f'[virtual_service.site]\naddress = "{VIP}:80"\nroutes = [{{ redirect = "https" }}]\n'


@pytest.fixture
def cluster(make_cluster):
    cluster = make_cluster(DIRECTORS)
    for name in ("d1", "d2"):
        side(cluster[name])
    return cluster


def text(priority, **options):
    return config(priority, interval=INTERVAL, **options)


def pair(cluster, text_of):
    first = Director(cluster["d1"], text_of(150)).start()
    first.wait_routers("master")
    return first, wait_follows(Director(cluster["d2"], text_of(100)).start())


def cable(director, state):
    director.node.run(["ip", "link", "set", "side1", state])


@pytest.fixture
def takes_over():
    """test_fault_state_timed.py replaces it with one that also measures the time."""
    return lambda director, former, more=0.0: wait_master(director.node, former.node)


def unable(director):
    return director.status()["daemon"]["self_check_error"]


def alerts(director):
    return {each["kind"] for each in director.status()["daemon"]["alerts"]}


def answers(cluster, scheme="http"):
    return cluster["c1"].run(["curl", "-ski", "-m", "2", f"{scheme}://{VIP}/"], check=False).stdout.startswith("HTTP/")


# ---- interfaces


def test_a_master_without_its_inside_cable_gives_way_and_comes_back(cluster, takes_over):
    first, second = pair(cluster, lambda priority: text(priority, addresses=INSIDE))
    cable(first, "down")
    takes_over(second, first)
    why = "interface side0 is down or has no carrier"
    wait_for(lambda: why in first.screen(), 10, "the status names the interface")
    assert why in first.node.run(["lvsctl", "--socket", first.socket, "doctor", "--json"], check=False).stdout
    wait_for(lambda: "device side0" in first.log(), 20, "the log names it")
    wait_for(
        lambda: why in second.status()["cluster"]["directors"][0]["not_ready_reason"], 10, "the other director knows it"
    )
    cable(second, "down")
    wait_master(first.node, second.node)  # nobody is better, so the priorities decide
    cable(second, "up")
    wait_master(second.node, first.node)
    cable(first, "up")
    wait_master(first.node, second.node)
    wait_for(lambda: not {"self-check", "no-standby"} & (alerts(first) | alerts(second)), 10, "the alerts have ended")


KINDS = {
    "ipv6": lambda priority: text(priority, addresses=(f"{VIP}/24", f"{VIP6}/64", "2001:db8:88::1/64 dev side0")),
    "route": lambda priority: text(priority, extra='routes = ["203.0.113.0/24 dev side0"]'),
    "no-preempt": lambda priority: text(priority, addresses=INSIDE, extra="preempt = false"),
    "low-priorities": lambda priority: text(priority // 50, addresses=INSIDE, extra="preempt = false"),
    "preempt-delay": lambda priority: text(priority, addresses=INSIDE, extra='preempt_delay = "1h"'),
    "owner": lambda priority: text(255 if priority == 150 else priority, addresses=INSIDE),
    "weight": lambda priority: text(
        priority,
        addresses=INSIDE,
        extra='track = ["t weight 104"]',
        more=f'[tracker.t]\ninterface = "{"eth0" if priority == 150 else "none"}"',
    ),
    "group": lambda priority: text(
        priority + 100,
        extra="preempt = false",
        more=router(
            "in",
            52,
            ["198.51.100.1/24 dev side0"],
            priority=priority - 90,
            interval=INTERVAL,
            extra='[sync_group.both]\nrouters = ["web", "in"]',
        ),
    ),
}


@pytest.mark.long(unless=["ipv6", "no-preempt", "group"])
@pytest.mark.parametrize("kind", KINDS)
def test_every_kind_of_router_gives_way(cluster, takes_over, kind):
    first, second = pair(cluster, KINDS[kind])
    cable(first, "down")
    takes_over(second, first)
    second.wait_routers("master")
    wait_for(lambda: "side0" in unable(first), 20, "the status says why")


def test_the_warden_and_the_next_lvsd_follow_the_cable(cluster, takes_over):
    first, second = pair(
        cluster, lambda priority: '[global]\nrestart_lease = "1m"\n' + text(priority, addresses=INSIDE)
    )
    first.kill()
    cable(first, "down")
    takes_over(second, first)
    first.start()
    wait_for(lambda: instance(first)["reason"].startswith("resumed; interface side0"), 20, "the next lvsd has resumed")
    assert instance(first)["effective_priority"] < 10
    first.kill()
    cable(first, "up")
    wait_master(first.node, second.node)


@pytest.mark.long
def test_a_reload_brings_a_dead_interface_and_takes_it_away(cluster, takes_over):
    first, second = pair(cluster, text)
    cable(first, "down")
    first.accept(text(150, extra='excluded_addresses = ["198.51.100.1/24 dev side0"]'))
    takes_over(second, first)
    first.accept(text(150))
    wait_master(first.node, second.node)


# ---- the proxy


def test_a_director_whose_port_is_taken_is_master_only_while_it_is_alone(cluster, takes_over):
    with cluster["d1"].in_namespace(lambda: socket.create_server(("", 80))):
        first = Director(cluster["d1"], text(150, extra="preempt = false", more=SITE)).start()
        first.wait_routers("master")
        second = Director(cluster["d2"], text(100, extra="preempt = false", more=SITE)).start()
        wait_master(second.node, first.node)
        wait_for(lambda: answers(cluster), 10, "clients get an answer")
        wait_for(lambda: f"cannot listen on {VIP}:80" in unable(first), 20, "the status says why")
        wait_for(lambda: not second.status()["cluster"]["directors"][0]["ready"], 10, "the other director knows it")
    wait_for(lambda: instance(first)["effective_priority"] == 150, 10, "the port is free")
    wait_for(lambda: not {"self-check", "listen", "router-held"} & alerts(first), 10, "the alerts have ended")
    with cluster["d2"].in_namespace(lambda: socket.create_server(("", 81))):
        second.config.write_text(second.config.read_text().replace(":80", ":81"))
        second.node.run(["lvsctl", "--socket", second.socket, "apply", "--force"])
        takes_over(first, second)


def secure(folder, priority, pattern="{}.pem"):
    return text(
        priority,
        more=f'{SITE}[virtual_service.tls]\naddress = "{VIP}:443"\nroutes = [{{ redirect = "https" }}]\n'
        f'certificates = ["{folder}/{pattern.format(priority)}"]\n',
    )


def restart_without_state(director):
    """The state directory would still have the last usable text of each certificate."""
    assert director.process.stop(signal.SIGUSR2) == 0
    shutil.rmtree(director.state)
    director.start()


def test_a_director_without_a_certificate_gives_way(cluster, takes_over, tmp_path):
    good = make_certificate(tmp_path, "www.example.org")
    first, second = pair(cluster, lambda priority: secure(tmp_path, priority))
    # Before the first certificate, one director serves the challenges of ACME and takes other changes.
    wait_for(lambda: answers(cluster), 10, "port 80 answers")
    wait_for(
        lambda: "no usable certificate for virtual service tls" in unable(first) and unable(second),
        20,
        "the status says why",
    )
    for director, priority in ((first, 150), (second, 100)):
        director.accept(secure(tmp_path, priority))
        (tmp_path / f"{priority}.pem").write_text(good)
        director.accept(secure(tmp_path, priority))
        wait_for(lambda director=director: not unable(director), 10, "it has its certificate")

    (tmp_path / "cut.pem").write_text(good[:700])
    for pattern in ("cut.pem", "none*.pem"):
        first.config.write_text(secure(tmp_path, 150, pattern))
        for words in (["plan"], ["apply"]):
            done = first.node.run(["lvsctl", "--socket", first.socket, *words], check=False)
            assert done.returncode != 0 and "would have no usable certificate" in done.stderr and pattern in done.stderr
    assert first.status()["daemon"]["config"]["generation"] == 3
    wait_for(lambda: holds(first.node) and answers(cluster, "https"), 20, "it still serves")

    (tmp_path / "150.pem").write_text(good[:700])
    first.accept(secure(tmp_path, 150))  # it still has the text
    restart_without_state(first)
    wait_for(lambda: first.status(), 20, "the next lvsd runs")
    takes_over(second, first)
    wait_for(lambda: answers(cluster, "https"), 20, "clients get an answer")
    (tmp_path / "150.pem").write_text(good)
    wait_master(first.node, second.node)
    wait_for(lambda: answers(cluster, "https"), 10, "the mended file is in use")


def test_one_of_two_certificates_is_enough_to_give_way(cluster, takes_over, tmp_path):
    texts = {name: make_certificate(tmp_path, f"{name}.example.org") for name in ("www", "shop")}
    for priority in (150, 100):
        for name, good in texts.items():
            (tmp_path / f"{priority}-{name}.pem").write_text(good)
    first, second = pair(cluster, lambda priority: secure(tmp_path, priority, "{}-*.pem"))
    (tmp_path / "cut.pem").write_text(texts["shop"][:700])
    first.reload(secure(tmp_path, 150, f'150-www.pem", "{tmp_path}/cut.pem'))
    assert "cut.pem is not usable" in first.status()["daemon"]["config"]["last_error"]

    first.accept(secure(tmp_path, 150, "{}-*.pem"))
    (tmp_path / "150-shop.pem").write_text(texts["shop"][:700])
    restart_without_state(first)
    wait_for(lambda: first.status(), 20, "the next lvsd runs")
    takes_over(second, first)
    wait_for(lambda: "150-shop.pem" in unable(first), 20, "the status says why")
    (tmp_path / "150-shop.pem").write_text(texts["shop"])
    wait_master(first.node, second.node)


@pytest.mark.parametrize("recovers", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_director_whose_proxy_keeps_dying_gives_way(cluster, takes_over, tmp_path, monkeypatch, recovers):
    program, broken = tmp_path / "lvsd-proxy", tmp_path / "broken"
    program.write_text(f'#!/bin/sh\n[ -e {broken} ] && exit 1\nexec {shutil.which("lvsd-proxy")} "$@"\n')
    program.chmod(0o755)
    shutil.copy(shutil.which("lvsd"), tmp_path)  # it looks for the proxy beside itself
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    first, second = pair(cluster, lambda priority: text(priority, more=SITE))

    def kill_workers():
        workers = first.children("lvsd-proxy")
        for pid in workers:
            os.kill(pid, signal.SIGKILL)
        return set(workers)

    wait_for(lambda: answers(cluster), 10, "the proxy runs")
    killed = kill_workers()
    wait_for(
        lambda: len(set(first.children("lvsd-proxy")) - killed) == len(killed) and answers(cluster),
        10,
        "they are replaced",
    )
    assert not unable(first) and took_over(second, 0), "one crash is no reason"
    broken.touch()
    kill_workers()
    takes_over(second, first)
    wait_for(lambda: "lvsd-proxy cannot start" in unable(first), 20, "the status says why")
    if recovers:
        broken.unlink()
        wait_for(lambda: holds(first.node) and not holds(second.node), 40, "the proxy runs steadily again")


def test_the_warden_gives_way_if_no_proxy_comes(cluster, takes_over):
    first, second = pair(cluster, lambda priority: '[global]\nrestart_lease = "1m"\n' + text(priority, more=SITE))
    good = first.config.read_text()
    first.config.write_text("nonsense")
    assert first.restart().process.popen.wait(20) == 1
    takes_over(second, first)
    wait_for(lambda: answers(cluster), 20, "clients get an answer")
    first.config.write_text(good)
    first.start()
    wait_master(first.node, second.node)
    first.kill()
    takes_over(second, first, more=2.5)
    wait_for(lambda: answers(cluster), 20, "clients get an answer")


def test_a_slow_restart_within_the_lease_of_the_proxy_moves_no_address(cluster):
    leases = 'global = { restart_lease = "1m", proxy_restart_lease = "1m" }\n'
    first, second = steady_pair(cluster, lambda priority: leases + text(priority, more=SITE))
    wait_resumed(first.restart())
    first.kill()
    default_ends = time.monotonic() + 4
    wait_for(lambda: time.monotonic() > default_ends or holds(second.node), 20, "the default has passed", 0.1)
    wait_resumed(first.start())
    assert instance(second)["transitions"] == 0
    wait_for(lambda: answers(cluster), 20, "clients get an answer")
