# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab bench NAME --record`: puts results into etc/doc/performance.json, and writes the page and its chart from that file.

The file has for each benchmark its rows by name. A row has the cells of the benchmark and the day of the run.
"""

import datetime
import json
import re
import subprocess
import textwrap
from pathlib import Path
from xml.sax.saxutils import escape

from .. import releases, workshop
from ..machine import kernels
from ..paths import ROOT

RECORD, PAGE, CHART = (ROOT / f"etc/doc/performance.{ending}" for ending in ("json", "md", "svg"))
PROXIES = ("lvsd", "HAProxy/12", "nginx/12", "HAProxy/13", "nginx/13")
# The rows of the benchmark `kernel` that the page shows, and their titles.
KERNEL_ROWS = {
    "established NAT/tcp4": "a packet of a TCP connection, NAT", "established NAT/udp4": "a UDP packet, NAT",
    "established DR/udp4": "a UDP packet, direct routing", "established TUN/udp4": "a UDP packet, tunnel",
    "established NAT, 10000 clients/udp4": "a UDP packet, NAT, 10,000 busy clients",
    "a packet in two seconds, default settings/udp4": "a UDP packet of a quiet flow, NAT",
    "new NAT/udp4": "the first packet of a flow, NAT",
}
BENCHMARKS = ("kernel", "layer7", "soak")


def record(name: str, rows: list[dict]) -> None:
    """Rows that this run has left out stay as they are, except those of a soak."""
    known = json.loads(RECORD.read_text()) if RECORD.exists() else {}
    if name == "soak":
        known.pop(name, None)
    for row in rows:
        title = next(iter(row.values()))
        if name != "kernel" or title in KERNEL_ROWS:
            known.setdefault(name, {})[title.partition(" at ")[0] if title.startswith("p99") else title] = \
                row | {"day": str(datetime.date.today())}
    known["versions"] = _versions()
    RECORD.write_text(json.dumps(known, indent=1) + "\n")
    PAGE.write_text(page(known))
    CHART.write_text(chart(known))


def _versions() -> dict[str, str]:
    def peers(release: str) -> str:
        command = workshop.command(release, ("peers",), "dpkg-query", "-W", "-f", "${Version} ", "haproxy", "nginx-light")
        return "HAProxy {}, nginx {}".format(*(each.partition("-")[0] for each in subprocess.check_output(command, text=True).split()))

    return {"the virtual machine": f"Linux {kernels.ensure('6.1').version}",
            **{f"Debian {number}": peers(release) for number, release in enumerate(releases.SUITES, 12)},
            "processor": re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[1]}


def ratios(known: dict) -> dict[str, float]:
    """The cost of lvsd, where the best peer has 1."""
    return ({f"IPVS: {KERNEL_ROWS[name]}": row["ours/stock"] for name, row in known.get("kernel", {}).items()} |
            {name: row["ratio"] for name, row in known.get("layer7", {}).items() if row["ratio"] != "-"})


def _cell(value) -> str:
    return f"{value:,}" if isinstance(value, (int, float)) else value


def _ratio(value) -> str:
    return value if value == "-" else f"**{value:.2f}**" if round(value, 2) > 1 else f"{value:.2f}"


def _table(titles: list[str], rows) -> str:
    lines = [titles, ["---", *["--:"] * (len(titles) - 1)], *rows]
    return "".join(f"| {' | '.join(map(_cell, line))} |\n" for line in lines)


def page(known: dict) -> str:
    kernel, layer7, soak = (known.get(name, {}) for name in BENCHMARKS)
    lost = [f"{name} ({ratio:.2f})" for name, ratio in ratios(known).items() if round(ratio, 2) > 1]
    days = sorted({row["day"] for rows in (kernel, layer7, soak) for row in rows.values()})

    def per_second(prefix: str):
        return ([name.removeprefix(prefix).partition(",")[0], *(int(round(1e6 / row[proxy], -2)) for proxy in PROXIES)]
                for name, row in layer7.items() if name.startswith(prefix))

    return f"""\
<!-- `tests/lab bench NAME --record` writes this file. -->
# Performance

