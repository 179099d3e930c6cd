# SPDX-License-Identifier: GPL-2.0-or-later
"""Every screen tells the same truth: lvsctl status, the metrics, D-Bus, and the Cockpit page in a real browser."""

import json
import re
import shutil
import signal
import time

import pytest

from _browser import DIALOG, Browser
from _bus import BASE, NAME, Bus
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, holds, wait_master
from labkit.terminal import Terminal
from labkit.waiting import wait_for

LAB = {"size": "full", "page": True}
pytestmark = pytest.mark.timeout(400)  # the first test installs the browser
PROMISED = 2.0  # seconds until a screen shows a change

SERVERS = 'servers = ["10.0.0.1:80", "10.0.0.2:80"]'


def proxied(name: str, address: str) -> str:
    """A service that needs no IPVS, which this kernel may lack."""
    return f'[virtual_service.{name}]\naddress = "{address}"\nroutes = [{{ {SERVERS} }}]\n'


class Watched(Director):
    """With a system bus of its own, metrics, and a browser that shows it."""

    def __init__(self, node, name: str, priority: int, browser: Browser, monkeypatch):
        self.good = (
            config(priority, interval="200ms", more=proxied("www", f"{VIP}:80"))
            + f'[cluster]\nname = "{name}"\n[metrics]\nlisten = "{node.directory}/metrics.sock"\n'
        )
        super().__init__(node, self.good)
        self.page = browser
        self.bus = Bus(node.directory)
        self.bus.start()
        self.monkeypatch = monkeypatch
        self.start()

    def start(self, *options) -> "Watched":
        self.monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", self.bus.address)
        return super().start(*options)

    def tells(self, kind: str, words: str, command: str, deadline: float) -> None:
        summary = words.removesuffix(" (on lb-a)")
        place = words.removeprefix(summary).strip()

        def everywhere():
            for shown in (self.screen(), self.page.of("#alerts", "innerText")):
                assert summary in shown and place in shown and command in shown, shown
            metrics = self.node.run(
                ["curl", "-sS", "--unix-socket", self.node.directory / "metrics.sock", "http://lvsd/metrics"]
            ).stdout
            assert (f'\nlvsd_alert{{kind="{kind}",' in metrics) == (summary == words), "metrics have only own alerts"
            told = self.node.run(
                [
                    "busctl",
                    f"--address={self.bus.address}",
                    "--json=short",
                    "get-property",
                    NAME,
                    BASE,
                    f"{NAME}.Manager",
                    "Alerts",
                ]
            ).stdout
            return any(
                each["kind"]["data"] == kind
                and summary in each["summary"]["data"]
                and command in each["command"]["data"]
                for each in json.loads(told)["data"]
            )

        wait_for(everywhere, deadline - time.monotonic(), f"every screen of {self.node.name} says: {words}")

    def server(self) -> dict:
        return self.status()["services"][0]["servers"][0]


@pytest.fixture(scope="module")
def browsers():
    with Cluster(DIRECTORS) as desks:
        yield Browser(desks["d1"]), Browser(desks["d2"])


@pytest.fixture
def pair(make_cluster, browsers, monkeypatch):
    cluster = make_cluster(DIRECTORS)
    both = Watched(cluster["d1"], "lb-a", 150, browsers[0], monkeypatch), Watched(
        cluster["d2"], "lb-b", 100, browsers[1], monkeypatch
    )
    try:
        wait_master(cluster["d1"], cluster["d2"])
        for each in both:
            each.page.visit(each.bus.address)
            each.page.shows("#alerts", "No alerts.")
            assert "No alerts." in each.screen()
        yield both
    finally:
        for each in both:
            each.bus.stop()


def both_tell(pair, here: tuple, there: tuple, seconds: float = PROMISED) -> None:
    """The test allows twice the time that is promised, because it shares the processors with two browsers."""
    begun = time.monotonic()
    for director, told in zip(pair, (here, there)):
        director.tells(*told, begun + 2 * seconds)
    print(f"all screens after {time.monotonic() - begun:.2f} s")


def test_two_masters(pair):
    pair[1].node.run(["iptables", "-A", "INPUT", "-p", "112", "-j", "DROP"])
    wait_for(lambda: holds(pair[1].node), 20, "both hold the address")
    both_tell(
        pair,
        ("two-masters", "TWO MASTERS: lb-a and lb-b", "lvsctl doctor"),
        ("two-masters", "TWO MASTERS: lb-b and lb-a", "lvsctl doctor"),
    )


