# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench cluster`: how soon a drain holds on the other director, and an apply on two directors beside a local one.

The services have `forward = "proxy"` and five servers each, so this needs no IPVS. Both directors share the processors of this
machine. Times are those of the whole command `lvsctl`, which returns when the other director has the change on its disk. Each apply
changes every service.
"""

import statistics
import time

from labkit.cluster import Cluster
from labkit.director import make_members
from labkit.routers import DIRECTORS, VIP, config

HELP = "time of a drain and of an apply on two directors, beside the same on one"
ROUNDS = 11


def services(count: int, seconds: int) -> str:
    return config(
        100,
        interval="1s",
        more="".join(
            f'[virtual_service.s{n}]\naddress = "{VIP}:{10000 + n}"\nforward = "proxy"\ndrain_timeout = "{seconds}s"\n'
            f'servers = {[f"10.{n // 250}.{n % 250}.{host}:80" for host in range(1, 6)]}\n'
            for n in range(count)
        ),
    )


def milliseconds(member, *words) -> float:
    time.sleep(0.5)  # both have finished the work of the last command
    begun = time.monotonic()
    member.lvsctl(*words)
    return 1000 * (time.monotonic() - begun)


def run(ctx) -> list[dict]:
    rows = []
    for count in (10, 1000):
        with Cluster(DIRECTORS) as cluster:
            first, second = make_members([cluster["d1"], cluster["d2"]], services(count, 60))
            first.wait_routers("master", 60)
            took = {(command, scope): [] for command in ("drain", "apply") for scope in ("--local", "")}
            for number in range(2 * ROUNDS):
                ctx.say(f"{count} services: round {number + 1} of {2 * ROUNDS}")
                scope = ["--local"][: number % 2]
                took["drain", "".join(scope)].append(milliseconds(first, "drain", "s0/10.0.0.1:80", *scope))
                assert bool(second.json("servers", "--service", "s0")[0]["overrides"]) != bool(scope)
                first.lvsctl("undrain", "s0/10.0.0.1:80")
                first.config.write_text(services(count, 61 + number))
                took["apply", "".join(scope)].append(milliseconds(first, "apply", *scope))
            for command in ("drain", "apply"):
                local, both = statistics.median(took[command, "--local"]), statistics.median(took[command, ""])
                rows.append(
                    {
                        "services": count,
                        "command": command,
                        "local_ms": round(local, 1),
                        "both_ms": round(both, 1),
                        "slowest_ms": round(max(took[command, ""]), 1),
                        "ratio": round(both / local, 2),
                    }
                )
    return rows
