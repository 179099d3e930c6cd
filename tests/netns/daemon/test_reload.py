# SPDX-License-Identifier: GPL-2.0-or-later
"""Where reloads, restarts, names and overrides meet, with real processes. sim/cluster tries their combinations."""

import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.routers import STEADY, config, holds, instance, steady_pair, took_over, wait_holds
from labkit.waiting import wait_for

SERVER = "127.0.0.1:8001"


def service(name="web", port=8080, server=SERVER, check='{ kind = "tcp" }', host="example.org"):
    return (
        f'[virtual_service.{name}]\naddress = "127.0.0.1:{port}"\ncheck = {check}\n'
        f'routes = [{{ host = "{host}", servers = ["{server}"] }}]\n'
    )


@pytest.fixture
def node(make_cluster):
    return make_cluster(topology.dr(directors=1, servers=0, clients=1))["d1"]


@pytest.fixture
def server(node):
    """It accepts connections, and never answers."""
    with node.in_namespace(lambda: socket.create_server(("127.0.0.1", 8001), backlog=1000)) as listener:
        yield listener


@pytest.fixture
def director(node, server):
    started = Director(node, service()).start()
    started.wait_servers("web", {SERVER: "up"})
    return started


def ctl(director, *words):
    return director.node.run(["lvsctl", "--socket", director.socket, *words], check=False)


def plan(director, text):
    director.config.write_text(text)
    return ctl(director, "plan").stdout


def alerts(director):
    return {alert["kind"] for alert in director.status()["daemon"]["alerts"]}


def open_request(director):
    client = director.node.in_namespace(lambda: socket.create_connection(("127.0.0.1", 8080)))
    client.sendall(b"GET / HTTP/1.1\r\nHost: example.org\r\n\r\n")
    wait_for(
        lambda: director.status()["services"][0]["servers"][0]["active_connections"] == 1, 20, "it is at the server"
    )
    return client


def test_a_plan_shows_the_keys_of_new_services_routes_and_servers(director):
    route = '{ path = "/a/", servers = [{ address = "127.0.0.2:8001", weight = 7 }] }, '
    check = '{ kind = "http", path = "/ok", headers = ["Authorization: sesame"] }'
    shown = plan(director, service().replace("routes = [", "routes = [" + route) + service("new", 8081, check=check))
    assert {
        '+ route */a/ { path = "/a/", servers = ["127.0.0.2:8001"] }',
        "+ server 127.0.0.2:8001 { weight = 7 }",
        '+ { address = "127.0.0.1:8081" }',
        '+ check { headers = (hidden), kind = "http", path = "/ok" }',
        f"+ server {SERVER}",
    } <= set(map(str.strip, shown.splitlines())), shown


def test_a_plan_tries_a_new_check_and_a_reload_needs_force(director):
    shown = plan(director, service(check='{ kind = "tcp", port = 8002 }'))
    assert shown.startswith("Clients would notice: no server for example.org of web"), shown
    assert "check: port: default -> 8002" in shown and "0 of 1 servers pass" in shown
    refused = ctl(director, "apply")
    assert refused.returncode != 0 and "would have no server" in refused.stderr
    assert director.servers("web") == {SERVER: "up"}
    assert ctl(director, "apply", "--force").returncode == 0
    director.wait_servers("web", {SERVER: "down"})


def test_a_check_that_cannot_run_needs_force(director):
    director.config.write_text(service(check='{ kind = "script", command = ["/no/such/program"] }'))
    refused = ctl(director, "apply")
    assert refused.returncode != 0 and "would have no server" in refused.stderr


def test_a_plan_knows_a_mistyped_host_from_a_harmless_change(director):
    assert "example.org is no longer served as before" in plan(director, service(host="exmaple.org"))
    assert "no new connections to TCP 127.0.0.1:8080" in plan(director, service(port=8081))
    shown = plan(director, service(name="www", check='{ kind = "tcp", interval = "3s" }'))
    assert shown.startswith("Clients would notice nothing.") and "1 of 1 servers pass" in shown, shown