def test_a_service_on_an_address_that_nobody_holds(pair):
    for director in pair:
        director.accept(director.good + proxied("lost", "10.77.0.98:80"))
    told = ("address-unassigned", "no virtual router and no interface has 10.77.0.98", "add it to `addresses`")
    both_tell(pair, told, told)
    for director in pair:
        director.node.run(["ip", "address", "add", "10.77.0.98/32", "dev", "lo"])
    pair[0].page.shows("#alerts", "No alerts.")


def test_directors_whose_files_differ(pair):
    pair[1].accept(pair[1].good.replace("200ms", "210ms"))
    both_tell(
        pair,
        ("cluster", "lb-b has another configuration", "compare both"),
        ("cluster", "lb-a has another configuration", "compare both"),
    )


def test_a_file_that_was_never_loaded_and_then_is_applied(pair):
    first, page = pair[0], pair[0].page
    first.config.write_text(first.good.replace("10.0.0.2:80", "10.0.0.3:80"))
    both_tell(
        pair,
        ("config-not-loaded", "the configuration on disk is not loaded", "lvsctl apply"),
        ("config-not-loaded", "the configuration on disk is not loaded (on lb-a)", "# on lb-a"),
    )
    page.click('[data-action="apply"]')
    page.shows(DIALOG, "Apply the configuration on disk?", "10.0.0.3:80")
    assert "10.0.0.3:80" not in first.servers("www")
    page.confirm()
    wait_for(lambda: "10.0.0.3:80" in first.servers("www"), 20, "it is applied")
    first.config.write_text(first.good.replace("vrid", "vird"))
    page.click('[data-action="apply"]')
    page.shows(DIALOG, "did you mean `vrid`?")


def test_a_director_that_cannot_balance(pair):
    """Its kernel has no IPVS; and if it has, it does not forward. It bears with that for three seconds before it yields."""
    pair[0].node.sysctl({"net.ipv4.ip_forward": 0})
    pair[0].accept(pair[0].good + f'[virtual_service.plain]\naddress = "{VIP}:81"\nforward = "nat"\n{SERVERS}\n')
    wait_for(lambda: pair[0].status()["daemon"]["self_check_error"], 20, "it gives up")
    advice = "modprobe ip_vs" if not pair[0].status()["daemon"]["ipvs"]["available"] else "lvsctl doctor"
    both_tell(
        pair,
        ("self-check", "this director cannot balance traffic", advice),
        ("no-standby", "lb-a is not ready to take over", "# on lb-a"),
    )


def test_the_page_shows_a_failover_and_goes_grey(pair):
    first, second = pair
    first.page.go("cluster")
    first.page.click('[data-action="failover"]')
    first.page.shows(DIALOG, "Fail over: web?", "lb-b backup, ready")
    first.page.confirm()
    first.page.go("")
    second.page.shows("#directors", f"took over: {first.node.address()} gave up the addresses")
    second.process.send(signal.SIGSTOP)
    wait_for(lambda: holds(first.node), 20, "the first takes over")
    begun = time.monotonic()
    first.page.shows("#directors", f"took over: {second.node.address()} was silent for", timeout=PROMISED)
    print(f"the failover is shown after {time.monotonic() - begun:.2f} s")
    assert f"took over: {second.node.address()} was silent for" in first.screen() and "master-down" not in first.screen(
        "web"
    )
    second.page.shows("#age", "lvsd does not answer")
    assert second.page.run('getComputedStyle(document.querySelector("main")).filter') == "grayscale(1)"
    second.kill()
    second.start()
    wait_for(lambda: not second.page.count("main.old"), 20, "the page finds the new lvsd")


def test_the_page_drains_a_server_and_changes_its_weight(pair):
    first, page = pair[0], pair[0].page
    page.go("services/www")
    page.click('[data-action="drain"][data-target="www/10.0.0.1:80"]')
    page.type('[name="reason"]', "<b>new disk</b>")
    page.choose('[name="seconds"]', "900")
    assert not first.server()["overrides"]
    page.confirm()
    page.shows("#servers", "drain", "<b>new disk</b>, ends in 14 min")
    page.go("timeline")
    page.shows("#events", "www: 10.0.0.1:80: drain")
    assert "10.0.0.1:80: drain (service www): <b>new disk</b>" in first.screen("www")
    page.go("services/www")
    page.click('[data-action="enable"]')
    page.confirm()
    wait_for(lambda: not first.server()["overrides"], 20, "it is enabled")
    page.click('[data-action="weight"]')
    page.type('[name="weight"]', "7")
    page.click("#confirm")
    wait_for(lambda: first.server()["effective_weight"] == 7, 20, "it has the weight")


