# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench compression`: the processor time for a compressed response, beside nginx at the same level.

Each proxy has one process and the same server. The text is lvsd's own guides. A time is the median of rounds that alternate between
the proxies, and includes the kernel. LVSD_BENCH_SCALE=4 divides the number of rounds.
"""

import gzip
import os
import statistics
from pathlib import Path

from labkit import packages, topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.paths import TESTS
from labkit.waiting import wait_for

HELP = "processor time for a response with gzip, beside nginx"
ROUNDS = 1 + 12 // int(os.environ.get("LVSD_BENCH_SCALE", "1"))
LEVELS = (1, 6)
REQUESTS = {2_000: 400, 20_000: 100, 300_000: 8}  # in a round, by the bytes of the response
ACCEPT = "Accept-Encoding: gzip"
NGINX = (
    "daemon off; master_process off; pid {}.pid; events {{}} http {{ access_log off; keepalive_requests 1000000; {} }}"
)
PROXY = """upstream web { server 127.0.0.1:80; keepalive 8; }
proxy_http_version 1.1; proxy_set_header Connection ""; proxy_buffers 8 64k; proxy_buffer_size 64k; gzip on; gzip_types *; gzip_vary on;
""" + "".join(
    f"server {{ listen 810{level}; gzip_comp_level {level}; location / {{ proxy_pass http://web; }} }}"
    for level in LEVELS
)
LVSD = "global.workers = 1\n" + "".join(
    f"""[virtual_service.level{level}]
address = "127.0.0.1:820{level}"
routes = [{{ servers = ["127.0.0.1:80"], compress = true, compress_level = {level} }}]
"""
    for level in LEVELS
)


def microseconds(node, pid: int, url: str, count: int) -> float:
    def used() -> int:
        return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0])

    before = used()
    assert f"{count} 2xx" in node.run(["h2load", "--h1", "-c4", f"-n{count}", "-H", ACCEPT, url]).stdout
    return (used() - before) / count / 1000


def measure(cluster) -> list[dict]:
    node, folder = cluster["d1"], cluster.directory
    text = b"".join(path.read_bytes() for path in sorted((TESTS.parent / "docs").glob("*.md")))
    for name, settings in (("server", f"server {{ listen 80; root {folder}; }}"), ("proxy", PROXY)):
        (folder / name).write_text(NGINX.format(folder / name, settings))
        node.start(name, ["nginx", "-c", folder / name])
    director = Director(node, LVSD).start()

    def packed_size(url: str, size: int) -> int:
        node.run(["curl", "-sf", "--noproxy", "*", "-H", ACCEPT, "-o", folder / "got", url])
        assert gzip.decompress((folder / "got").read_bytes()) == text[:size]
        return (folder / "got").stat().st_size

    rows = []
    for size, count in REQUESTS.items():
        (folder / str(size)).write_bytes(text[:size])
        for level in LEVELS:
            urls = [f"http://127.0.0.1:{port + level}/{size}" for port in (8100, 8200)]
            sizes = wait_for(lambda: [packed_size(url, size) for url in urls], 30, "both compress")
            pids = int((folder / "proxy.pid").read_text()), director.children("lvsd-proxy")[0]
            rounds = [[microseconds(node, pid, url, count) for pid, url in zip(pids, urls)] for _ in range(ROUNDS)]
            theirs, ours = map(statistics.median, zip(*rounds))
            rows.append(
                {
                    "case": f"{size // 1000} KB at level {level}",
                    "nginx us": round(theirs),
                    "lvsd us": round(ours),
                    "ratio": round(ours / theirs, 3),
                    "at most": 1.0,
                    "nginx bytes": sizes[0],
                    "lvsd bytes": sizes[1],
                }
            )
    return rows


def run(ctx) -> list[dict]:
    packages.ensure("test", "compare")
    with Cluster(topology.dr(directors=1, servers=1, clients=1)) as cluster:
        return measure(cluster)
