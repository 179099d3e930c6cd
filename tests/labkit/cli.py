# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands of tests/lab."""

import argparse
import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path

from . import bench, build, demo, host, packages, releases, repository, workshop
from .machine import arm64, modules, vm
from .machine.kernels import NAMES, RELEASED
from .paths import BUILD, CACHE, TESTS
from .runner import coverage, lints, testing, tidy
from .runner.plan import Selection
from .say import LAB_FAILED, LabError, say

EPILOG = f"""\
Compilers and libraries are installed from Debian's packages on first use; kernels and servers are unpacked into {CACHE}
($LVSD_CACHE changes that). `tests/lab COMMAND --help` explains a command. Exit statuses of the lab itself:
124 timed out, 125 the lab could not do it (the reason is on stderr).
"""


def main(arguments: list[str]) -> int:
    options = _parser().parse_args(arguments)
    if os.geteuid() != 0:
        say(f"the lab needs root: sudo tests/lab {shlex.join(arguments)}")
        return LAB_FAILED
    signal.signal(signal.SIGTERM, _unwind)
    signal.signal(signal.SIGHUP, _unwind)
    try:
        return options.function(options)
    except LabError as error:
        say(str(error))
        return error.status
    except (OSError, subprocess.SubprocessError) as error:
        say(f"cannot go on: {error}")
        return LAB_FAILED
    except KeyboardInterrupt:
        say("interrupted")
        return 130


def _unwind(number, _frame) -> None:
    """Ends the lab as Ctrl-C does: everything it has started is ended and removed on the way out."""
    raise SystemExit(128 + number)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="tests/lab",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        description="The front door of lvsd: see it work, test it, measure it.",
    )
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    _add_demo(commands)
    _add_test(commands)
    _add_lint(commands)
    _add_coverage(commands)
    _add_run(commands)
    _add_shell(commands)
    _add_bench(commands)
    _add_packages(commands)
    return parser


def _add_machine_options(parser, timeout: float | None) -> None:
    parser.add_argument(
        "--kernel",
        choices=(*NAMES, arm64.NAME),
        default="6.1",
        help="Debian's 6.1 (default) or 6.12, "
        "the newest of its backports (new), our debug kernel, or 6.1 in a Debian for arm64",
    )
    parser.add_argument(
        "--ipvs",
        choices=modules.CHOICES,
        default="stock",
        help="the kernel's own IPVS (default), " "the project's module, or none loaded",
    )
    parser.add_argument("--cpus", type=_count, default=2, metavar="N", help="default 2")
    parser.add_argument("--memory", type=_count, default=1024, metavar="MIB", help="default 1024")
    parser.add_argument("--icount", action="store_true", help="deterministic counting of instructions; one CPU")
    parser.add_argument(
        "--jiffies",
        action="store_true",
        help="the clock counts timer ticks of 4 ms, so it stops while the " "machine is paused",
    )
    parser.add_argument("--selinux", action="store_true", help="the kernel has SELinux, without a policy")
    parser.add_argument(
        "--cards", action="store_true", help="three virtio-net cards: eth0 is wired to eth1, eth2 to nothing"
    )
    parser.add_argument(
        "--cable",
        nargs=2,
        type=Path,
        metavar=("HERE", "THERE"),
        help="a virtio-net card that is wired to "
        "another machine; both are paths of Unix sockets, and that machine gets them the other way round",
    )
    parser.add_argument("--systemd", action="store_true", help="boot systemd with the system bus first")
    parser.add_argument(
        "--rw",
        action="append",
        default=[],
        type=_directory,
        metavar="DIR",
        help="share this directory of the host read-write (may be repeated)",
    )
    parser.add_argument(
        "--root",
        type=_directory,
        metavar="DIR",
        help="boot this tree, which has its own " "/lib/modules, instead of this machine's files",
    )
    parser.add_argument(
        "--timeout",
        type=_seconds,
        default=timeout,
        metavar="S",
        help="end the machine after S seconds, " + (f"default {timeout:g}" if timeout else "default never"),
    )
    parser.add_argument("-v", "--verbose", action="store_true", help="show the machine's console on stderr")


def _add_run(commands) -> None:
    parser = commands.add_parser(
        "run",
        help="run a command in a virtual machine",
        usage="tests/lab run [OPTION...] -- COMMAND [ARG...]",
        description="Boots a virtual machine that sees this machine's files (changes are gone afterwards), runs "
        "COMMAND there as root in the current directory, passes its input and output through, and exits with its "
        "status. Input from a terminal is not passed; for that there is `tests/lab shell`.",
    )
    _add_machine_options(parser, 600.0)
    parser.add_argument("command", nargs="+", metavar="COMMAND")
    parser.set_defaults(function=_run)