@pytest.mark.parametrize("check", ["", 'check = { kind = "tcp", start = "up" }'], ids=["none", "up"])
def test_a_plan_names_a_new_server_that_gets_clients_unchecked(director, check):
    text = service().replace('check = { kind = "tcp" }', check)
    director.accept(text)
    shown = plan(director, text.replace("servers = [", 'servers = ["127.0.0.1:1", '))
    assert shown.startswith("Clients may notice: connections go to 127.0.0.1:1 of web without a passed check."), shown


def test_new_servers_that_start_as_down_cannot_replace_all_others(director):
    director.config.write_text(
        service(server="127.0.0.2:8001", check='{ kind = "tcp", address = "127.0.0.1", start = "down" }')
    )
    assert "would have no server" in ctl(director, "apply").stderr


def test_a_plan_says_that_the_other_director_needs_the_same_link(director):
    assert "until the other director has the same [cluster]" in plan(director, "[cluster]\nport = 8850\n" + service())


def test_a_key_that_needs_a_restart_is_reported(director):
    text = "[metrics]\nserver_traffic = false\n" + service()
    assert "server_traffic: true -> false (only after a restart of lvsd)" in plan(director, text)
    director.accept(text)
    assert "only after a restart of lvsd" in director.log()


def test_a_reload_applies_the_checkers_user(director):
    director.accept('[global]\nchecker_user = "daemon"\n' + service())
    wait_for(
        lambda: [
            Path(f"/proc/{pid}/status").read_text().partition("Uid:")[2].split()[0]
            for pid in director.children("lvsd-checker")
        ]
        == ["1"],
        20,
        "the checker runs as daemon",
    )


@pytest.mark.parametrize("key", ['source4 = "{}"', "virtual_mac = true"], ids=["source4", "virtual_mac"])
def test_a_failover_outlives_a_reload_that_starts_the_router_again(make_cluster, key):
    cluster = make_cluster(topology.dr(directors=2, servers=0, clients=1))
    first, second = steady_pair(cluster)
    ctl(first, "failover")
    second.wait_routers("master")
    first.accept(config(150, interval=STEADY, extra=key.format(first.node.address())))
    wait_for(lambda: first.log().count("from=initialize to=backup") == 2, 20, "the router has started again")
    wait_for(
        lambda: instance(first)["state"] == "master" or instance(first)["adverts_received"] > 4,
        20,
        "it could have preempted",
    )
    assert instance(first)["preempt_suspended"] and holds(second.node)


def test_a_failover_outlives_a_restart_that_changes_the_virtual_mac(make_cluster):
    first, second = steady_pair(make_cluster(topology.dr(directors=2, servers=0, clients=1)))
    ctl(first, "failover")
    second.wait_routers("master")
    first.config.write_text(first.config.read_text().replace("\nvrid", "\nvirtual_mac = true\nvrid"))
    first.restart()
    first.wait_routers("backup")
    assert "virtual_mac" in first.config.read_text() and instance(first)["preempt_suspended"]


def test_a_rename_keeps_the_role_and_the_hold(node):
    director = Director(node, config(150)).start()
    director.wait_routers("master")
    director.accept(config(150).replace(".web]", ".front]"))
    wait_holds(node)
    assert took_over(director, 1, "front")
    ctl(director, "hold", "front")
    director.accept(config(150))
    assert instance(director)["held"]
    director.stop()
    director.config.write_text(config(150).replace(".web]", ".third]"))
    director.start()
    wait_for(lambda: instance(director, "third")["held"], 20, "the hold has followed")
    wait_for(
        lambda: "an operator holds it" in ctl(director, "routers").stdout, 20, "the list of routers shows the hold"
    )


def test_an_override_follows_its_service_through_a_swap_of_names(director):
    director.accept(service() + service("other", 8081))
    ctl(director, "drain", "--now", "--force", f"web/{SERVER}")
    director.config.write_text(service("other") + service("web", 8081))
    director.restart()
    director.wait_servers("web", {SERVER: "up"})
    assert director.servers("other") == {SERVER: "drained"}


