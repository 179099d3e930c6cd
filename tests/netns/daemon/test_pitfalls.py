# SPDX-License-Identifier: GPL-2.0-or-later
"""Mistakes of a first day, and what lvsd says about each."""

import json
import shutil

from labkit import topology
from labkit.director import Member, make_members
from labkit.waiting import wait_for

NETWORK = topology.one_armed(directors=2, servers=1)
SERVER = f"{NETWORK.named('s1').address()}:80"


def config(route: str = "", vrid: int = 51) -> str:
    return f"""
virtual_router.web = {{ interface = "eth0", vrid = {vrid}, advert_interval = "250ms", addresses = ["{NETWORK.vip}/24"] }}
virtual_service.web = {{ address = "{NETWORK.vip}:80", routes = [{{ {route} servers = ["{SERVER}"] }}] }}
"""


def test_a_copy_in_another_folder_does_not_remove_the_included_files(make_cluster, tmp_path):
    first, _ = make_members(make_cluster(NETWORK).with_role(topology.DIRECTOR), config())
    included = first.config.parent / "conf.d/db.toml"
    included.parent.mkdir()
    included.write_text(
        f'virtual_service.db = {{ address = "{NETWORK.vip}:81", forward = "proxy", servers = ["{SERVER}"] }}'
    )
    first.config.write_text('include = ["conf.d/*.toml"]' + config())
    first.lvsctl("apply")
    copy = shutil.copy(first.config, tmp_path)
    assert "finds no conf.d/*.toml beside this file" in first.refusal("apply", copy)
    assert included.exists() and first.servers("db")
    shutil.copytree(included.parent, tmp_path / "conf.d")
    assert first.json("apply", copy)["changed"] is False


def test_plan_and_apply_show_the_warnings_of_the_file(make_cluster):
    first, _ = make_members(make_cluster(NETWORK).with_role(topology.DIRECTOR), config())
    first.config.write_text(config('path = "/api/*",'))
    (warning,) = json.loads(first.lvsctl("--json", "plan", check=False).stdout)["warnings"]
    assert warning.startswith(f"{first.config}:3:") and "* is no wildcard" in warning
    for command in ("plan", "apply"):
        assert first.lvsctl(command, check=False).stderr == f"lvsctl: warning: {warning}\n"


def test_without_a_cluster_a_command_names_the_director_that_lacks_it(make_cluster):
    first, _ = (Member(node, config()).start() for node in make_cluster(NETWORK).with_role(topology.DIRECTOR))
    wait_for(lambda: first.status()["cluster"]["directors"], 20, "the directors know each other")
    for words in (["weight", SERVER, "2"], ["apply"]):
        assert "only this director has the change. Repeat it on d2" in first.lvsctl(*words).stderr
        assert first.lvsctl(*words, "--local").stderr == ""


def test_a_drain_of_the_last_server_has_a_warning(make_cluster):
    other = f"{NETWORK.named('s1').address()}:81"
    director = Member(make_cluster(NETWORK)["d1"], config().replace(f'"{SERVER}"', f'"{SERVER}", "{other}"')).start()
    assert director.lvsctl("drain", other).stderr == ""
    for words in (["drain"], ["drain", "--now"]):
        assert "no server of web is up now" in director.lvsctl(*words, SERVER, "--force").stderr
        assert director.lvsctl("enable", SERVER).stderr == ""


def test_routes_on_the_port_of_a_database_have_a_warning(make_cluster):
    director = Member(make_cluster(NETWORK)["d1"], config()).start()
    director.config.write_text(config().replace(f"{NETWORK.vip}:80", f"{NETWORK.vip}:5432"))
    assert "`routes` are for HTTP, but port 5432 is that of PostgreSQL" in director.lvsctl("plan", check=False).stderr


def test_the_plan_names_the_keys_that_clients_may_notice(make_cluster):
    director = Member(make_cluster(NETWORK)["d1"], config()).start()
    director.config.write_text(config('timeout = "5s",'))
    assert "Clients may notice: the change of `timeout` in web." in director.lvsctl("plan", check=False).stdout


def test_members_with_different_vrids_do_not_call_each_other_stopped(make_cluster):
    first, second = make_members(make_cluster(NETWORK).with_role(topology.DIRECTOR), config())
    second.config.write_text(config(vrid=52))
    second.lvsctl("apply", "--local", "--force")
    wait_for(lambda: any("both may be master" in alert for alert in first.alerts()), 30, "d1 suspects two masters")


def test_a_route_that_fails_every_request_has_an_alert(make_cluster):
    cluster = make_cluster(NETWORK)
    director = Member(cluster["d1"], config()).start()  # it has no check, and no server listens
    director.wait_routers("master")
    wait_for(
        lambda: cluster["c1"].run(["curl", "-s", f"http://{NETWORK.vip}/[1-10]"])
        and any(alert.startswith("route-failing: ") for alert in director.alerts()),
        30,
        "lvsd has the alert",
        0.5,
    )
    cluster["s1"].serve("web", SERVER)
    wait_for(
        lambda: cluster["c1"].run(["curl", "-sf", f"http://{NETWORK.vip}/"])
        and not any(alert.startswith("route-failing: ") for alert in director.alerts()),
        30,
        "the alert has ended",
        0.5,
    )


def test_the_plan_warns_of_a_check_that_a_replica_passes(make_cluster):
    def database(*paths: str) -> str:
        checks = ", ".join(f'{{ kind = "http", path = "{path}" }}' for path in paths)
        return (
            config()
            + f"""virtual_service.db = {{ address = "{NETWORK.vip}:5432", forward = "proxy", select = "one", \
            servers = ["{SERVER}", "{SERVER}08"], checks = [{checks}] }}"""
        )

    cluster = make_cluster(NETWORK)
    server = cluster["s1"]
    (server.directory / "nginx.conf").write_text(
        """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
        http { access_log off; server { listen 80; return 200; }
               server { listen 8008; location ~ ^/(primary|leader) { return 503; } location / { return 200; } } }"""
    )
    server.start("nginx", ["nginx", "-p", server.directory, "-c", "nginx.conf"])
    director = Member(cluster["d1"], database("/primary", "/health")).start()
    director.wait_servers("db", {SERVER: "up", f"{SERVER}08": "standby"}, 60)
    for paths, is_risky in (
        (["/primry"], True),
        (["/health"], True),
        (["/leader"], False),
        (["/primary", "/liveness"], False),
    ):
        director.config.write_text(database(*paths))
        plan = " ".join(director.lvsctl("plan", check=False).stdout.split())
        assert (f"connections can go to {SERVER}08 of db, which has another role" in plan) == is_risky, plan


def test_unknown_words_get_ours(make_cluster):
    director = Member(make_cluster(NETWORK)["d1"], "")
    for line, hint in (
        ("snat = true", '`forward = "fullnat"`'),
        ("sticky = true", "`sticky_cookie`"),
        ("vip = 1", "`address`"),
        ('check = { kind = "http", uri = "/" }', "`path`"),
        ('protocol = "http"', "`routes`"),
    ):
        director.config.write_text(
            f'[virtual_service.web]\naddress = "{NETWORK.vip}:80"\nservers = ["{SERVER}"]\n{line}\n'
        )
        assert hint in director.node.run(["lvsd", "--check", "--config", director.config], check=False).stderr
    assert "there is no command show" in director.lvsctl("config", "show", check=False).stderr
