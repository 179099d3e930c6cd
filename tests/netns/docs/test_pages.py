# SPDX-License-Identifier: GPL-2.0-or-later
"""The README and the guides, as far as they can be tested without a cluster."""

import json
import re
import shutil
import subprocess

import pytest

from labkit.guides.page import FOLDER, Step, steps, text_of
from labkit.paths import ROOT

README = (ROOT / "README.md").read_text()
CARRIED_OUT_BY = {
    "netns/docs/test_backup_guide.py": "backup",
    "vm/docs/test_guides.py": "dns dr ftp fullnat ipv6 nat operations troubleshooting tun",
    "vm/docs/test_workloads.py": "mail-servers media voip",
    "netns/docs/test_guides.py": "address-only layer7 lists routes tcp-proxy",
    "netns/proxy/test_certificates.py": "certificates first-pair",
    "netns/daemon/test_run.py": "try",
    "netns/daemon/test_cluster.py": "cluster",
    "netns/config/test_import.py": "from-haproxy from-keepalived",
    "netns/checks/test_database_guide.py": "databases",
    "netns/checks/test_kubernetes_guide.py": "kubernetes",
    "netns/vrrp/test_claim.py": "cloud",
    "netns/vrrp/test_uplink_trackers.py": "trackers",
    "labkit/snmp.py": "snmp",
    "netns/witness/test_witness.py": "witness",
    "release/test_ansible.py": "ansible",
    "release/test_install.py": "install",
    "release/image_story.py": "containers",
}


def test_every_guide_with_steps_is_carried_out():
    tested = {
        guide
        for test, guides in CARRIED_OUT_BY.items()
        for guide in guides.split()
        if f'"{guide}"' in (ROOT / "tests" / test).read_text()
    }
    benchmarks = {"performance"}  # its commands are those of the lab, not steps on a cluster
    assert {path.stem for path in FOLDER.glob("*.md") if steps(path.read_text())} == tested | benchmarks


def test_a_block_says_where_it_belongs():
    assert steps("```console\n# On d1 and a client, after a moment: why\n$ a\nb\n```\n```ini\n# /f on s1\nx\n```") == [
        Step("d1", "a", waits=True, output="b\n"),
        Step("c1", "a", waits=True, output="b\n"),
        Step("s1", "x\n", path="/f"),
    ]
    with pytest.raises(AssertionError):
        steps("```sh\nlvsctl apply\n```")


def test_only_times_and_spaces_of_an_output_may_differ():
    step = Step("d1", "", output="s1  up 3s 2/2\n...\nend...\n")
    assert step.shows("s1 up  1m 5s  2/2\na\nb\nend of it\n")
    for wrong in ("s2 up 3s 2/2\nend", "s1 up 3s 1/2\nend", "s1 up 3s 2/2\nend\nmore", ""):
        assert not step.shows(wrong)


def test_the_installed_pages_have_no_dead_link(tmp_path):
    shutil.copytree(ROOT / "etc/examples", tmp_path / "examples")
    subprocess.run(["cmake", f"-DLVSD_DOC={tmp_path}", "-P", ROOT / "systemd/install_pages.cmake"], check=True)
    targets = [
        page.parent / target
        for page in tmp_path.rglob("*.md")
        for target in re.findall(r"\]\(([^)#:]+)[#)]", page.read_text())
    ]
    assert len(targets) > 100 and [target for target in targets if not target.exists()] == []


def test_the_readme_shows_the_file_of_the_demo():
    (shown,) = {step.text for step in steps(README) if step.path}
    assert shown == (FOLDER / "first.toml").read_text()
    subprocess.run(["lvsd", "--check", "--config", FOLDER / "first.toml"], check=True)


def test_every_command_has_a_section_in_the_help():
    shown = subprocess.run(["lvsctl", "--help"], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert "Find a fault:\n  doctor " in shown and "Subcommands:" not in shown
    assert not re.search(r"^  [a-z]+ *$", shown, re.MULTILINE), "a section names a command that does not exist"


def test_the_commands_of_the_lab_exist():
    told = set(re.findall(r"tests/lab (\w+)", README))
    helped = subprocess.run([ROOT / "tests/lab", "--help"], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert told and all(re.search(rf"^ +{command} ", helped, re.MULTILINE) for command in told)


def test_every_setting_named_for_keepalived_users_exists():
    described = json.loads(subprocess.run(["lvsd", "--print-schema"], stdout=subprocess.PIPE, check=True).stdout)
    known = set(re.findall(r'"(\w+)": \{', json.dumps(described)))
    counterparts = text_of("from-keepalived", "Settings")
    rows = [line for line in counterparts.splitlines() if line.startswith("| `")]
    named = {
        word
        for row in rows
        for code in re.findall(r"`([^`]+)`", row.split(" | ")[1])
        for word in re.findall(r"^\[?(\w+)", code)
    }
    assert len(rows) > 20 and named <= known, named - known