def _add_shell(commands) -> None:
    parser = commands.add_parser(
        "shell",
        help="a shell in a virtual machine",
        usage="tests/lab shell [OPTION...] [-- COMMAND [ARG...]]",
        description="The same machine as of `tests/lab run`, with a shell (or COMMAND) at this terminal.",
    )
    _add_machine_options(parser, None)
    parser.add_argument("command", nargs="*", metavar="COMMAND")
    parser.set_defaults(function=_shell)


def _add_demo(commands) -> None:
    parser = commands.add_parser(
        "demo",
        help="watch a cluster lose servers and a director",
        description="Builds what is missing, and boots two directors, three servers and a client in one virtual machine. "
        "It shows live what short requests, downloads and database sessions notice while the master and servers are lost, "
        "and while lvsd is reloaded, upgraded and killed. Exits 0 only if lvsd has kept its promises.",
    )
    end = parser.add_mutually_exclusive_group()
    end.add_argument("--keep", action="store_true", help="leave a shell in the running cluster")
    end.add_argument(
        "--compare",
        action="store_true",
        help="use the optimised build, and then do the same to keepalived with HAProxy (with dr and nat: to keepalived alone)",
    )
    parser.add_argument("--picture", type=Path, metavar="FILE", help="also write the summary as SVG")
    parser.add_argument("--kernel", choices=NAMES, default="6.1", help="default 6.1")
    parser.add_argument(
        "--ipvs",
        choices=("bundled", "stock"),
        default="bundled",
        help="lvsd's IPVS module (the default), or the kernel's",
    )
    parser.add_argument(
        "--forward",
        choices=("fullnat", "dr", "nat"),
        help="how packets reach the servers; default fullnat, and dr with the kernel's module",
    )
    parser.add_argument(
        "--icount",
        action="store_true",
        help="the machine's clock counts instructions, so the times do not depend on the load of this computer",
    )
    parser.set_defaults(
        function=lambda options: demo.run(
            options.kernel,
            options.ipvs,
            options.forward,
            options.icount,
            options.keep,
            options.compare,
            options.picture,
        )
    )


def _add_test(commands) -> None:
    parser = commands.add_parser(
        "test",
        help="build and run the tests",
        description="Builds and runs tests. Without arguments it proves each feature once, with the tests of "
        "tests/features.toml. It prints each failure, with a PATTERN each test, and at the end `N passed, N failed` (and "
        "`, N skipped`). Exits 0 only if none failed. Logs stay in build/test-logs.",
    )
    sizes = parser.add_mutually_exclusive_group()
    for name, text in (
        ("rest", "the short tests that the plain command leaves out"),
        ("short", "all short tests, with simulators and lints; without it, a PATTERN finds slower tests too"),
        ("sanitize", "the unit tests, simulators and fuzz corpora under ASan and UBSan"),
        ("full", "only the slower tests, which --short leaves out; 30 to 67 minutes"),
        ("long", "every test, for before a release; hours"),
    ):
        sizes.add_argument(f"--{name}", dest="run", action="store_const", const=name, help=text)
    parser.add_argument("--kernel", choices=RELEASED, help="only the tests in machines, on this kernel in place of 6.1")
    parser.add_argument(
        "--on",
        choices=releases.SUITES,
        default=releases.here(),
        help="build and test in a root of this " "Debian release; the programs and the logs go to build/RELEASE",
    )
    parser.add_argument(
        "pattern",
        nargs="?",
        default="",
        metavar="PATTERN",
        help="only tests with this regular expression in their id, such as netns/ or vrrp",
    )
    parser.set_defaults(function=_test)


def _add_lint(commands) -> None:
    parser = commands.add_parser(
        "lint",
        help="check the sources with formatters and linters",
        description="Runs clang-format, black, flake8, shellcheck and the lints of tests/lint. Exits 0 only if none of them "
        "has a finding. On Debian 13 the two formatters are skipped, because their versions there format otherwise.",
    )
    parser.add_argument("--fix", action="store_true", help="let clang-format and black change the files")
    parser.add_argument(
        "--tidy",
        action="store_true",
        help="also run clang-tidy on the product's changed files, the newest change first",
    )
    parser.add_argument("--since", metavar="COMMIT", help="with --tidy: only the changes after this commit")
    parser.add_argument(
        "--timeout",
        type=_seconds,
        default=600.0,
        metavar="S",
        help="with --tidy: leave out the files that do not fit into S seconds, default 600",
    )
    parser.add_argument(
        "pattern",
        nargs="?",
        default="",
        metavar="PATTERN",
        help="only lints with this regular expression in their id, such as flake8 or clang-tidy/vrrp/",
    )
    parser.set_defaults(function=_lint)