def test_a_cut_state_file_keeps_its_lines_and_raises_an_alert(director):
    ctl(director, "drain", "--now", "--force", f"web/{SERVER}")
    director.stop()
    file = director.state / "handoff"
    whole = file.stat().st_size
    os.truncate(file, whole - 3)
    director.start().wait_servers("web", {SERVER: "drained"})
    assert "state-file" in alerts(director)
    wait_for(
        lambda: file.stat().st_size >= whole,
        20,
        "the file is whole again",
    )
    director.accept(service())
    assert "state-file" not in alerts(director)


def test_an_unwritable_state_is_written_when_it_can_be(director):
    obstacle = director.state / "handoff.new"
    wait_for(lambda: obstacle.mkdir() is None, 20, "no write is under way")
    ctl(director, "drain", "--now", "--force", f"web/{SERVER}")
    wait_for(lambda: "state-file" in alerts(director), 20, "the alert")
    director.restart().wait_servers("web", {SERVER: "drained"})
    obstacle.rmdir()
    wait_for(lambda: "drain" in (director.state / "handoff").read_text("latin-1"), 20, "it is stored")
    wait_for(lambda: "state-file" not in alerts(director), 20, "the alert has ended")


@pytest.mark.parametrize("end", [signal.SIGUSR2, signal.SIGKILL], ids=["restart", "crash"])
def test_an_unwritable_state_outlives_a_restart_without_a_lease(director, end):
    wait_for(lambda: (director.state / "handoff.new").mkdir() is None, 20, "no write is under way")
    director.restart().wait_servers("web", {SERVER: "up"})
    with open_request(director):  # so the state directory does not know the proxy that has it
        director.config.write_text('[global]\nrestart_lease = "0s"\n' + service())
        director.restart().wait_servers("web", {SERVER: "up"})
        ctl(director, "drain", "--now", "--force", f"web/{SERVER}")
        director.process.stop(end)
        director.start().wait_servers("web", {SERVER: "drained"})
        assert director.stop() == 0
        wait_for(lambda: not director.node.pids(), 20, "no process is left")
    assert not list(director.node.directory.glob("*.handoff"))


def test_a_spare_state_counts_only_where_no_other_user_can_write(director):
    ctl(director, "drain", "--now", "--force", f"web/{SERVER}")
    director.stop()
    stored = (director.state / "handoff").read_bytes()
    for mode, state in ((0o1777, "up"), (0o755, "drained")):
        shutil.rmtree(director.state)
        Path(f"{director.socket}.handoff").write_bytes(stored)
        director.socket.parent.chmod(mode)
        director.start().wait_servers("web", {SERVER: state})
        director.stop()


def test_a_pipe_in_place_of_the_state_file_is_replaced(node, server):
    director = Director(node, service())
    director.state.mkdir()
    os.mkfifo(director.state / "handoff")
    director.start().wait_servers("web", {SERVER: "up"})
    assert "state-file" in alerts(director)
    wait_for((director.state / "handoff").is_file, 20, "it is a file again")


def remove_folder(folder):
    """Removes the folder, and also a file that lvsd writes into it meanwhile."""
    wait_for(lambda: subprocess.run(["rm", "-rf", folder]).returncode == 0, 20, "the folder is removed")


def test_a_removed_state_directory_is_written_again_at_a_stop(director):
    ctl(director, "drain", "--now", "--force", f"web/{SERVER}")
    remove_folder(director.state)
    director.stop()
    director.start().wait_servers("web", {SERVER: "drained"})


@pytest.mark.parametrize(
    "damage", [remove_folder, lambda state: (state / "handoff").write_text("x")], ids=["removed", "changed"]
)
def test_a_state_that_another_program_destroys_is_written_again(director, damage):
    ctl(director, "drain", "--now", "--force", f"web/{SERVER}")
    damage(director.state)
    wait_for(lambda: "drain" in (director.state / "handoff").read_text("latin-1"), 20, "it is stored again")


