# SPDX-License-Identifier: GPL-2.0-or-later
"""No key lets a user reach a file of root. Each key that names a file gets a user's folder with a link to a marker.

The keys come from the JSON schema. The kernel says whether lvsd has used the marker, and a link of root is the control."""

import ctypes
import json
import os
import select
import shutil
import subprocess

import pytest

from _bus import DEADLINE, directory  # noqa: F401
from _keys import PROGRAMS, file_with_tables, text_keys
from labkit import routers
from labkit.director import Member
from labkit.waiting import wait_for

FIXTURES = [directory]

IN_ACCESS, IN_MODIFY, IN_ATTRIB, IN_CREATE = 0x1, 0x2, 0x4, 0x100
# The schema does not say that these take paths.
OTHER_FILE_KEYS = {"include", "certificates", "error_pages", "deny", "webroot"}
# These tables repeat the rows of others.
REPEATING = {"service_defaults", "director"}


def file_keys() -> list[tuple[str, str, dict]]:
    """(table, key, schema). `dns_hook` and the file of a provider are left out, because root never uses them."""
    schema = json.loads(subprocess.check_output(["lvsd", "--print-schema"]))
    witness = schema["properties"]["cluster"]["properties"]["witness"]["properties"]
    keys = [*text_keys(), *(("cluster.witness", key, about) for key, about in witness.items())]

    def names_file(key, about):
        return about.get("pattern") == "^/" or "absolute" in about.get("description", "") or key in OTHER_FILE_KEYS

    return [
        (table, key, about)
        for table, key, about in keys
        if names_file(key, about)
        and table not in REPEATING
        and key != "dns_hook"
        and (table, key) != ("provider", "path")
    ]


def config_with(table: str, key: str, about: dict, link) -> str:
    """`link` leads to the folder of the marker."""
    path = {"webroot": f"{link}", "listen": f"{link}/socket", "error_pages": f"503: {link}/marker"}.get(
        key, f"{link}/marker"
    )
    setting = {key: path if about.get("type") == "string" else [path]}

    if key in PROGRAMS and table in ("tracker", "check script"):
        setting["user"] = "root"
    if table == "cluster.witness":
        setting |= {"etcd": ["https://192.0.2.9:2379"], "user": "lvsd"}
    if key == "access_log_file":
        setting["access_log"] = "text"

    text = file_with_tables([(table, setting), ("notify", {"user": "root"})])
    return (
        text.replace("[virtual_router.web]\n", '[virtual_router.web]\ntrack = ["n0"]\n') if table == "tracker" else text
    )


