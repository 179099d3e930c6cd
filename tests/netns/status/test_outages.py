# SPDX-License-Identifier: GPL-2.0-or-later
"""From the outage inwards: however a site breaks, Prometheus pages once within two minutes, and the first line of
`lvsctl doctor` names the cause on both directors. Planned work pages nobody. Each story has a site of its own, and all run at the same time."""

import itertools
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from labkit.cluster import Cluster
from labkit.waiting import wait_for
from netns._sites import CONFIG, HOST, NETWORK, PORTS, SLOWLY, VIP, Prometheus, Server, Site, response, servers
from netns._tls import self_signed

LAB = {"size": "full"}
pytestmark = pytest.mark.timeout(900)

LIMIT = 120  # seconds
OUTAGES, PLANNED = {}, {}
DATABASE = f"""[virtual_service.db]
address = "{VIP}:6379"
forward = "proxy"
select = "one"
check = {{ kind = "redis", role = "primary", {SLOWLY} }}
{servers("db-1", "db-2")}
"""
REPLICA = b"*5\r\n$5\r\nslave\r\n$1\r\nx\r\n:1\r\n$9\r\nconnected\r\n:0\r\n"


def outage(cause, service="site", has_event=True, cause_on_d2=None):
    """`cause`: a pattern for the first line of doctor. `service` must not be up; None: the directors fail as a whole.
    `cause_on_d2`: only for directors that cannot know the same."""
    return lambda story: OUTAGES.setdefault(
        story.__name__,
        SimpleNamespace(story=story, cause=cause, service=service, has_event=has_event, cause_on_d2=cause_on_d2),
    )


def planned(story):
    PLANNED[story.__name__] = SimpleNamespace(story=story)


def set_web(site, **behaviour):
    for server in site.web:
        vars(server).update(behaviour)


# ---- the servers ----------------------------------------------------------------------------------------------


@outage("site has no server for its clients.*is down.*refused")
def all_servers_stop(site):
    for server in site.servers.values():
        server.stop()


@outage("(site|db) has no server for its clients.*is down.*refused", "db")
def the_host_of_two_services_stops(site):
    site.servers["db-2"].role = REPLICA
    site.apply(CONFIG + DATABASE)
    site.d1.wait_servers("db", {f"{HOST}:8004": "up", f"{HOST}:8005": "standby"}, 60)
    for server in site.servers.values():
        server.stop()


@outage("no server for the clients of api.*api-1 .* is down.*refused")
def the_server_of_an_idle_route_stops(site):
    site.servers["api-1"].stop()


@outage("no server for the clients of api.*api-1")
def one_of_many_routes_loses_its_server(site):
    site.apply(
        CONFIG.replace(
            "routes = [", "routes = [" + "".join(f'{{ path = "/{n}/", respond = 200 }}, ' for n in range(101))
        )
    )
    site.servers["api-1"].stop()


@outage("no server for the clients of web.*web-1 .* is down.*404")
def a_release_lacks_the_health_page(site):
    set_web(site, health=response(404))


@outage("site has no server for its clients.*is down.*no connection in 10 s")
def a_firewall_hides_the_servers(site):
    site.node.run("iptables -A INPUT -p tcp --dport 8001:8003 -j DROP".split())


@outage("route web of site fails.*servers respond with status 5xx")
def the_servers_pass_their_checks_and_answer_500(site):
    set_web(site, answer=response(500))


@outage("route web of site fails.*servers respond with status 5xx")
def two_of_three_requests_fail(site):
    set_web(site, answer=itertools.cycle(map(response, (500, 503, 200))).__next__)


@outage("route web of site fails.*do not respond")
def the_servers_hang(site):
    set_web(site, answer=None)


@outage("route web of site fails.*close connections")
def the_servers_crash_on_each_request(site):
    set_web(site, answer=b"")


@outage("route web of site fails.*invalid responses")
def the_servers_speak_another_protocol(site):
    set_web(site, answer=b"SSH-2.0-server\r\n\r\n")


@outage("clients of mail reach no server.*refuse", "mail")
def the_check_tries_another_port(site):
    site.apply(
        CONFIG + f'[virtual_service.mail]\naddress = "{VIP}:25"\nforward = "proxy"\n{servers("mail-1")}\n'
        f'check = {{ kind = "tcp", port = 8001, {SLOWLY} }}'
    )
    site.port = 25
    site.servers["mail-1"].stop()


