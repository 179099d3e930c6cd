# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab bench NAME --record`: puts results into docs/performance.json, and writes the page and its chart from that file.

The file has for each benchmark its rows by name. A row has the cells of the benchmark and the day of the run.
The words of the page are in performance.md.in. The README's figures are written, too.
"""

import datetime
import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from xml.sax.saxutils import escape

from .. import releases, workshop
from ..machine import kernels
from ..paths import ROOT

RECORD, PAGE, CHART = (ROOT / f"docs/performance.{ending}" for ending in ("json", "md", "svg"))
README, TEMPLATE = ROOT / "README.md", Path(__file__).with_name("performance.md.in")
PROXIES = ("lvsd/12", "HAProxy/12", "nginx/12", "lvsd/13", "HAProxy/13", "nginx/13")
SHORT, VISIT, IDLE = "whole TCP, 10 packets, NAT", "whole: an HTTPS visit", "memory: an idle HTTP/2 connection"
# The rows of the benchmark `kernel` that the page shows, and their titles.
KERNEL_ROWS = {
    SHORT: "whole: TCP, 10 packets, NAT",
    f"{SHORT}/virtio": "whole: TCP, 10 packets, NAT, with the driver",
    **{
        f"{SHORT}, {more}": f"whole: TCP, 10 packets, NAT, {more}"
        for more in ("IPv6", "Linux 6.12", "sync", "firewall", "policy rules")
    },
    "whole TCP, 10 packets, full NAT": "whole: TCP, 10 packets, full NAT",
    "whole TCP, 26 packets, NAT": "whole: TCP, 26 packets, NAT",
    "whole UDP, 2 packets, NAT": "whole: a UDP query, NAT",
    "whole TCP, 10 packets, DR": "whole: TCP, 10 packets, direct routing",
    "whole TCP, 26 packets, DR": "whole: TCP, 26 packets, direct routing",
    "whole UDP, 2 packets, DR": "whole: a UDP query, direct routing",
    "established NAT/tcp4": "busy: TCP, NAT",
    "established NAT/udp4": "busy: UDP, NAT",
    "established NAT/virtio": "busy: UDP, NAT, with the driver",
    "established DR/udp4": "busy: UDP, direct routing",
    "established TUN/udp4": "busy: UDP, tunnel",
    "among 131072 flows, heavy tail": "packet: among 131,072 flows with a heavy tail, NAT",
    "among 131072 flows, all quiet": "packet: among 131,072 quiet flows, NAT",
    "whole SYN flood, NAT": "packet: a SYN of a flood and its answer, before the filter starts",
    "other traffic, default settings/udp4": "packet: not for IPVS, only routed",
}
# The costs in the summary. The README has them, too.
HEADLINES = {
    f"{SHORT}/virtio": "instructions for a whole short TCP connection through NAT",
    VISIT: "µs of processor time for a whole HTTPS visit",
    IDLE: "KB for an idle HTTP/2 connection",
}
BENCHMARKS = ("kernel", "layer7", "soak", "availability")


def record(name: str, rows: list[dict]) -> None:
    """Rows that this run has left out stay as they are, except those of a soak and of `availability`."""
    known = json.loads(RECORD.read_text())
    if name in ("soak", "availability"):
        known.pop(name, None)
    for row in rows:
        title = next(iter(row.values()))
        if name != "kernel" or title in KERNEL_ROWS:
            known.setdefault(name, {})[title.partition(" at ")[0] if title.startswith("p99") else title] = row | {
                "day": str(datetime.date.today())
            }
    if name != "availability":  # its rows have its versions
        known["versions"] = _versions()
    RECORD.write_text(json.dumps(known, indent=1) + "\n")
    README.write_text(readme(known, README.read_text()))
    PAGE.write_text(page(known))
    CHART.write_text(chart(known))


def _versions() -> dict[str, str]:
    def peers(release: str) -> str:
        command = workshop.command(
            release, ("peers",), "dpkg-query", "-W", "-f", "${Version} ", "haproxy", "nginx-light"
        )
        return "HAProxy {}, nginx {}".format(
            *(each.partition("-")[0] for each in subprocess.check_output(command, text=True).split())
        )

    return {
        "the virtual machine": f"Linux {kernels.ensure('6.1').version}",
        **{f"Debian {number}": peers(release) for number, release in enumerate(releases.SUITES, 12)},
        "processor": re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[1],
    }


def worst_pair(cells: dict) -> tuple[float, float]:
    """The costs of lvsd and of the best peer on the same release of Debian: on that release where lvsd compares worse."""
    costs = {column: cells[column] for column in PROXIES if cells.get(column, "-") != "-"}
    pairs = [
        (costs[ours], min(costs[peer] for peer in peers if peer in costs))
        for ours, *peers in (PROXIES[:3], PROXIES[3:])
        if ours in costs
    ]
    return max(pairs, key=lambda pair: pair[0] / pair[1] if pair[1] else pair[0])


@dataclass(frozen=True)
class Result:
    title: str
    unit: str
    ours: float
    theirs: float
    ratio: float | str  # "-" if the peer's cost is 0

    def cells(self) -> list:
        return [self.ours, self.theirs, _ratio(self.ratio)]

    def is_lost(self) -> bool:
        return self.ours > 0 if self.ratio == "-" else round(self.ratio, 2) > 1


def results(known: dict) -> dict[str, Result]:
    return {
        name: Result(title, "instructions", row["ours"], row["stock"], row["ours"] / row["stock"])
        for name, title in KERNEL_ROWS.items()
        if (row := known["kernel"].get(name))
    } | {
        name: Result(row["workload"], row["unit"], *worst_pair(row), row["ratio"])
        for name, row in known["layer7"].items()
    }


def headlines(known: dict) -> dict[str, Result]:
    """Returns the rows of the summary by their titles. The seconds without service matter most, and come first."""
    mixes = [known["availability"][f"all of the {mix} mix"] for mix in ("first", "second")]
    faults, ours, theirs = (
        round(sum(mix[column] for mix in mixes)) for column in ("faults", "lvsd_unserved_s", "peer_unserved_s")
    )
    title = f"seconds without service in {faults} faults and maintenance jobs"

    costs = results(known)
    return {
        title: Result(title, "s", ours, theirs, ours / theirs),
        **{title: costs[name] for name, title in HEADLINES.items()},
    }


def readme(known: dict, text: str) -> str:
    for title, result in headlines(known).items():
        text = re.sub(
            rf"(?m)^\| {re.escape(title)} \|.*?\|.*?\|",
            f"| {title} | {result.ours:,} | {result.theirs:,} |",
            text,
        )
    return text


def _cell(value) -> str:
    return f"{value:,}" if isinstance(value, (int, float)) else value


def _ratio(value) -> str:
    return value if value == "-" else f"**{value:.2f}**" if round(value, 2) > 1 else f"{value:.2f}"


def _table(titles: list[str], rows) -> str:
    lines = [titles, ["---", *["--:"] * (len(titles) - 1)], *rows]
    return "\n".join(f"| {' | '.join(map(_cell, line))} |" for line in lines)


def _availability(rows: list[dict]) -> str:
    if not rows:
        return "No run is recorded yet."

    def of_each_program(row: dict, ending: str) -> list:
        return [row[f"{program}_{ending}"] for program in ("lvsd", "witness", "peer")]

    def by_kind(title: str, ending: str) -> str:
        return _table(
            [title, "faults", "lvsd", "with a witness", "the peer"],
            ([row["kind"], row["faults"], *of_each_program(row, ending)] for row in rows if "kind" in row),
        )

    targets = _table(
        ["", "found", "goal", ""],
        (
            [row["target"], row["found"], row["goal"], "met" if row["met"] else "**missed**"]
            for row in rows
            if "target" in row
        ),
    )
    versions = ", ".join(f"{row['program']} {row['version']}" for row in rows if "version" in row)
    paragraphs = [
        targets,
        by_kind("seconds without service, in sum", "unserved_s"),
        "<details><summary>Lost sessions, and two holders</summary>",
        by_kind("sessions lost, of one in each fault", "sessions"),
        by_kind("seconds with two holders, in sum", "two_s"),
        "</details>",
        f"These figures are from {rows[0]['day']}, with {versions}.",
    ]
    return "\n\n".join(paragraphs)


def page(known: dict) -> str:
    found, soak = results(known), known["soak"]
    days = sorted({row["day"] for name in ("kernel", "layer7", "soak") for row in known[name].values()})

    def module(prefix: str) -> str:
        return _table(
            ["instructions", "lvsd's module", "the kernel's", "ratio"],
            (
                [each.title.removeprefix(prefix), *each.cells()]
                for name, each in found.items()
                if name in KERNEL_ROWS and each.title.startswith(prefix)
            ),
        )

    def proxy(*prefixes: str) -> str:
        rows = [row for prefix in prefixes for name, row in known["layer7"].items() if name.startswith(prefix)]
        columns = [column for column in PROXIES if any(row[column] != "-" for row in rows)]
        return _table(
            ["", "ratio", "unit", *columns],
            (
                [
                    row["workload"].removeprefix("whole: "),
                    _ratio(row["ratio"]),
                    row["unit"],
                    *(row[column] for column in columns),
                ]
                for row in rows
            ),
        )

    def total(*prefixes: str) -> int:
        return sum(row["found"] for name, row in soak.items() if name.startswith(prefixes))

    return TEMPLATE.read_text().format(
        summary=_table(
            ["less is better", "lvsd", "the best peer", "ratio"],
            ([title, *result.cells()] for title, result in headlines(known).items()),
        ),
        connections=module("whole: "),
        busy=module("busy: "),
        packets=module("packet: "),
        visits=proxy("whole"),
        requests=proxy("browser", "small"),
        haproxy=proxy("p99"),
        others=proxy("gRPC", "bulk", "far", "memory", "certificates", "burst", "workers", "late"),
        losses=_table(
            ["", "unit", "lvsd", "the best peer", "ratio"],
            ([each.title, each.unit, *each.cells()] for each in found.values() if each.is_lost()),
        ),
        availability=_availability(list(known.get("availability", {}).values())),
        minutes=total("seconds") // 60,
        events=total("events"),
        failovers=total("failovers"),
        sessions=total("IPVS sessions"),
        broken=total("sessions broken without"),
        requests_sent=total("responses", "requests failed"),
        failed=total("requests failed"),
        missed=total("requests failed refused", "requests failed without"),
        writes=total("responses: POST", "responses: Redis"),
        bad_writes=total("writes"),
        two_masters=total("times with two masters"),
        soak=_table(
            ["", "found", "goal"],
            (
                [name, row["found"], {True: "met", False: "**missed**", "-": ""}[row["met"]]]
                for name, row in soak.items()
            ),
        ),
        days=" to ".join(dict.fromkeys((days[0], days[-1]))),
        versions="\n".join(f"- {name}: {version}" for name, version in known["versions"].items()),
    )


def chart(known: dict) -> str:
    """SVG with a bar for each whole workload."""
    bars = {
        each.title.removeprefix("whole: "): each.ratio
        for each in results(known).values()
        if each.title.startswith("whole")
    }
    left, longest = 290, 420  # pixels
    unit = int(longest / max(1, *bars.values()))  # the pixels of the ratio 1
    width, height = left + longest + 110, 45 + 20 * len(bars)
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" font-family="sans-serif" font-size="13">',
        '<rect width="100%" height="100%" fill="#fff"/>',
        f'<text x="{left + unit}" y="18" text-anchor="middle">the best peer; shorter is better</text>',
        f'<path d="M{left + unit} 24V{height - 10}" stroke="#888"/>',
    ]
    for number, (name, ratio) in enumerate(bars.items()):
        top, length = 30 + 20 * number, round(unit * ratio)
        out += [
            f'<text x="{left - 8}" y="{top + 12}" text-anchor="end">{escape(name)}</text>',
            f'<rect x="{left}" y="{top}" width="{length}" height="15" fill="{"#c8442f" if round(ratio, 2) > 1 else "#2f7fc8"}"/>',
            f'<text x="{left + length + 5}" y="{top + 12}">{ratio:.2f}</text>',
        ]
    return "\n".join([*out, "</svg>\n"])
