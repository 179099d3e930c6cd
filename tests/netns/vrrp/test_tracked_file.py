# SPDX-License-Identifier: GPL-2.0-or-later
"""A tracker is a check, so `file = F` and a check of the kind file mean the same."""

from labkit import topology
from labkit.director import Member
from labkit.routers import router
from labkit.waiting import wait_for

# Each text has another result than the one before it.
TEXTS = {"failed\n": False, "1\n": True, "stopped\n": False, "\n": True, "0\n": False, "": True, "down # disk": False}
TEXTS |= {"0%": True, "down maint": False, "UP": True, "drain": False, "ready": True, "DOWN": False}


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

    file.unlink()
    wait_for(lambda: "no such file" in director.lvsctl("routers", "plain").stdout, 20, "the reason follows")

    write("unheard-of\n")
    wait_reported()
    director.wait_routers("master")


def tracking(cluster, file) -> Member:
    """Returns a director that is master while the tracker of this file is up."""
    config = f'[tracker.t]\nfile = "{file}"\n'
    config += router("r", 51, ["10.77.0.151/24"], interval="100ms", extra='track = ["t"]')
    director = Member(cluster["d1"], config).start()
    director.wait_routers("master")
    return director


def test_a_change_counts_although_the_writer_keeps_the_file_open(make_cluster):
    """inotify reports no close then, and none for a file in /sys or on NFS."""
    cluster = make_cluster(topology.dr(directors=1, servers=0, clients=0))
    file = cluster.directory / "state"

    with open(file, "wb", buffering=0) as writer:
        writer.write(b"1\n")
        director = tracking(cluster, file)

        writer.seek(0)
        writer.write(b"0\n")
        director.wait_routers("fault")


def test_a_file_that_cannot_be_read_is_down(make_cluster):
    cluster = make_cluster(topology.dr(directors=1, servers=0, clients=0))
    file, loop = cluster.directory / "state", cluster.directory / "loop"
    file.write_text("up\n")
    director = tracking(cluster, file)

    loop.symlink_to(file)
    loop.replace(file)
    director.wait_routers("fault")


def test_trackers_run_in_a_rootless_container(make_cluster):
    """Its user namespace has one user, so lvsd-checker cannot become another one."""
    cluster = make_cluster(topology.dr(directors=1, servers=0, clients=0))
    config = '[tracker.t]\nprocess = "lvsd"\n'
    config += router("r", 51, ["10.77.0.151/24"], interval="100ms", extra='track = ["t"]')
    director = Member(cluster["d1"], config)

    network = "ip link add eth0 up type veth peer eth1 && ip link set eth1 up && ip address add 10.77.0.2/24 dev eth0"
    container = ["unshare", "--map-root-user", "--net", "sh", "-c", f'{network} && exec "$@"', "sh"]
    lvsd = ["lvsd", "--config", director.config, "--socket", director.socket, "--state-dir", director.state]
    director.process = director.node.start("lvsd", [*container, *lvsd])

    try:
        director.wait_routers("master")
    finally:
        director.stop()  # the lab ends only the processes in its own namespaces
