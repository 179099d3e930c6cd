# SPDX-License-Identifier: GPL-2.0-or-later
"""The page as an operator meets it: inside Cockpit's shell after a login, and on the listener of the metrics.

The pictures are in build/test-logs/page afterwards. docs/cockpit.png is failover.png after some minutes of traffic.
"""

import json
import re
from types import SimpleNamespace

import pytest

from _browser import DIALOG, PATIENCE, USER, Browser
from _bus import Bus
from labkit import topology
from labkit.cluster import Cluster
from labkit.director import Member
from labkit.paths import BUILD
from labkit.routers import VIP, config, wait_master
from labkit.split_brain import key_table
from labkit.waiting import wait_for

LAB = {"size": "full", "page": True}
pytestmark = pytest.mark.timeout(400)
LISTENER = "http://127.0.0.1:9107"
SECRET = "only-for-admins"
NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http { access_log off; server { listen 80; location / { return 200 "well\\n"; } location /api/ { return 500; } } }"""
SITE = f"""
[metrics]
listen = "127.0.0.1:9107"
page = true
[server_group.web]
servers = [{{ address = "10.77.0.11:80", name = "web-1" }}, {{ address = "10.77.0.12:80", name = "web-2" }}]
check = {{ kind = "http", path = "/healthz" }}
[virtual_service.mail]
address = "{VIP}:25"
forward = "proxy"
servers = ["10.77.0.11:80", "10.77.0.12:80"]
[virtual_service.shop]
address = "{VIP}:80"
routes = [{{ name = "api", path = "/api/", group = "web" }}, {{ name = "pages", group = "web" }},
          {{ name = "old", path = "/old/", redirect = "https://example.org/{SECRET}" }}]
