# SPDX-License-Identifier: GPL-2.0-or-later
"""The site that MkDocs builds of docs. Pictures of it are in build/test-logs/site afterwards."""

import json
import re
import subprocess
from pathlib import Path
from urllib.parse import unquote

import pytest

from _browser import PATIENCE, Browser
from labkit import topology
from labkit.paths import BUILD, ROOT
from labkit.waiting import wait_for

LAB = {"size": "full"}
SERVER = "http://127.0.0.1:8000"


@pytest.fixture(scope="module")
def site(tmp_path_factory) -> Path:
    """The folder of the site, which was built without a network."""
    folder = tmp_path_factory.mktemp("site")
    subprocess.run(["unshare", "--net", "mkdocs", "build", "--strict", "--site-dir", folder], cwd=ROOT, check=True)
    return folder


def anchors_of(page: Path) -> set[str]:
    return set(re.findall(r' id="([^"]+)"', page.read_text()))


def test_every_link_to_a_section_arrives(site):
    anchors = {page: anchors_of(page) for page in site.rglob("*.html")}
    for page in anchors:
        for path, anchor in re.findall(r'href="([^":#]*)#([^"]+)"', page.read_text()):
            target = (page.parent / path).resolve() if path else page
            assert unquote(anchor) in anchors[target], f"{page.name} links {path}#{anchor}"


def test_every_list_and_table_is_rendered(site):
    """Unlike a forge, MkDocs needs an empty line before them."""
    for page in site.rglob("*.html"):
        prose = re.sub(r"<pre.*?</pre>", "", page.read_text(), flags=re.DOTALL)
        assert re.findall(r"^ *[-|] .*", prose, re.MULTILINE) == [], page.name


def test_the_reference_has_every_key(site):
    keys = set()

    def collect(table: dict) -> dict:
        keys.update(
            name
            for name, key in table.get("properties", {}).items()
            if isinstance(key, dict) and key.get("type") != "object"
        )
        return table

    json.loads(subprocess.check_output(["lvsd", "--print-schema"]), object_hook=collect)
    assert len(keys) > 200
    assert keys <= anchors_of(site / "reference/keys.html")


def test_the_reference_has_every_recorded_command(site):
    recorded = re.findall(
        r"^(lvs(?:d|ctl)(?: [a-z-]+)*):", (ROOT / "tests/stable/commands.txt").read_text(), re.MULTILINE
    )
    assert "lvsctl cluster join" in recorded
    assert {command.replace(" ", "-") for command in recorded} <= anchors_of(site / "reference/commands.html")


def test_the_reference_tells_urgent_alerts_from_warnings(site):
    urgent, warnings = (site / "reference/alerts.html").read_text().split('id="warnings"')
    assert 'id="two-masters"' in urgent and "both hold its addresses" in urgent
    assert 'id="server-down"' in warnings


def test_a_reader_finds_a_key_and_reads_on_a_phone(site, make_cluster):
    pictures = BUILD / "test-logs/site"
    pictures.mkdir(parents=True, exist_ok=True)
    node = make_cluster(topology.one_armed(directors=1, servers=0, clients=1))["c1"]
    node.start("web", ["python3", "-m", "http.server", "--bind", "127.0.0.1", "--directory", site])
    browser = Browser(node)
    wait_for(lambda: browser.get(SERVER), PATIENCE, "the site is served")

    browser.resize(1366, 900)
    browser.call("Page.navigate", url=f"{SERVER}/index.html?q=garp_refresh")
    browser.click('.md-search-result a[href*="reference/keys.html"][href$="#garp_refresh"]')
    wait_for(
        lambda: 0 <= browser.of("#garp_refresh", "getBoundingClientRect().top") < 900,
        PATIENCE,
        "the key is on the screen",
    )
    (pictures / "wide.png").write_bytes(browser.picture())

    browser.resize(390, 900)
    browser.call("Page.navigate", url=f"{SERVER}/first-pair.html")
    browser.shows(".md-content h1", "A first pair")
    (pictures / "phone.png").write_bytes(browser.picture())
    assert browser.of("html", "scrollWidth") <= 390

    loaded = browser.run("[...document.querySelectorAll('link, [src]')].map(each => each.href || each.src)")
    assert loaded and all(url.startswith(SERVER) for url in loaded)
