# SPDX-License-Identifier: GPL-2.0-or-later
import os
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

sys.path[0] = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from labkit import topology  # noqa: E402 (the path comes first)
from labkit.cluster import Cluster  # noqa: E402
from labkit.demo import summary  # noqa: E402
from labkit.demo.directors import Haproxy, Keepalived, Lvsd  # noqa: E402
from labkit.demo.display import Display  # noqa: E402
from labkit.demo.story import CheckedStory, Story  # noqa: E402
from labkit.demo.streams import EACH  # noqa: E402
from labkit.waiting import NotInTime  # noqa: E402

# For each forwarding method: its name, the network, and the peer that does the same job.
METHODS = {"fullnat": ("full NAT, unchanged servers", topology.one_armed, Haproxy),
           "dr": ("direct routing", topology.dr, Keepalived), "nat": ("NAT", topology.nat, Keepalived)}


@contextmanager
def _story(telling, kind, forward: str):
    with Cluster(METHODS[forward][1](directors=2, servers=3, clients=1)) as cluster:
        story = telling(cluster, kind, forward, Display(sys.stdout.isatty()))
        try:
            yield story
        except NotInTime as late:
            story.display.end()
            print(f"\nFAILED: {late}\n\n{cluster.logs()}", flush=True)
            raise SystemExit(1) from None
        finally:
            story.stop()


def _sum_up(ours: CheckedStory, ipvs: str, peer: Story | None = None, versions: str = "") -> list[summary.Line]:
    module = "its own" if ipvs == "bundled" else "the kernel's"
    setting = (f"lvsd with {module} IPVS module ({METHODS[ours.master.forward][0]}){versions and ' beside ' + versions}. "
               f"Each event meets {ours.load.rate} requests a second, {EACH} downloads and {EACH} Redis sessions.")
    stories = [story for story in (ours, peer) if story]
    notes = [story.master.why_broken for story in stories if story.streams.broken()]
    if any(failure.accepted for failure in ours.load.failures):
        notes.append("IPVS cannot repeat a request that a dying server has accepted.")
    screen = summary.lines(setting, {story.master.name: story.trials for story in stories}, notes, ours.checks)
    print("\n" + summary.text(screen, sys.stdout.isatty()), flush=True)
    return screen


def main(ipvs: str, forward: str, picture: str, keep: bool) -> int:
    with _story(CheckedStory, Lvsd, forward) as ours:
        ours.tell()
        if keep:
            ours.watcher.stop()
            _sum_up(ours, ipvs)
            _shell(ours.cluster)
    if not keep:
        print("\nFor comparison, the same happens to the usual programs.\n", flush=True)
        with _story(Story, METHODS[forward][2], forward) as peer:
            peer.tell(ours.load.rate)
            versions = peer.master.versions()
        screen = _sum_up(ours, ipvs, peer, versions)
        if picture:
            Path(picture).write_text(summary.picture(screen))
    return 0 if all(check.good for check in ours.checks) else 1


def _shell(cluster: Cluster) -> None:
    """A shell in which the name of a node runs a command there: `d1 ip addr`."""
    startup = cluster.directory / "bashrc"
    lines = [f'{name}() {{ ip netns exec {node.namespace} "$@"; }}' for name, node in cluster.nodes.items()]
    lines += [f"lvsctl_{node.name}() {{ lvsctl --socket {node.directory}/lvsd.sock \"$@\"; }}"
              for node in cluster.with_role(topology.DIRECTOR)]
    lines.append("PS1='cluster# '")
    startup.write_text("\n".join(lines) + "\n")
    print(f"\nThe cluster runs on. A node's name runs a command in it: `d1 ip addr`, `c1 curl http://"
          f"{cluster.topology.vip}/`.\n`lvsctl_d1 status` asks a director. Files and logs: {cluster.directory}. "
          "`exit` ends everything.\n", flush=True)
    subprocess.run(["bash", "--rcfile", startup, "-i"], cwd=cluster.directory)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:4], "--keep" in sys.argv[4:]))