def _add_coverage(commands) -> None:
    parser = commands.add_parser(
        "coverage",
        help="measure which lines the tests run",
        description="Runs the unit tests and the tests in namespaces with counters. Prints the share of lines that ran for "
        "each folder, and writes pages with every line to build/coverage/html.",
    )
    parser.add_argument("pattern", nargs="?", default="", metavar="PATTERN", help="as for `tests/lab test`")
    parser.set_defaults(function=lambda options: coverage.run(options.pattern))


def _add_bench(commands) -> None:
    parser = commands.add_parser(
        "bench", help="run the benchmarks", description="Without NAME: lists them. `all` " "runs all."
    )
    parser.add_argument("name", nargs="?", metavar="NAME")
    parser.add_argument("--json", action="store_true", help="results as JSON on stdout")
    parser.add_argument(
        "--record",
        action="store_true",
        help="put the results into docs/performance.md; for kernel, layer7, availability and soak",
    )
    parser.set_defaults(function=lambda options: bench.run(options.name, options.json, options.record))


def _add_packages(commands) -> None:
    parser = commands.add_parser(
        "packages",
        help="build the Debian packages as a repository for apt",
        description="Builds lvsd, lvsd-ipvs-dkms, lvsd-snmp and cockpit-lvsd for Debian 12 and 13 into FOLDER/RELEASE, and prints the "
        "line of a sources.list for each. FOLDER/portable gets those for Ubuntu and RHEL. It signs nothing.",
    )
    parser.add_argument("--on", choices=releases.SUITES, help="only for this release")
    parser.add_argument(
        "folder", nargs="?", type=Path, default=BUILD / "apt", metavar="FOLDER", help="default build/apt"
    )
    parser.set_defaults(
        function=lambda options: repository.run(options.folder, [options.on] if options.on else releases.SUITES)
    )


def machine_options(options, terminal: bool = False) -> vm.Options:
    return vm.Options(
        kernel=options.kernel,
        ipvs=options.ipvs,
        cpus=options.cpus,
        memory=options.memory,
        icount=options.icount,
        jiffies=options.jiffies,
        selinux=options.selinux,
        timeout=options.timeout or 10 * 365 * 86400,
        systemd=options.systemd,
        cards=options.cards,
        cable=options.cable,
        shared=options.rw,
        root=options.root,
        terminal=terminal,
        verbose=options.verbose,
    )


def _prepare_machine(options) -> None:
    host.check(disk=host.GIB)
    packages.ensure("vm", "cluster")
    if options.kernel != arm64.NAME:
        build.ensure_runnable()


def _test(options) -> int:
    if options.on == releases.here():
        default = "short" if options.pattern or options.kernel else "plain"
        run = "long" if options.pattern.startswith("vm-debug") else options.run or default
        return testing.run(Selection(run, options.pattern, options.kernel, is_strict=bool(options.run)))
    flags = [f"--{options.run}"] if options.run else []
    flags += ["--kernel", options.kernel] if options.kernel else []
    command = workshop.in_tree(options.on, (), TESTS / "lab", "test", *flags, "--", options.pattern)
    os.execvp(command[0], command)


def _lint(options) -> int:
    scope = tidy.Scope(options.since, options.timeout) if options.tidy else None
    return lints.run(options.pattern, options.fix, scope)


def _run(options) -> int:
    _prepare_machine(options)
    return vm.run(machine_options(options), options.command)


def _shell(options) -> int:
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise LabError("lab shell needs a terminal; use `tests/lab run -- COMMAND` in scripts")
    _prepare_machine(options)
    command = options.command or [os.environ.get("SHELL", "/bin/bash"), "-i"]
    return vm.run(machine_options(options, terminal=True), command)


def _count(text: str) -> int:
    if not text.isdigit() or not 1 <= int(text) <= 1 << 20:
        raise argparse.ArgumentTypeError(f"'{text}' is not a number from 1")
    return int(text)


def _seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = 0.0
    if not 0 < seconds < 1e9:
        raise argparse.ArgumentTypeError(f"'{text}' is not a number of seconds above 0")
    return seconds


def _directory(text: str) -> Path:
    path = Path(text).resolve()
    if not path.is_dir():
        raise argparse.ArgumentTypeError(f"'{text}' is not a directory")
    return path
