# SPDX-License-Identifier: GPL-2.0-or-later
"""The figures of the documents are those that the benchmarks and the demo have recorded."""

import json
from xml.etree import ElementTree

from labkit.bench import performance
from labkit.paths import ROOT
from release.test_demo import rows

KNOWN = json.loads(performance.RECORD.read_text())


def test_the_page_and_the_chart_are_made_from_the_record():
    assert performance.PAGE.read_text() == performance.page(KNOWN)
    assert performance.CHART.read_text() == performance.chart(KNOWN)


def test_a_lost_row_is_named_at_the_top():
    name = "browser: HTTP/1.1"
    page = performance.page(KNOWN | {"layer7": {name: KNOWN["layer7"][name] | {"ratio": 1.25}}})
    assert f"{name} (1.25)" in " ".join(page.partition("## Limits")[0].split()) and "**1.25**" in page


def test_the_readme_has_the_recorded_figures():
    readme = (ROOT / "README.md").read_text().replace("**", "")
    packet = KNOWN["kernel"]["established NAT/tcp4"]
    assert f"| {packet['ours']:,} | {packet['stock']:,} |" in readme
    for name in ("browser: HTTP/1.1 with TLS", "memory: an idle HTTP/2 connection"):
        ours, *theirs = (KNOWN["layer7"][name][proxy] for proxy in performance.PROXIES)
        assert f"| {ours:,} | {min(theirs):,} |" in readme
    drawn = ElementTree.parse(ROOT / "etc/doc/demo.svg").iter("{http://www.w3.org/2000/svg}text")
    row = rows("\n".join("".join(line.itertext()).rstrip() for line in drawn))["the master loses power"]
    assert f"| {sum(row[1:3])} of 10 | {sum(row[5:7])} of 10 |" in readme


def test_the_readme_has_the_result_of_the_soak():
    def total(*prefixes: str) -> str:
        return f"{sum(row['found'] for name, row in KNOWN['soak'].items() if name.startswith(prefixes)):,}"

    readme = " ".join((ROOT / "README.md").read_text().split())
    assert total("seconds") == "3,600" and f"an hour with {total('events')} changes and faults" in readme
    assert f"{total('sessions broken without')} of {total('IPVS sessions')} IPVS sessions" in readme
    assert f"{total('requests failed refused', 'requests failed without')} of {total('responses', 'requests failed')} requests" in readme
