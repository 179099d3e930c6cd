# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl backup` and `lvsctl restore` on one machine. docs/test_backup_guide.py has the cluster."""

import hashlib
import io
import json
import re
import shutil
import subprocess
import tarfile
from datetime import UTC, datetime, timedelta

import pytest

from _tls import self_signed
from labkit import routers
from labkit.director import Member, make_members
from labkit.waiting import wait_for


def tree(root):
    return {
        str(each.relative_to(root)): (
            each.is_file() and each.read_bytes(),
            each.stat().st_mode,
            each.owner(),
            each.group(),
        )
        for each in root.rglob("*")
    }


class Disk:
    """The files of a director whose lvsd has never run, and their archive."""

    def __init__(self, folder):
        self.root, self.archive = folder / "root", folder / "a.tar.gz"
        root = self.root
        for name, text in {
            "etc/lvsd.toml": f'include = ["conf.d/*.toml"]\n[cluster]\nkey_file = "{root}/secret/key"\n'
            '[cluster.witness]\netcd = ["https://10.0.0.9:2379"]\nuser = "a"\n'
            f'password_file = "{root}/secret/etcd"\n'
            f'[acme]\neab_key_id = "a"\neab_key_file = "{root}/secret/eab"\n'
            f'[notify]\ncommand = ["{root}/bin/notify"]\n',
            "etc/conf.d/café.toml": f'[virtual_service.s]\naddress = "127.0.0.1:443"\ncertificates = ["{root}/tls/*.crt"]\n'
            f'allow = ["{root}/etc/clients"]\nroutes = [{{ respond = 200 }}]\n',
            "etc/clients": "10.0.0.0/8\n",
            "secret/key": "k" * 32,
            "secret/eab": "abc",
            "bin/notify": "#!/bin/sh\n",
            "tls/a.crt": "certificate",
            "tls/a.key": "key",
            "secret/etcd": "password",
        }.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        for name, mode in {"secret": 0o700, "bin/notify": 0o755, "tls/a.key": 0o640}.items():
            (root / name).chmod(mode)
        shutil.chown(root / "tls/a.key", "daemon", "adm")
        self.files = tree(root)
        self.lvsctl("backup", "--config", root / "etc/lvsd.toml", "--state-dir", root / "state")

    def lvsctl(self, *words, status=0, prefix=()):
        done = subprocess.run(
            [*prefix, "lvsctl", "--socket", self.root / "socket", *words, self.archive], capture_output=True, text=True
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def is_restored(self):
        return {name: each for name, each in tree(self.root).items() if not name.startswith("state")} == self.files

    def forge(self, name, text=b"x", has_sums=True, **header):
        """Adds or replaces a member; without `text` it removes it."""
        with tarfile.open(self.archive) as tar:
            texts = {each.name: tar.extractfile(each).read() for each in tar if each.isfile()} | {name: text}
        texts = {each: text for each, text in sorted(texts.items()) if text is not None}
        if has_sums:
            del texts["SHA256SUMS"]
            texts["SHA256SUMS"] = "".join(
                f"{hashlib.sha256(text).hexdigest()}  {each}\n" for each, text in texts.items()
            ).encode()
        with tarfile.open(self.archive, "w:gz", format=tarfile.GNU_FORMAT) as tar:
            for each, text in texts.items():
                info = tarfile.TarInfo(each)
                for key, value in ({"size": len(text)} | (header if each == name else {})).items():
                    setattr(info, key, value)
                tar.addfile(info, io.BytesIO(text))


@pytest.fixture
def disk(tmp_path):
    return Disk(tmp_path)


def test_all_named_files_come_back_with_owner_and_mode(disk, tmp_path):
    assert disk.archive.stat().st_mode & 0o777 == 0o600
    subprocess.run("tar -xf a.tar.gz && sha256sum -c SHA256SUMS", shell=True, check=True, cwd=tmp_path)
    shutil.rmtree(disk.root)
    assert len(json.loads(disk.lvsctl("restore", "--json"))["files"]) == 9
    assert disk.is_restored()
    disk.lvsctl("restore", "--config", tmp_path / "other/main.toml", "--state-dir", tmp_path / "other/state")
    assert {"main.toml", "conf.d/café.toml", "state/cluster/index"} <= set(tree(tmp_path / "other"))


def test_a_restore_removes_the_spare_store_that_would_win_over_it(disk):
    shutil.rmtree(disk.root)
    spare = disk.root / "socket.store"
    (spare / "cluster").mkdir(parents=True)

    disk.lvsctl("restore")
    assert not spare.exists()


def test_a_backup_says_when_it_was_taken(disk):
    said = disk.lvsctl("backup", "--config", disk.root / "etc/lvsd.toml", "--state-dir", disk.root / "state")
    taken = datetime.fromisoformat(re.search(r"as of (\S+ \d\d:\d\d) UTC", said)[1] + "Z")
    assert abs(datetime.now(UTC) - taken) < timedelta(minutes=10)


def test_the_mask_of_an_acl_does_not_become_a_right_of_the_group(disk):
    key = disk.root / "tls/a.key"
    subprocess.run(["setfacl", "--set", "u::rw,u:1001:rw,g::-,o::-", key], check=True)
    assert "has an ACL" in disk.lvsctl(
        "backup", "--config", disk.root / "etc/lvsd.toml", "--state-dir", disk.root / "state"
    )
    shutil.rmtree(disk.root)
    disk.lvsctl("restore")
    assert key.stat().st_mode & 0o777 == 0o600


def test_other_files_need_force_and_leave_copies(disk):
    (disk.root / "etc/conf.d/new.toml").write_text("# new")
    (disk.root / "tls/a.key").write_text("renewed")
    before = tree(disk.root)
    assert "add --force" in disk.lvsctl("restore", status=1) and tree(disk.root) == before
    disk.lvsctl("restore", "--force")
    assert disk.is_restored()
    assert {each.read_text() for each in disk.root.glob("state/before-restore-*/**/*") if each.is_file()} == {
        "# new",
        "renewed",
    }


def test_links_stay_links(disk):
    """certbot keeps its files in another folder."""
    (disk.root / "archive").mkdir()
    links = [disk.root / "etc/lvsd.toml", disk.root / "tls/a.crt"]
    texts = [link.read_text() for link in links]
    for link in links:
        link.rename(disk.root / "archive" / link.name).write_text("# changed")
        link.symlink_to(f"../archive/{link.name}")

    disk.lvsctl("restore", "--force")
    assert all(link.is_symlink() for link in links)
    assert [link.read_text() for link in links] == texts


def test_a_link_of_a_user_leads_no_file_into_a_folder_of_root(disk):
    program = disk.root / "bin/notify"
    shutil.chown(program.parent, "nobody")
    program.unlink()
    program.symlink_to("../etc/planted")

    before = tree(disk.root / "etc")
    assert "user nobody can change" in disk.lvsctl("restore", "--force", status=1)
    assert tree(disk.root / "etc") == before


def test_an_archive_in_the_folder_of_a_user_belongs_to_root(disk, tmp_path):
    (tmp_path / "home").mkdir()
    shutil.chown(tmp_path / "home", "nobody")
    disk.archive = tmp_path / "home/a.tar.gz"

    disk.lvsctl("backup", "--config", disk.root / "etc/lvsd.toml", "--state-dir", disk.root / "state")
    assert (disk.archive.owner(), disk.archive.stat().st_mode & 0o777) == ("root", 0o600)
    disk.lvsctl("restore")


def test_the_read_only_folder_of_a_user_comes_back(disk):
    program = disk.root / "bin/notify"
    shutil.chown(program.parent, "nobody")
    program.parent.chmod(0o555)
    said = disk.lvsctl("backup", "--config", disk.root / "etc/lvsd.toml", "--state-dir", disk.root / "state")
    assert f"fails if it must replace {program}" in said

    shutil.rmtree(disk.root)
    assert f"{program.parent} is now writable for its owner" in disk.lvsctl("restore")
    assert program.read_text() == "#!/bin/sh\n"


def test_a_large_program_comes_back(disk):
    program, text = disk.root / "bin/notify", b"#!/bin/sh\n" + bytes(40 << 20)
    program.write_bytes(text)
    disk.lvsctl("backup", "--config", disk.root / "etc/lvsd.toml", "--state-dir", disk.root / "state")

    shutil.rmtree(disk.root)
    disk.lvsctl("restore")
    assert hashlib.sha256(program.read_bytes()).digest() == hashlib.sha256(text).digest()


def test_a_damaged_or_hostile_archive_changes_nothing(disk, tmp_path):
    good, key = disk.archive.read_bytes(), f"files{disk.root}/tls/a.key"
    shutil.rmtree(disk.root)

    def expect_refusal(reason):
        assert reason in disk.lvsctl("restore", "--force", status=1)
        assert list(tmp_path.iterdir()) == [disk.archive]
        disk.archive.write_bytes(good)

    for damaged in (b"", b"text", good[: len(good) // 2], good[:-3], good[:300] + bytes(20) + good[320:]):
        disk.archive.write_bytes(damaged)
        expect_refusal("Nothing has changed")
    for name, change, reason in [
        (key, {"has_sums": False}, "SHA256SUMS"),
        (key, {"text": None}, "it lacks"),
        (key, {"mode": 0o4755}, "no plain file"),
        *(
            (key, {"text": b"", "type": kind, "linkname": "a"}, "no plain file")
            for kind in (tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.FIFOTYPE)
        ),
        ("state/../../x", {}, "no safe name"),
        (f"{tmp_path}/x", {}, "no safe name"),
        (f"files{tmp_path}/x", {}, "does not name"),
        ("state/unfinished-write", {}, "does not name"),
        ("state/cluster/index", {}, "state is damaged"),
        ("state/handoff", {}, "overrides are damaged"),
        ("manifest.json", {"text": b"[]"}, "manifest"),
        ("manifest.json", {"text": b'{"format": 2, "version": "9"}'}, "needs lvsd 9"),
        (f"files{disk.root}/etc/lvsd.toml", {}, "refuses its configuration"),
    ]:
        disk.forge(name, **change)
        expect_refusal(reason)


def test_a_disk_that_refuses_the_last_file_gets_none(disk):
    shutil.rmtree(disk.root)
    (disk.root / "tls").mkdir(parents=True)
    read_only = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o ro none "$0" && exec "$@"', disk.root / "tls"]
    assert "Read-only" in disk.lvsctl("restore", status=1, prefix=read_only) and list(tree(disk.root)) == ["tls"]


def test_the_state_in_force_comes_back_and_a_stranger_becomes_a_clone(make_cluster, tmp_path):
    cluster, archive = make_cluster(routers.DIRECTORS), tmp_path / "a.tar.gz"
    text = (
        f'[virtual_service.s]\naddress = "127.0.0.1:443"\ncertificates = ["{self_signed(tmp_path / "a.pem", "DNS:a.test")}"]\n'
        'routes = [{ servers = ["10.9.0.1:80"] }]\n'
    )
    first, second = make_members([cluster["d1"], cluster["d2"]], text)
    first.lvsctl("drain", "--now", "--force", "10.9.0.1:80")
    first.config.write_text("half of an edit")
    assert "not in force" in first.lvsctl("backup", archive).stdout
    assert "stop it first" in first.refusal("restore", "--force", archive)
    stranger = Member(cluster["c1"], "")
    assert "stop it first" in stranger.refusal("restore", "--force", archive)  # it names the directory of `first`
    assert (
        "as a clone"
        in stranger.lvsctl("restore", archive, "--config", stranger.config, "--state-dir", stranger.state).stdout
    )
    assert stranger.config.read_text() == text
    stranger.start()
    wait_for(lambda: stranger.servers("s") == {"10.9.0.1:80": "drained"}, 20, "the override is back")
    assert not stranger.json("cluster")["replicates"] and second.connected() == ["d1"]


def test_a_restore_says_what_the_other_members_will_do(make_cluster, tmp_path):
    cluster, archive = make_cluster(routers.DIRECTORS), tmp_path / "a.tar.gz"
    first, _second = make_members([cluster["d1"], cluster["d2"]], "# old\n")

    def dry_run():
        return first.lvsctl("restore", archive, "--dry-run", check=False).stdout

    first.lvsctl("backup", archive)
    assert "d2" not in dry_run()
    first.config.write_text("# new\n")
    first.lvsctl("apply")
    wait_for(
        lambda: "on d2, too, this director returns to the newer configuration" in dry_run(), 20, "the dry run warns"
    )
    first.stop()
    assert "newer configuration" in first.lvsctl("restore", archive, "--force").stdout
    first.start()
    wait_for(lambda: first.config.read_text() == "# new\n", 20, "the warning was right")
    first.lvsctl("cluster", "rekey")
    wait_for(lambda: "the cluster refuses this director" in dry_run(), 20, "the dry run finds the former key")


def test_lvsd_does_not_start_after_half_a_restore(make_cluster):
    director = Member(make_cluster(routers.DIRECTORS)["d1"], "")
    director.state.mkdir()
    (director.state / "unfinished-restore").touch()
    done = director.node.run(
        ["lvsd", "--config", director.config, "--socket", director.socket, "--state-dir", director.state], check=False
    )
    assert done.returncode == 1 and "run it again" in done.stderr
