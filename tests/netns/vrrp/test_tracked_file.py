# SPDX-License-Identifier: GPL-2.0-or-later
"""A tracker is a check, so `file = F` and a check of the kind file mean the same."""

from labkit import topology
from labkit.director import Member
from labkit.routers import router
from labkit.waiting import wait_for

# Each text has another result than the one before it.
TEXTS = {"failed\n": False, "1\n": True, "stopped\n": False, "\n": True, "0\n": False, "": True, "down # disk": False}


def test_both_trackers_of_a_file_agree_and_an_unknown_word_is_reported(make_cluster):
    cluster = make_cluster(topology.dr(directors=1, servers=0, clients=0))
    file = cluster.directory / "state"
    file.write_text("unheard-of\n")

    config = f'[tracker.plain]\nfile = "{file}"\n[tracker.checked]\ncheck = {{ kind = "file", path = "{file}" }}\n'
    for vrid, name in enumerate(("plain", "checked"), 51):
        config += router(name, vrid, [f"10.77.0.{vrid + 100}/24"], interval="100ms", extra=f'track = ["{name}"]')
    director = Member(cluster["d1"], config).start()

    def write(text: str) -> None:
        file.with_suffix(".new").write_text(text)
        file.with_suffix(".new").replace(file)

    def wait_reported() -> None:
        wait_for(lambda: "expected up, down" in director.evidence("driver"), 20, "the word is reported")

    director.wait_routers("master")
    wait_reported()

    for text, is_up in TEXTS.items():
        write(text)
        director.wait_routers("master" if is_up else "fault")
    wait_for(lambda: not director.evidence("driver"), 20, "the alert ends")

    write("unheard-of\n")
    wait_reported()
    director.wait_routers("fault")