def test_the_hold_of_a_removed_router_is_shown_until_it_is_released(director):
    director.accept(config(150, more=service()))
    assert ctl(director, "hold", "web").returncode == 0
    director.accept(service())
    wait_for(
        lambda: "virtual router web is not configured, and would return as held" in director.screen(), 20, "the alert"
    )
    assert ctl(director, "release", "web").returncode == 0
    wait_for(lambda: not alerts(director), 20, "the alert has ended")


def test_the_metrics_need_a_free_port(director):
    director.config.write_text('[metrics]\nlisten = "0.0.0.0:8080"\n' + service())
    assert "lvsd.toml:4:11: `listen` of [metrics] takes port 8080 already" in ctl(director, "apply").stderr
    for address, expected in ((SERVER, {"metrics"}), ("127.0.0.1:9107", set())):
        director.accept(f'[metrics]\nlisten = "{address}"\n' + service())
        assert alerts(director) == expected


def test_a_service_or_route_whose_servers_have_no_weight_raises_an_alert(director):
    def shown():
        return [alert["summary"] for alert in director.status()["daemon"]["alerts"]]

    ctl(director, "weight", "--force", f"web/{SERVER}", "0")
    wait_for(lambda: shown() == ["service web has no server for its clients"], 20, "the alert")
    director.accept(
        service()
        .replace("routes = [", 'routes = [{ servers = ["127.0.0.2:80"] }, ')
        .replace('"tcp"', '"tcp", address = "127.0.0.1", port = 8001')
    )
    wait_for(lambda: shown() == ["service web has no server for the clients of example.org"], 20, "the route's alert")
    ctl(director, "weight", f"web/{SERVER}", "reset")
    wait_for(lambda: shown() == [], 20, "no alert")


def test_the_plan_knows_that_an_occupied_port_costs_the_addresses(director):
    director.accept(config(150, more=service()))
    with director.node.in_namespace(lambda: socket.create_server(("0.0.0.0", 8081))):
        assert "gives way to another (another program listens on 127.0.0.1:8081)" in plan(
            director, config(150, more=service() + service("new", 8081))
        )
    assert ctl(director, "plan").stdout.startswith("Clients would notice nothing.")


@pytest.mark.parametrize(
    "routes",
    [
        '{ host = "*.org", servers = ["127.0.0.1:1"] }',
        f'{{ host = "example.org", servers = ["{SERVER}"] }}, {{ host = "example.org", path = "/a/", servers = ["127.0.0.1:1"] }}',
    ],
    ids=["wider", "narrower"],
)
def test_requests_that_move_to_a_dead_route_need_force(director, routes, tmp_path):
    other = tmp_path / "other.toml"
    other.write_text(
        service().partition("routes")[0] + f'routes = [{routes}, {{ host = "example.com", servers = ["{SERVER}"] }}]\n'
    )
    done = ctl(director, "apply", other)
    assert done.returncode != 0 and "of web would have no server" in done.stdout + done.stderr
    assert not alerts(director), "its own file is as good as before"


def test_a_rename_keeps_the_count_of_connections(director):
    with open_request(director):
        director.accept(service("www"))
        ctl(director, "drain", "--force", f"www/{SERVER}")
        wait_for(
            lambda: "1 connections left" in director.status()["services"][0]["servers"][0]["reason"], 20, "it counts"
        )


@pytest.mark.parametrize(
    "between",
    [config(150), service(server="127.0.0.2:8001"), service("www", 8081)],
    ids=["no service", "another server", "another service"],
)
def test_a_drain_counts_the_requests_from_before_a_removal(director, server, between):
    def reason():
        return director.status()["services"][0]["servers"][0]["reason"]

    with open_request(director):
        for text in (between, service()):
            director.config.write_text(text)
            assert ctl(director, "apply", "--force").returncode == 0
        director.wait_servers("web", {SERVER: "up"})
        ctl(director, "drain", "--force", f"web/{SERVER}")
        wait_for(lambda: "1 connections left" in reason(), 20, "it counts")
        server.close()
        director.wait_servers("web", {SERVER: "drained"})