class Marker:
    """A file in a private folder of root, and a link to that folder in the folder of a user."""

    def __init__(self, top):
        self.private, self.app = top / "private", top / "app"
        self.private.mkdir(0o700, parents=True)
        top.chmod(0o755)
        (self.private / "marker").write_text("#!/bin/sh\n")
        (self.private / "marker").chmod(0o755)

        self.app.mkdir(0o755)
        self.link = self.app / "link"
        self.link.symlink_to(self.private)
        shutil.chown(self.app, "daemon")

        libc = ctypes.CDLL(None)
        self.events = os.fdopen(libc.inotify_init1(os.O_CLOEXEC), "rb")
        assert (
            libc.inotify_add_watch(
                self.events.fileno(), bytes(self.private), IN_ACCESS | IN_MODIFY | IN_ATTRIB | IN_CREATE
            )
            >= 0
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.events.close()

    def is_used(self) -> bool:
        return bool(select.select([self.events], [], [], 0)[0])

    def give_link_to_root(self):
        shutil.chown(self.app, "root")


def try_in_daemon(node, text: str, marker: Marker, name: str):
    def after_a_request(condition):
        node.run(["curl", "--silent", "--max-time", "1", "http://127.0.0.1:9000/marker"], check=False)
        return condition()

    def has_refused():
        said = director.log() + json.dumps(director.status())
        return (
            marker.is_used() or f"can change {marker.app}" in said or "cannot read the file: Permission denied" in said
        )

    director = Member(node, text).start()
    wait_for(lambda: after_a_request(has_refused), DEADLINE, f"lvsd refuses {name}")
    director.stop()
    assert not marker.is_used(), name

    marker.give_link_to_root()
    director.start()
    wait_for(lambda: after_a_request(marker.is_used), DEADLINE, f"lvsd follows a link of root for {name}")
    director.stop()
    shutil.rmtree(director.state)


@pytest.fixture
def node(directory, make_cluster):
    return make_cluster(routers.DIRECTORS)["d1"]


def test_no_key_follows_the_link_of_a_user(directory, node):
    keys = file_keys()
    assert {key for _, key, _ in keys} >= {
        *OTHER_FILE_KEYS,
        "path",
        "file",
        "key_file",
        "password_file",
        "access_log_file",
        "claim",
    }
    config = node.directory / "draft.toml"
    check = ["lvsd", "--check", "--lenient", "--config", config]

    for number, (table, key, about) in enumerate(keys):
        name = f"`{key}` of [{table}]"
        with Marker(directory / str(number)) as marker:
            config.write_text(config_with(table, key, about, marker.link))
            checked = node.run(check, check=False)
            assert not marker.is_used(), name
            assert f"can change {marker.app}" in checked.stderr, name

            # The parser has read the file of any other key, and of `ca_file`, which only an order of ACME needs again.
            if checked.returncode == 0 and key != "ca_file":
                try_in_daemon(node, config.read_text(), marker, name)
            else:
                marker.give_link_to_root()
                node.run(check, check=False)
                assert marker.is_used(), name


def test_a_program_that_becomes_unsafe_stops_and_the_master_stays(directory, node):
    program = directory / "ready"
    program.write_text("#!/bin/sh\n")
    program.chmod(0o755)
    tracker = (
        f'[tracker.ready]\nscript = ["/bin/sh", "{program}"]\nuser = "root"\ninterval = "100ms"\ntimeout = "20s"\n'
    )
    director = Member(node, routers.config(150, extra='track = ["ready"]', more=tracker)).start()
    director.wait_routers("master")

    shutil.chown(program, "daemon")
    wait_for(
        lambda: f"another user can change {program}" in director.evidence("driver"),
        DEADLINE,
        "the alert names the program",
    )
    assert set(director.routers().values()) == {"master"}

    # The known fault stops no other change, but a new use of the program does.
    director.accept(director.config.read_text().replace("priority = 150", "priority = 160"))
    director.config.write_text(director.config.read_text() + f'[notify]\nuser = "root"\ncommand = ["{program}"]\n')
    assert f"lvsd will not run {program} as root" in director.refusal("apply")

    shutil.chown(program, "root")
    wait_for(lambda: not director.evidence("driver"), DEADLINE, "the alert ends")


def test_a_program_that_the_kernel_cannot_reach_fails(directory, node):
    """A loop of links stands for a dead mount."""
    program = directory / "ready"
    program.symlink_to("/bin/true")
    tracker = f'[tracker.ready]\nscript = ["{program}"]\nuser = "root"\ninterval = "100ms"\ntimeout = "20s"\n'
    director = Member(node, routers.config(150, extra='track = ["ready"]', more=tracker)).start()
    director.wait_routers("master")

    (directory / "loop").symlink_to(program)
    (directory / "loop").replace(program)
    director.wait_routers("fault")


def test_check_names_the_folders_of_root_on_the_volume_of_a_user(directory, node):
    folder = directory / "volume/lvsd"
    folder.mkdir(parents=True)
    (folder / "lvsd.toml").touch()
    check = ["lvsd", "--check", "--config", folder / "lvsd.toml", "--log-dir", folder]
    assert "will not write" not in node.run(check).stderr

    shutil.chown(folder.parent, "daemon")
    warnings = node.run(check).stderr
    assert f"will not write {folder}/lvsd.toml" in warnings
    assert f"will not write {folder}/access.log" in warnings