"""
SILENCE = """table ip silence { chain output { type filter hook output priority 0;
    ip protocol udp drop; ip daddr 10.77.0.3 ip protocol tcp drop; }; }"""
VIEWS = {
    "": ("#traffic", "Latency"),
    "services": ("#services", "mail", "shop"),
    "services/shop": ("main", "Latency", "web-1", "pool web"),
    "clients": ("#clients", "shop"),
    "timeline": ("#events", "master"),
    "configuration": ("#history", "current"),
    "cluster": ("#members", "d1", "connected"),
}


@pytest.fixture(scope="module")
def site():
    """A pair whose master d1 has clients. The page is that of the backup d2, which must show the same."""
    with Cluster(
        topology.one_armed(directors=2, servers=2, clients=1)
    ) as cluster, pytest.MonkeyPatch.context() as patch:
        for server in cluster.with_role(topology.SERVER):
            (server.directory / "nginx.conf").write_text(NGINX)
            server.start("nginx", ["nginx", "-p", server.directory, "-c", "nginx.conf"])

        bus = Bus(cluster["d2"].directory)
        bus.start()
        try:
            text = config(100, interval="1s", more=key_table(cluster) + SITE)
            master = Member(cluster["d1"], text).start()
            master.wait_routers("master")
            patch.setenv("DBUS_SYSTEM_BUS_ADDRESS", bus.address)
            backup = Member(cluster["d2"], text).start()
            patch.undo()

            client = cluster["c1"]
            start_requests(client, "pages")
            page = Browser(client)
            page.resize(1366, 768)
            page.log_in(bus.socket)
            yield SimpleNamespace(master=master, backup=backup, client=client, page=page, is_administrator=False)
        finally:
            bus.stop()


@pytest.fixture
def page(site) -> Browser:
    """The first screen at 1366 x 768, while d1 is master."""
    if site.backup.routers() == {("web", "ipv4"): "master"}:
        wait_for(lambda: site.backup.lvsctl("switchover"), PATIENCE, "d2 hands over", 0.5)
    wait_master(site.master.node, site.backup.node)
    for director in (site.master, site.backup):
        director.lvsctl("enable", "--director")

    site.page.resize(1366, 768)
    set_style(site.page, "light")
    site.page.go("")
    site.page.shows("#verdict", "d1")
    return site.page


def start_requests(client, path: str):
    return client.start(path, ["curl", "-s", "--max-time", "1", "--rate", "20/s", f"http://{VIP}/{path}/[1-100000]"])


def gain_access(site) -> None:
    if not site.is_administrator:
        site.page.become_administrator()
    site.is_administrator = True


def set_style(page: Browser, style: str) -> None:
    """Chooses "light" or "dark" as the menu of the shell does."""
    page.run(f'localStorage.setItem("shell:style", "{style}")')
    page.run('dispatchEvent(new StorageEvent("storage", {key: "shell:style"}))')
    wait_for(lambda: page.count("html.pf-v6-theme-dark") == (style == "dark"), PATIENCE, "the style is set")


def save_picture(page: Browser, name: str) -> None:
    page.wait_for_transitions()
    folder = BUILD / "test-logs/page"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{name}.png").write_bytes(page.picture())


def used_lines(page: Browser) -> set[str]:
    """Returns the lines of the picture that carry clients, each as "FROM TO"."""
    return set(page.of("#picture", 'querySelectorAll(".used").values().map(line => line.dataset.line).toArray()'))


def is_on_screen(page: Browser, selector: str) -> bool:
    """Returns whether the user sees the whole element without scrolling the page or the element."""
    bottom = page.of(selector, "getBoundingClientRect().top") + page.of(selector, "scrollHeight")
    return page.of("html", "scrollTop") == 0 and bottom <= page.of("html", "clientHeight")


def drained(director: Member) -> list[str]:
    services = director.status()["services"]
    return [server["name"] for service in services for server in service["servers"] if server["overrides"]]


def test_the_first_screen_says_who_serves_and_why(page):
    page.shows("#verdict", "Clients are served by d1")
    page.shows("#directors", "d1 is master of web", "d2 (this director)", "pool web: 2 of 2 servers are up")

    wait_for(lambda: used_lines(page) == {"clients d1", "d1 mail", "d1 shop"}, PATIENCE, "only d1 has clients")
    assert is_on_screen(page, "#directors") and is_on_screen(page, "#picture")


def test_a_change_needs_access_shows_its_plan_and_is_recorded(site, page):
    page.go("services/shop")
    page.click('[data-action="drain"]')
    page.shows("#refusal", "This needs administrative access")
    page.click("#cancel")

    gain_access(site)
    page.click('[data-action="drain"]')
    page.type('[name="reason"]', "new disk")
    page.shows("#details", "10.77.0.11:80")
    assert not drained(site.backup)
    page.confirm()
    assert drained(site.backup) == ["web-1"]

    page.click('[data-action="drain"][data-target="shop/10.77.0.12:80"]')
    page.shows("#confirm", "Drain anyway")
    save_picture(page, "question")
    assert page.violations() == []

    site.backup.lvsctl("enable", "shop/web-1")
    page.click("#confirm")
    page.shows(DIALOG, "Nothing was done yet")
    assert not drained(site.backup)
    page.confirm()
    assert drained(site.backup) == ["web-2"]

    page.go("timeline")
    page.shows("#events", USER, "web-1", "new disk")
    site.backup.lvsctl("enable", "shop/web-2")


def test_a_block_shows_its_plan_and_stops_the_client(site, page):
    address = site.client.address()

    def is_served() -> bool:
        return site.client.run(["curl", "-sf", "--max-time", "1", f"http://{VIP}/"], check=False).returncode == 0

    gain_access(site)
    page.go("clients")
    page.click(f'[data-action="block"][data-target="{address}"]')
    page.type('[name="reason"]', "scraper")
    page.shows("#details", f"{address} would reach no service")
    assert is_served()

    page.confirm()
    page.shows("#blocks", address, "scraper", USER)
    wait_for(lambda: not is_served(), PATIENCE, "the master blocks the client")

    page.click('[data-action="unblock"]')
    page.shows("#details", f"unblock {address}")
    page.confirm()
    wait_for(is_served, PATIENCE, "the client is served again")


def test_the_plan_of_an_apply_names_another_director_that_would_change(site, page):
    text = site.master.config.read_text()
    site.master.accept(text.replace("/healthz", "/elsewhere"))
    try:
        gain_access(site)
        page.click('[data-action="apply"]')
        page.shows("#details", "d1 has another configuration, and would change")
        page.click("#cancel")
    finally:
        site.master.accept(text)


def test_a_failover_needs_force_while_the_successor_is_not_ready(site, page):
    wait_for(lambda: site.master.lvsctl("switchover"), PATIENCE, "d1 hands over", 0.5)
    site.master.lvsctl("drain", "--director")

    gain_access(site)
    page.go("cluster")
    page.click('[data-action="failover"]')
    page.click("#confirm")
    page.shows("#refusal", "this director stays master")
    page.shows("#confirm", "Fail over anyway")
    assert site.backup.routers() == {("web", "ipv4"): "master"}

    site.master.lvsctl("enable", "--director")
    page.confirm()
    wait_master(site.master.node, site.backup.node)


def test_a_master_that_only_sends_adverts_is_called_neither_well_nor_gone(site, page):
    site.master.node.run(["nft", SILENCE])
    try:
        page.shows("#verdict", f"Clients reach {site.master.node.address()}; whether they are served is not known")
    finally:
        site.master.node.run(["nft", "delete table ip silence"])


def test_a_failover_is_seen_in_the_picture(site, page):
    site.master.node.run(["ip", "link", "set", "eth0", "down"])
    try:
        page.shows("#verdict", "Clients are served by d2")
        page.shows("#directors", f"d2 is master of web (took over: {site.master.node.address()} was silent for")
        page.shows('.silent[data-director="d1"]', "silent", "ago, 4 of 4 servers were up")
        wait_for(lambda: used_lines(page) == {"clients d2", "d2 mail", "d2 shop"}, PATIENCE, "only d2 has clients")

        save_picture(page, "failover")
        assert is_on_screen(page, "#directors")
        assert page.violations() == []
    finally:
        site.master.node.run(["ip", "link", "set", "eth0", "up"])

    page.shows('[data-director="d1"]', "4 of 4 servers are up")


def test_a_service_has_an_address_with_percentiles_and_marks(site, page):
    page.click('#picture a[href$="/shop"]')
    wait_for(lambda: page.run("location.href").endswith("/lvsd#/services/shop"), PATIENCE, "the shell has the address")

    page.run("window.isFormer = true; location.reload()")
    wait_for(lambda: not page.run("window.isFormer"), PATIENCE, "the shell has loaded again")
    page.shows("#service", "shop", "served by d1")
    percentiles = r"p50\s*[\d.]+ ms\s*p90\s*[\d.]+ ms\s*p99\s*[\d.]+ ms"
    wait_for(lambda: re.search(percentiles, page.of("#traffic", "innerText")), PATIENCE, "it has percentiles")

    site.master.config.write_text(site.master.config.read_text().replace("/healthz", "/health"))
    revision = site.master.json("apply")["revision"]
    site.master.lvsctl("drain", "shop/web-2")
    site.master.lvsctl("enable", "shop/web-2")
    wait_for(lambda: site.master.lvsctl("switchover"), PATIENCE, "d1 hands over", 0.5)

    marks = rf"failover: d2 became master\n.*drain: web-2\n.*apply: configuration #{revision}"
    wait_for(lambda: re.search(marks, page.of("#marks", "innerText")), PATIENCE, "it has the three marks")


@pytest.mark.parametrize("width, height", [(1366, 768), (390, 1800)])
@pytest.mark.parametrize("style", ["light", "dark"])
def test_each_view_fits_and_is_accessible(site, page, width, height, style):
    gain_access(site)
    page.resize(width, height)
    set_style(page, style)

    violations = []
    for path, content in VIEWS.items():
        page.go(path)
        page.shows(*content)
        save_picture(page, f"{path.replace('/', '-') or 'overview'}-{width}-{style}")

        assert page.of("html", "scrollWidth") <= page.of("html", "clientWidth"), path
        violations += page.violations()
    assert violations == []


def test_the_backup_shows_that_clients_fail(site, page):
    requests = start_requests(site.client, "api")
    try:
        page.shows("#verdict", "Clients reach d1, but some or all of them fail")
        page.shows("#alerts", "api")
        save_picture(page, "outage")
        assert is_on_screen(page, "#alerts > :first-child")

        page.go("services/shop")
        page.shows("#routes", "failing", "100 %")
        assert page.violations() == []
    finally:
        requests.stop()


def test_the_listener_serves_it_read_only_and_only_on_request(site):
    director = site.backup

    def status(path: str, *options) -> str:
        return director.node.run(
            ["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", *options, LISTENER + path]
        ).stdout

    page = Browser(director.node)
    page.call("Page.navigate", url=f"{LISTENER}/#/services/shop")
    page.shows("header", "read-only")
    assert page.of("nav", "innerText").split() == ["Overview", "Services", "Configuration", "Cluster"]
    for path in ("services/shop", "", "configuration", "cluster"):
        page.go(path)
        page.shows(*VIEWS[path])
        assert page.count("button[data-action]") == 0

    page.go("services/50%")
    page.shows("main", "There is no service 50%")

    service = page.get(f"{LISTENER}/service.json?name=shop")
    assert "(hidden)" in service and SECRET not in service
    assert json.loads(page.get(f"{LISTENER}/overview.json?filter=%3A25&order=name&first=0"))["matching"] == 1
    assert [status("/", "-X", "POST"), status("/orders.js"), status("/overview.json?order=size&first=0")] == [
        "405",
        "404",
        "404",
    ]

    # Chromium resolves every name below localhost to the loopback, and lvsd does not know this one.
    page.call("Page.navigate", url=LISTENER.replace("127.0.0.1", "foreign.localhost") + "/metrics")
    page.shows("body", "add the name to `hosts`")

    text = director.config.read_text()
    director.accept(text.replace("page = true", ""))
    assert [status("/"), status("/trend.json"), status("/metrics")] == ["404", "404", "200"]
    director.accept(text)


def test_ten_thousand_servers_need_few_rows(site, page):
    servers = [f"10.78.{number // 250}.{number % 250 + 1}:80" for number in range(10_000)]
    large = f'[virtual_service.large]\naddress = "{VIP}:81"\nforward = "proxy"\nservers = {json.dumps(servers)}\n'
    site.backup.accept(site.backup.config.read_text() + large)

    def shows_the_last() -> bool:
        page.of(".long-table", "scrollTo(0, 1e9)")
        return servers[-1] in page.of("#servers", "innerText")

    page.go("services/large")
    page.shows("#servers", servers[0])
    assert page.count("#servers tr") < 50

    wait_for(shows_the_last, PATIENCE, "the last server can be reached")
    assert page.count("#servers tr") < 50

    page.type("#servers input", "10.78.20.7:")
    wait_for(lambda: page.count("#servers tr[data-index]") == 1, PATIENCE, "the filter leaves one server")