@outage("2 servers of db say that they are the primary", "db")
def two_primaries(site):
    site.apply(CONFIG + DATABASE)


@outage("db has no server.*none has the role", "db")
def no_primary(site):
    site.servers["db-1"].role = site.servers["db-2"].role = REPLICA
    site.apply(CONFIG + DATABASE)


@outage("db-1 .*asks for a password", "db")
def the_database_wants_a_password(site):
    site.servers["db-1"].pong = site.servers["db-2"].pong = b"-NOAUTH Authentication required.\r\n"
    site.apply(CONFIG + DATABASE)


# ---- the operator ---------------------------------------------------------------------------------------------


@outage("no server for the clients of web.*an operator has taken web-1 .*release 7")
def a_deploy_forgets_to_undrain(site):
    for name in ("web-1", "web-2"):
        site.d1.lvsctl("drain", name, "--force", "--reason", "release 7")


@outage("no server has a weight")
def all_weights_are_zero(site):
    site.apply(re.sub(r'(:800\d")', r"\1, weight = 0", CONFIG))


@outage("10.77.0.101")
def the_address_has_a_typo(site):
    site.apply(CONFIG.replace(f"{VIP}:80", "10.77.0.101:80"))
    wait_for(site.d1.alerts, 30, "lvsd notices it")
    assert site.d1.lvsctl("health", check=False).returncode == 0, "a new container would not mend the file"


@outage("secure get no valid certificate.*www.example.org.*has expired", "secure")
def the_certificate_expires(site):
    pem = self_signed(site.node.directory / "site.pem", "DNS:www.example.org")
    (pem.parent / "index").touch()
    (pem.parent / "ca.conf").write_text(
        "[ca]\ndefault_ca = ca\nserial = serial\ndatabase = index\npolicy = any\ncopy_extensions = copy\n[any]\nCN = supplied\n"
    )
    end = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 30))
    site.node.run(
        [
            "sh",
            "-ec",
            "openssl pkey -in site.pem -out key; openssl x509 -in site.pem -x509toreq -copy_extensions copy -key key -out csr;"
            f"openssl ca -batch -config ca.conf -selfsign -keyfile key -in csr -enddate {end} -rand_serial -md sha256 -outdir . "
            "-notext -out new; cat new key > site.pem",
        ],
        cwd=pem.parent,
    )
    site.apply(
        CONFIG
        + f'[virtual_service.secure]\naddress = "{VIP}:443"\ncertificates = ["{pem}"]\nroutes = [{{ respond = 200 }}]'
    )


@outage("main .* has no master: every director is held", None)
def both_directors_are_held(site):
    site.d2.lvsctl("hold")
    site.d1.lvsctl("hold")


# ---- the directors and their network --------------------------------------------------------------------------


@outage("cannot listen.*:80.*in use")
def another_program_takes_the_port(site):
    for member in site.members:
        member.stop()
        site.servers[member.node.name] = Server(member.node, 80)
        member.start()


@outage("eth0 is down", None)
def the_switch_fails(site):
    site.cluster.unplug("d1")
    site.cluster.unplug("d2")


@outage("director d2 is gone", None, cause_on_d2="service site has no server")
def the_directors_lose_each_other(site):
    site.cluster.isolate("d2")


@outage("another host also has a virtual address", None)
def another_host_takes_the_address(site):
    site.node.run(["ip", "address", "add", f"{VIP}/24", "dev", "eth0"])
    site.node.start("ping", ["ping", "-I", VIP, "10.77.0.99"])


@outage("lvsd does not answer", None, has_event=False)
def both_directors_die(site):
    for member in site.members:
        member.die()


# ---- planned work ---------------------------------------------------------------------------------------------


@planned
def a_rolling_deploy(site):
    for index, name in enumerate(("web-1", "web-2")):

        def is_checked_as(state):
            return all(
                each.status()["services"][0]["servers"][index]["checks"][0]["state"] == state for each in site.members
            )

        site.d1.lvsctl("drain", name, "--wait")
        site.servers[name].stop()
        wait_for(lambda: is_checked_as("down"), 60, f"{name} is away", 1)
        site.servers[name] = Server(site.node, PORTS[name])
        wait_for(lambda: is_checked_as("up"), 60, f"{name} is back", 1)
        site.d1.lvsctl("undrain", name)


