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


def section(page: str, title: str) -> str:
    return page.split(f"\n## {title}\n")[1].partition("\n## ")[0]


def test_a_lost_row_is_among_the_losses():
    def losses(ratio: float) -> str:
        rows = KNOWN["layer7"] | {performance.VISIT: KNOWN["layer7"][performance.VISIT] | {"ratio": ratio}}
        return section(performance.page(KNOWN | {"layer7": rows}), "Where lvsd loses")

    assert performance.VISIT in losses(7.25) and "**7.25**" in losses(7.25)
    assert performance.VISIT not in losses(0.9)


def test_a_missed_target_of_availability_is_shown():
    sums = {title: row for title, row in KNOWN["availability"].items() if title.startswith("all of the")}

    def availability(is_met: bool) -> str:
        row = {"target": "two holders", "found": "7 of 10", "goal": "0", "met": is_met, "day": "2027-01-04"}
        return section(performance.page(KNOWN | {"availability": sums | {"two holders": row}}), "Availability")

    assert "| two holders | 7 of 10 | 0 | **missed** |" in availability(False)
    assert "missed" not in availability(True)


def test_the_release_on_which_lvsd_compares_worse_counts():
    assert performance.worst_pair(dict(zip(performance.PROXIES, (10, 20, 12, 9, 8, 30)))) == (9, 8)
    assert performance.worst_pair({"lvsd/12": 1, "HAProxy/12": 2, "nginx/12": "-"}) == (1, 2)


def test_no_cost_is_negative():
    assert [each for each in performance.results(KNOWN).values() if min(each.ours, each.theirs) < 0] == []


def test_the_readme_has_the_recorded_figures():
    readme = performance.README.read_text().replace("**", "")
    for title, result in performance.headlines(KNOWN).items():
        assert f"| {title} | {result.ours:,} | {result.theirs:,} |" in readme

    drawn = ElementTree.parse(ROOT / "docs/demo.svg").iter("{http://www.w3.org/2000/svg}text")
    row = rows("\n".join("".join(line.itertext()).rstrip() for line in drawn))["the master loses power"]
    assert f"| {sum(row[1:3])} of 10 | {sum(row[5:7])} of 10 |" in readme


def test_the_readme_links_to_the_result_of_the_soak():
    def total(*prefixes: str) -> str:
        return f"{sum(row['found'] for name, row in KNOWN['soak'].items() if name.startswith(prefixes)):,}"

    assert "performance.md#the-soak" in performance.README.read_text()
    soak = section(performance.PAGE.read_text(), "The soak")
    assert (
        f"for {KNOWN['soak']['seconds']['found'] // 60} minutes, through {total('events')} changes and faults" in soak
    )
    assert f"{total('sessions broken without')} of {total('IPVS sessions')} IPVS sessions" in soak
    assert f"{total('requests failed')} of {total('responses', 'requests failed')} requests" in soak