![The cost of lvsd in each workload, as a share of the best peer's]({CHART.name})

{textwrap.fill(f"A ratio is the cost of lvsd divided by that of the best peer in the same run. lvsd loses in: {'; '.join(lost) or 'no row'}.", 120)}

## Limits

- All traffic stays in one machine. No figure includes a real network card.
- Instructions are counted in a virtual machine, with those of the kernel. They repeat well, but say nothing of caches.
- Times come from a shared machine. Their ratios differ between runs, by a factor of two in the worst row. Measure your
  own machine before you size it.
- Every proxy has one worker, except in the row with two.

## One core

Requests a second that would use one core fully, computed from the processor time of the proxy's processes. The response
has 1 KB, and the key is ECDSA P-256. The number after a name is the release of Debian.

{_table(["", *PROXIES], per_second("one core: "))}
## One and two workers

Requests a second, with TLS and 128 clients, at which the busiest worker would use its core fully. The machine has two cores, and
the workers share them with the clients and the server. So these rates are computed from processor time, too, and were not reached.
The workers of lvsd take new connections in turn, and a connection stays with its worker. The row with two differs much between runs.

{_table(["workers", *PROXIES], per_second("workers: "))}
## IPVS

The instructions for one packet in the director. Unless a row says otherwise, one client has 64 busy flows. That is the best case
for the fast path of lvsd's module. Flows of many clients collide in its table, and a flow with less than a packet a second does not use it.

{_table(["", "lvsd's module", "the kernel's", "ratio"],
        ([KERNEL_ROWS[name], row["ours"], row["stock"], _ratio(row["ours/stock"])] for name, row in kernel.items()))}
## The HTTP proxy

Less is better in every row. A browser's request has 15 headers and 1.5 KB of cookies. `tests/bench/layer7.py` describes the
workloads, and `tests/bench/_layer7_peers.py` the tuning of the peers.

{_table(["", "unit", *PROXIES, "ratio"],
        ([row["workload"], row["unit"], *(row[proxy] for proxy in PROXIES), _ratio(row["ratio"])] for row in layer7.values()))}
## The soak

Two directors run under systemd with our module, in one emulated machine. Every few seconds something happens. The clients wait
30 s for a response, and only UDP asks again. `tests/labkit/soak` has the rules.

- An upgrade installs new files of the same version. The directors share a kernel, so a power cut replaces a network namespace.
- The last quarter replaces no process, because a new process would hide the leaks of the old one.
- A client does not know the server of a failed request. So the death of a server excuses every request that is in flight then.
- A proxy is lost when it is killed, or when the master loses its power or a cable.
- With direct routing, a killed server refuses requests until its check has failed. Its reset goes straight to the client, so
  the director cannot try another server.
- All requests are GETs. A POST can also fail on [an idle connection to a server without power](layer7.md#limits).
- The goal for memory allows a fifth more, because lvsd keeps its last 8,192 events. `tests/netns/daemon/test_memory.py` shows
  that 2,000 changes add less than 3 % after those.
- The request without an excuse reached a master that had just lost its cable to the servers, and got "No route to host".
  The backup took over 1.6 s after the loss, with adverts once a second.

{_table(["", "found", "goal"], ([name, row["found"], {True: "met", False: "**missed**", "-": ""}[row["met"]]] for name, row in soak.items()))}
## Repeat it

    tests/lab bench kernel --record
    tests/lab bench layer7 --record
    tests/lab bench soak --record

Without `--record` they only print. `tests/lab demo` measures failovers. These figures are from {" to ".join(dict.fromkeys((days[0], days[-1])))}.

""" + "".join(f"- {name}: {version}\n" for name, version in known["versions"].items())


def chart(known: dict) -> str:
    """SVG with a bar for each ratio."""
    bars, left, longest = ratios(known), 330, 420  # pixels
    unit = int(longest / max(1, *bars.values()))  # the pixels of the ratio 1
    width, height = left + longest + 50, 45 + 20 * len(bars)
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" font-family="sans-serif" font-size="13">',
           '<rect width="100%" height="100%" fill="#fff"/>',
           f'<text x="{left + unit}" y="18" text-anchor="middle">the best peer; shorter is better</text>',
           f'<path d="M{left + unit} 24V{height - 10}" stroke="#888"/>']
    for number, (name, ratio) in enumerate(bars.items()):
        top, length = 30 + 20 * number, round(unit * max(ratio, 0))
        out += [f'<text x="{left - 8}" y="{top + 12}" text-anchor="end">{escape(name)}</text>',
                f'<rect x="{left}" y="{top}" width="{length}" height="15" fill="{"#c8442f" if round(ratio, 2) > 1 else "#2f7fc8"}"/>',
                f'<text x="{left + length + 5}" y="{top + 12}">{ratio:.2f}</text>']
    return "\n".join([*out, "</svg>\n"])