def test_the_page_and_top_show_the_responses_of_routes_and_servers(pair):
    first = pair[0]
    first.accept(
        first.good.replace(
            SERVERS, 'name = "shop", servers = [{ address = "127.0.0.1:9", name = "web-1", upper_threshold = 9 }]'
        )
    )
    wait_for(
        lambda: first.node.run(["curl", "-s", VIP]) and first.server()["responses"]["recent_errors"],
        20,
        "a request has failed",
    )
    first.page.go("services/www")
    first.page.shows("main", "web-1", "127.0.0.1:9", "pool shop", "100 %", "Waiting")
    with Terminal(["lvsctl", "--socket", first.socket, "top"]) as top:
        top.shows("www", "q quit")
        top.type("\r")
        assert re.search(
            r"^shop +1 server +\d+ +100%", top.shows("web-1 127.0.0.1:9", "5XX", "ROUTE"), re.MULTILINE
        ), top.text()


def test_the_page_lists_the_certificates(pair):
    first = pair[0]
    first.page.go("configuration")
    first.page.shows("#certificates", "No service has a certificate.")
    pem = first.node.directory / "site.pem"
    first.node.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ed25519",
            "-nodes",
            "-days",
            "30",
            "-subj",
            "/CN=site",
            "-addext",
            "subjectAltName=DNS:www.example.org",
            "-keyout",
            pem,
            "-out",
            pem,
        ]
    )
    first.accept(first.good + proxied("tls", f"{VIP}:443") + f'certificates = ["{pem}"]\n')
    first.page.shows("#certificates", "www.example.org", "expires in 29 d", f"{pem} on lb-a")


def test_the_page_makes_a_cluster_applies_on_all_and_goes_back(pair):
    first, second = pair
    for director in pair:
        director.stop()
        shutil.rmtree(director.state)  # a director with a history joins only with --force
        director.config.write_text(re.sub(r"(?s)\[cluster\].*", "", first.good))
        director.start("--name", director.node.name)
        director.page.shows("#directors", f"{director.node.name} (this director)")
        director.page.go("cluster")
    first.page.click('[data-action="invite"]')
    first.page.click("#confirm")
    first.page.shows(DIALOG, "lvsctl cluster join")
    address, token = re.search(r"(?s)cluster join (\S+).*\s(\w{32})", first.page.of("#details", "innerText")).groups()
    first.page.click("#cancel")
    second.page.click('[data-action="join"]')
    second.page.type('[name="address"]', address)
    second.page.type('[name="token"]', token)
    second.page.click("#confirm")
    first.page.shows("#members", "d2", second.node.address(), "connected")
    for director in pair:
        director.page.go("configuration")
    first.config.write_text(first.config.read_text().replace("10.0.0.2:80", "10.0.0.3:80"))
    first.page.click('[data-action="apply"]')
    first.page.shows(DIALOG, "Apply the configuration on disk?", "all directors")
    first.page.choose('[name="within"]', "600")
    first.page.click("#confirm")
    second.page.shows("#history", "root on d1", "lvsd goes back in")
    assert "10.0.0.3:80" in second.servers("www")
    second.page.click('[data-action="keep"]')
    second.page.click("#confirm")
    first.page.shows(
        "#history", "root on d1", "current"
    )  # a page from before the apply would go back one entry too far
    first.page.click('[data-action="rollback"]')
    first.page.confirm()
    wait_for(lambda: "10.0.0.2:80" in second.servers("www"), 20, "it has gone back")
    first.page.go("services/www")
    first.page.click('[data-action="add-server"]')
    first.page.type('[name="address"]', "10.0.0.9:80")
    first.page.click("#confirm")
    first.page.shows("#servers", "10.0.0.9:80", "added at run time")
    wait_for(lambda: "10.0.0.9:80" in second.servers("www"), 20, "the other director has it")


def test_a_thousand_services(pair):
    first, page = pair[0], pair[0].page
    first.accept(
        first.good
        + "".join(
            f'[virtual_service.s{n}]\naddress = "{VIP}:{1000 + n}"\nforward = "nat"\n{SERVERS}\n' for n in range(999)
        )
    )
    took = []
    for _ in range(3):
        page.visit(first.bus.address)
        page.go("services")
        page.shows("#pages", "1 - 50 of 1000")
        took.append(page.run("performance.now()") / 1000)
    print(f"1,000 services are shown after {took} s")
    assert min(took) < PROMISED
    page.click('#pages [data-action="next"]')
    page.shows("#pages", "51 - 100 of 1000")
    page.type("#filter input", "s777")
    wait_for(lambda: page.of("#services tbody", "children.length") == 1, 20, "one service is left")
    assert "... and 992 more" in first.screen()
