# SPDX-License-Identifier: GPL-2.0-or-later
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from labkit import topology
from labkit.cluster import Cluster
from labkit.demo import summary
from labkit.demo.directors import Haproxy, Keepalived, Lvsd
from labkit.demo.display import Display
from labkit.demo.story import OF_MASTER, RATE, CheckedStory, Story
from labkit.demo.streams import EACH

# For each forwarding method: its name, the network, and the peer that does the same job.
METHODS = {
    "fullnat": ("full NAT, unchanged servers", topology.one_armed, Haproxy),
    "dr": ("direct routing", topology.dr, Keepalived),
    "nat": ("NAT", topology.nat, Keepalived),
}

OPENING = f"""
                                 +-- d1, master --+     +-- s1
  client --> virtual address ----+                +-----+-- s2
                                 +-- d2, backup --+     +-- s3

Two directors run lvsd in front of three web servers. The client sends {RATE}
requests a second, and has {EACH} downloads and {EACH} Redis sessions open on s1.
Both directors have the README's file, with these servers and services. Its
timers are the defaults, so a failover takes 2.6 to 3.6 s (`advert_interval`).
We start them, break one thing after another, and see what the client notices."""
IF_BUSY = "\nThe demo measures real time. If this computer is busy or slow, add --icount."


@contextmanager
def _story(telling, kind, forward: str):
    with Cluster(METHODS[forward][1](directors=2, servers=3, clients=1)) as cluster:
        story = telling(cluster, kind, forward, Display(sys.stdout.isatty()))
        try:
            yield story
        except (AssertionError, OSError, ValueError, subprocess.SubprocessError) as error:
            story.display.end()
            print(f"\nFAILED: {error}\n\n{cluster.logs()}\n{IF_BUSY}", flush=True)
            raise SystemExit(1) from None
        finally:
            story.stop()


def _sum_up(ours: CheckedStory, ipvs: str, picture: str, peer: Story | None = None, versions: str = "") -> None:
    module = "its own" if ipvs == "bundled" else "the kernel's"
    setting = (
        f"lvsd with {module} IPVS module ({METHODS[ours.master.forward][0]}){versions and ' beside ' + versions}. "
        f"Each event meets {RATE} requests a second, {EACH} downloads and {EACH} Redis sessions."
    )
    stories = [story for story in (ours, peer) if story]
    notes = [story.master.why_broken for story in stories if story.streams.broken()]
    if any(trial.requests for trial in ours.trials[:OF_MASTER]):
        notes.append("A takeover resets a connection that is too new for the other director to know.")
    if any(trial.requests for trial in ours.trials[OF_MASTER:]):
        notes.append("IPVS cannot repeat a request that a dying server has accepted.")
    screen = summary.lines(setting, {story.master.name: story.trials for story in stories}, notes, ours.checks)
    print("\n" + summary.text(screen, sys.stdout.isatty()), flush=True)
    if picture:
        Path(picture).write_text(summary.picture(screen))


def main(ipvs: str, forward: str, picture: str, *flags: str) -> int:
    print(OPENING, flush=True)
    peer, versions = None, ""
    with _story(CheckedStory, Lvsd, forward) as ours:
        ours.tell()
        if "--keep" in flags:
            ours.watcher.stop()
            _sum_up(ours, ipvs, picture)
            _shell(ours.cluster)
    if "--compare" in flags:
        kind = METHODS[forward][2]
        print(f"\nFor comparison, the same happens to {kind.name}.", flush=True)
        with _story(Story, kind, forward) as peer:
            peer.tell()
            versions = peer.master.versions()
    if "--keep" not in flags:
        _sum_up(ours, ipvs, picture, peer, versions)
    if not all(check.good for check in ours.checks):
        print(IF_BUSY)
        return 1
    if not flags:
        print(
            "\nNext: --keep leaves you a shell in this cluster, and --compare does the same\n"
            f"to {METHODS[forward][2].name}."
        )
    return 0


def _shell(cluster: Cluster) -> None:
    """A shell in which the name of a node runs a command there: `d1 ip addr`."""
    startup = cluster.directory / "bashrc"
    lines = [f'{name}() {{ ip netns exec {node.namespace} "$@"; }}' for name, node in cluster.nodes.items()]
    lines += [
        f'lvsctl_{node.name}() {{ lvsctl --socket {node.directory}/lvsd.sock "$@"; }}'
        for node in cluster.with_role(topology.DIRECTOR)
    ]
    lines.append("PS1='cluster# '")
    startup.write_text("\n".join(lines) + "\n")
    print(
        f"\nThe cluster runs on. A node's name runs a command in it: `d1 ip addr`, `c1 curl http://"
        f"{cluster.topology.vip}/`.\n`lvsctl_d1 status` asks a director. Files and logs: {cluster.directory}. "
        "`exit` ends everything.\n",
        flush=True,
    )
    subprocess.run(["bash", "--rcfile", startup, "-i"], cwd=cluster.directory)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