def test_a_former_proxy_delays_a_drain_and_ends_with_a_stop(director):
    with open_request(director) as client:
        director.restart().wait_servers("web", {SERVER: "up"})
        ctl(director, "drain", "--force", f"web/{SERVER}")
        assert "they are not counted" in director.status()["services"][0]["servers"][0]["reason"]
        assert director.process.stop(signal.SIGTERM) == 0
        client.settimeout(20)
        assert client.recv(1) == b""


def test_a_restart_without_routes_closes_the_former_sockets(director):
    director.config.write_text(config(150))
    director.restart()
    wait_for(
        lambda: director.status() and ":8080" not in director.node.run(["ss", "-Hltn"]).stdout, 20, "nobody listens"
    )


def test_a_missing_ipvs_raises_no_alert_once_no_service_needs_it(director):
    director.accept(
        service() + '[virtual_service.plain]\naddress = "127.0.0.1:81"\nforward = "nat"\nservers = ["127.0.0.1:8001"]\n'
    )
    if not Path("/proc/net/ip_vs").exists():
        wait_for(lambda: "table" in alerts(director), 20, "the alert")
    director.accept(service())
    wait_for(lambda: not alerts(director), 20, "the alert has ended")


def test_a_check_that_cannot_run_raises_an_alert(node):
    director = Director(
        node,
        service(check='{ kind = "script", command = ["/no/such/program"], interval = "200ms", timeout = "200ms" }'),
    )
    director.start()
    wait_for(lambda: "checker" in alerts(director), 20, "the alert")
    assert "a health check cannot run" in director.screen()


@pytest.fixture
def with_certificates(node):
    """Makes a.example.pem and b.example.pem. The function gives a service that has the named ones."""
    for host in ("a.example", "b.example"):
        file = node.directory / f"{host}.pem"
        file.write_text(
            node.run(
                [
                    "openssl",
                    "req",
                    "-x509",
                    "-newkey",
                    "ec",
                    "-pkeyopt",
                    "ec_paramgen_curve:P-256",
                    "-nodes",
                    "-subj",
                    f"/CN={host}",
                    "-addext",
                    f"subjectAltName=DNS:{host}",
                    "-keyout",
                    "-",
                ]
            ).stdout
        )
    return lambda *hosts: service() + f"certificates = {[str(node.directory / f'{host}.pem') for host in hosts]}\n"


def test_a_plan_names_the_hosts_that_lose_their_certificate(director, with_certificates):
    director.accept(with_certificates("a.example", "b.example"))
    assert plan(director, with_certificates("a.example")).startswith(
        "Clients would notice: no certificate for b.example"
    )


def test_a_removed_certificate_is_used_until_a_reload(director, with_certificates):
    def has_certificate():
        client = ["openssl", "s_client", "-connect", "127.0.0.1:8080", "-servername", "b.example"]
        return "b.example" in director.node.run(client, check=False).stdout

    director.accept(with_certificates("*"))
    wait_for(has_certificate, 20, "the proxy has it")
    (director.node.directory / "b.example.pem").unlink()
    wait_for(lambda: "b.example has no other" in director.screen(), 20, "the alert")
    assert has_certificate()
    assert ctl(director, "plan").stdout.startswith("Clients would notice: no certificate for b.example")
    assert ctl(director, "apply").returncode == 0
    wait_for(lambda: not has_certificate() and not alerts(director), 20, "the certificate and the alert are gone")


def test_routers_that_cannot_start_raise_an_alert(director):
    with director.node.in_namespace(lambda: socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)) as other_lvsd:
        other_lvsd.bind("\0lvsd/vrrp")
        other_lvsd.listen()
        director.accept(service() + config(150))
        wait_for(lambda: "another lvsd runs" in director.screen(), 20, "the alert")
    assert ctl(director, "apply").returncode == 0
    director.wait_routers("master")
    assert "router-fault" not in alerts(director)


def test_a_stop_does_not_wake_the_warden(node):
    for _ in range(10):
        director = Director(node, config(150, interval="50ms")).start()
        director.wait_routers("master")
        assert director.stop() == 0
        assert not node.pids() and "its warden" not in director.log()