@planned
def the_restarts_of_an_upgrade(site):
    for member in reversed(site.members):
        member.restart()
        wait_for(lambda: not site.d1.alerts() and not site.d2.alerts(), 60, "the pair is whole", 1)


@planned
def a_switchover(site):
    site.d1.lvsctl("switchover")
    site.d2.wait_routers("master")


# ---- all at once ----------------------------------------------------------------------------------------------


def play(site, story):
    site.began, site.began_us = time.monotonic(), time.time() * 1e6
    story(site)
    site.served, site.finished = 0, time.monotonic()


def diagnosis(member) -> str:
    return member.lvsctl("doctor", "--config", member.config, check=False).stdout


def has_one_first_line(site) -> bool:
    """A detail, such as a count, can change between two calls."""
    first, second = (diagnosis(member).splitlines()[0].replace(member.node.name + "/", "") for member in site.members)
    assert first == second
    return True


def alert_events(site, member):
    events = map(json.loads, member.lvsctl("events", "--event", "alert", "--json").stdout.splitlines())
    return [each["message"] for each in events if each["to"] == "firing" and each["time_us"] > site.began_us]


@pytest.fixture(scope="module")
def night(request):
    chosen = [item.callspec.params["name"] for item in request.session.items if item.module is request.module]
    with ExitStack() as stack, ThreadPoolExecutor(4) as pool:
        sites = {name: Site(stack.enter_context(Cluster(NETWORK))) for name in chosen}
        for site in sites.values():
            stack.callback(site.stop)
        list(pool.map(Site.start, sites.values()))
        prometheus = Prometheus(stack.enter_context(Cluster(NETWORK))["s1"], sites)
        stack.callback(prometheus.stop)
        assert prometheus.query('ALERTS{severity="critical"}') == []
        plays = {name: pool.submit(play, sites[name], (OUTAGES | PLANNED)[name].story) for name in reversed(chosen)}
        paged = {}  # by site: after how many seconds, and by which rule

        def is_over():
            for alert in prometheus.query('ALERTS{alertstate="firing",severity="critical"}'):
                paged.setdefault(
                    alert["cluster"], (time.monotonic() - sites[alert["cluster"]].began, alert["alertname"])
                )
            return all(
                plays[name].done()
                and (plays[name].exception() or name in paged or time.monotonic() > site.finished + LIMIT)
                for name, site in sites.items()
            )

        wait_for(is_over, 600, "every story has paged or has had its time", 2)
        yield SimpleNamespace(sites=sites, plays=plays, paged=paged, prometheus=prometheus)


@pytest.mark.parametrize("name", OUTAGES)
def test_an_outage_reaches_a_person(night, name):
    night.plays[name].result()
    site, expected = night.sites[name], OUTAGES[name]
    findings = diagnosis(site.d1)
    seconds, rule = night.paged.get(name, (float("inf"), None))
    print(f"{name}: {rule} after {seconds:.0f} s; {findings.splitlines()[0]}")
    assert seconds <= LIMIT
    assert re.match(f"Urgent: .*({expected.cause})", findings), findings
    if expected.cause_on_d2:
        assert re.match(f"Urgent: {expected.cause_on_d2}", diagnosis(site.d2))
    else:
        wait_for(lambda: has_one_first_line(site), 30, "both directors say the same")

    critical = f'last_over_time(ALERTS{{alertstate="firing",severity="critical",cluster="{name}"}}[1h])'
    assert len(night.prometheus.query(critical)) == 1, night.prometheus.query(critical)
    for member in site.members if expected.service else ():
        assert {each["name"]: each["state"] for each in member.status()["services"]}[expected.service] != "up"
    if expected.has_event:
        assert alert_events(site, site.d1)


@pytest.mark.parametrize("name", PLANNED)
def test_planned_work_pages_nobody(night, name):
    night.plays[name].result()
    site = night.sites[name]
    assert night.prometheus.query(f'last_over_time(ALERTS{{alertstate="firing",cluster="{name}"}}[1h])') == []
    assert alert_events(site, site.d1) == []
    assert site.served
