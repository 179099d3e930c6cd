# SPDX-License-Identifier: GPL-2.0-or-later
"""The page as an operator meets it: inside Cockpit's shell after a login, and on the listener of the metrics.

The pictures are in build/test-logs/page afterwards. 1366-light.png is docs/cockpit.png.
"""

import json
from types import SimpleNamespace

import pytest

from _browser import PATIENCE, USER, Browser
from _bus import Bus
from labkit import topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.paths import BUILD
from labkit.routers import VIP, config, wait_master
from labkit.split_brain import key_table
from labkit.waiting import wait_for

LAB = {"size": "full"}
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
# The texts that have left the screen, and the short ones that are broken into lines.
MISPLACED = """querySelectorAll("main :is(button, .badge, .whole, td.number, figure, input, select)").values().filter(each => {
    const range = each.ownerDocument.createRange();
    range.selectNodeContents(each);
    return each.getBoundingClientRect().right > each.ownerDocument.documentElement.clientWidth ||
        (!each.matches("figure") && range.getBoundingClientRect().height > 30);
}).map(each => each.textContent).toArray()"""


@pytest.fixture(scope="module")
def site():
    """A pair whose route `api` fails. Its clients keep their connections open."""
    with Cluster(
        topology.one_armed(directors=2, servers=2, clients=1)
    ) as cluster, pytest.MonkeyPatch.context() as patch:
        for server in cluster.with_role(topology.SERVER):
            (server.directory / "nginx.conf").write_text(NGINX)
            server.start("nginx", ["nginx", "-p", server.directory, "-c", "nginx.conf"])
        bus = Bus(cluster["d1"].directory)
        bus.start()
        try:
            first, second = (
                Director(cluster[name], config(priority, interval="1s", more=key_table(cluster) + SITE))
                for name, priority in (("d1", 150), ("d2", 100))
            )
            second.start("--name", "d2")
            patch.setenv("DBUS_SYSTEM_BUS_ADDRESS", bus.address)
            first.start("--name", "d1")
            wait_master(cluster["d1"], cluster["d2"])
            for path, rate in (("pages", 20), ("api", 5)):
                cluster["c1"].start(path, ["curl", "-s", "--rate", f"{rate}/s", f"http://{VIP}/{path}/[1-100000]"])
            page = Browser(cluster["c1"])
            page.log_in(bus.socket)
            page.click('[data-action="open"][data-target="shop"]')
            yield SimpleNamespace(director=first, page=page)
        finally:
            bus.stop()


def shows_the_outage(page: Browser) -> None:
    page.shows("#services tbody tr", "shop", "failing")
    page.shows("#services .details", "web-1", "pool web", "100 %")
    page.shows("#traffic", "Requests a second", "Errors (5xx)", "Mean latency")
    wait_for(lambda: page.of("#traffic figure.bad .area", "getBBox().height") > 0, PATIENCE, "the graph has the errors")
    wait_for(lambda: page.of("td.spark svg", "children.length"), PATIENCE, "the last minute has the requests")


def test_a_change_needs_access_shows_its_plan_and_is_recorded(site):
    page = site.page

    def drained() -> list[str]:
        return [
            each["name"]
            for service in site.director.status()["services"]
            for each in service["servers"]
            if each["overrides"]
        ]

    page.click('[data-action="drain"]')
    page.shows("#refusal", "This needs administrative access")
    page.click("#cancel")
    page.become_administrator()
    page.click('[data-action="drain"]')
    page.shows("#details", "10.77.0.11:80")
    page.type('[name="reason"]', "new disk")
    assert not drained()
    page.click("#confirm")
    page.shows("#events", USER, "web-1", "new disk")
    assert drained() == ["web-1"]

    page.click('[data-action="drain"][data-target="shop/10.77.0.12:80"]')
    page.shows("#confirm", "Drain anyway")
    site.director.node.run(["lvsctl", "--socket", site.director.socket, "undrain", "shop/web-1"])
    page.click("#confirm")
    page.shows("#details", "Nothing was done yet")
    assert not drained()
    page.click("#confirm")
    wait_for(
        lambda: drained() == ["web-2"] and not page.of("dialog", "open"), PATIENCE, "the second plan is carried out"
    )


@pytest.mark.parametrize("width, height", [(1366, 1250), (390, 2400)])
@pytest.mark.parametrize("style", ["light", "dark"])
def test_everything_fits_in_the_style_of_the_shell(site, width, height, style):
    page = site.page
    page.resize(width, height)
    page.run(
        f'localStorage.setItem("shell:style", "{style}"); dispatchEvent(new StorageEvent("storage", {{key: "shell:style"}}))'
    )
    wait_for(
        lambda: page.of("html", 'computedStyleMap().get("color-scheme") == "dark"') == (style == "dark"),
        PATIENCE,
        "the style is set",
    )
    shows_the_outage(page)
    page.of("html", "scrollTo(0, 0)")  # a dialog gives the focus back to its button, which scrolls the page
    folder = BUILD / "test-logs/page"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{width}-{style}.png").write_bytes(page.picture())
    assert page.of("body", MISPLACED) == []


def test_the_listener_serves_it_read_only_and_only_on_request(site):
    director = site.director

    def status(path: str, *options) -> str:
        return director.node.run(
            ["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", *options, LISTENER + path]
        ).stdout

    page = Browser(director.node)
    page.call("Page.navigate", url=LISTENER)
    page.click('[data-action="open"][data-target="shop"]')
    shows_the_outage(page)
    assert (
        page.run(
            '[...document.querySelectorAll("button")].filter(each => each.checkVisibility()).map(each => each.dataset.action)'
        )
        == ["open"] * 2
    )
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

    director.accept(director.config.read_text().replace("page = true", ""))
    assert [status("/"), status("/trend.json"), status("/metrics")] == ["404", "404", "200"]
