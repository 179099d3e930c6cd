# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab lint` finds the files that it must check, and reports the verdict of each tool."""

import subprocess
import time
from pathlib import Path

from labkit.paths import ROOT
from labkit.runner import lints, tidy
from labkit.runner.plan import Selection
from labkit.runner.tally import Tally


def test_a_finding_fails_the_lint():
    clean = lints.result_of(lints.Lint("clean", ["true"]))
    faulty = lints.result_of(lints.Lint("faulty", ["sh", "-c", "echo a finding; exit 1"]))

    assert clean.outcome == "passed"
    assert (faulty.outcome, faulty.text) == ("failed", "a finding\n")


def test_the_formatters_of_another_release_are_skipped(monkeypatch):
    monkeypatch.setattr(lints.releases, "here", lambda: "trixie")
    tally = Tally()

    lints.run_suite(tally, Selection("short", "black|clang-format"))

    assert [result.outcome for result in tally.results] == ["skipped", "skipped"]


def test_shellcheck_gets_the_scripts_without_a_suffix():
    for name in ("tests/lab", ".ci/run", "lvsd/base/runner/mail-notify", "etc/completion/lvsctl.bash"):
        assert lints.is_shell_script(ROOT / name), name
    for name in ("tests/lint/style.py", "etc/completion/lvsctl.fish"):
        assert not lints.is_shell_script(ROOT / name), name


def test_the_newest_change_comes_first(tmp_path):
    def git(*arguments):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        subprocess.run(["git", *identity, *arguments], cwd=tmp_path, check=True)

    git("init", "--quiet")
    for name in ("first", "second", "third"):
        (tmp_path / name).write_text(name)
        git("add", name)
        git("commit", "--quiet", "--message", name)
    (tmp_path / "second").write_text("edited")
    (tmp_path / "new").write_text("new")

    assert [path.name for path in tidy.changed_files(tmp_path, None)] == ["new", "second", "third", "first"]
    assert [path.name for path in tidy.changed_files(tmp_path, "HEAD~1")] == ["new", "second", "third"]


def test_a_header_is_checked_with_one_source():
    texts = {
        Path("clock.hpp"): "",
        Path("clock.cpp"): '#include "clock.hpp"',
        Path("inner.hpp"): "",
        Path("outer.hpp"): '#include "inner.hpp"',
        Path("main.cpp"): '#include "clock.hpp"\n#include "outer.hpp"',
    }
    compiled = {Path("clock.cpp"), Path("main.cpp")}
    changed = [Path(name) for name in ("inner.hpp", "removed.cpp", "clock.hpp", "clock.cpp")]

    assert tidy.sources_for(changed, texts, compiled) == [Path("main.cpp"), Path("clock.cpp")]


def test_a_source_after_the_deadline_is_skipped():
    assert tidy.check(Path("lvsd/main.cpp"), deadline=time.monotonic()).outcome == "skipped"
