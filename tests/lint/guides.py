#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A reader finds the guide, and meets its limits first.

The first section of a guide is "Limits". README.md links every page of etc/doc. Each search word is in a line of README.md
that links a page with this word. A link to a section of a guide names a heading that exists.

  guides.py [--self-test]
"""
import posixpath
import re
import sys

from common import ROOT, expect, files, finish, read

FOLDER = "etc/doc/"
NO_GUIDES = {"forwarding.md", "operations.md", "performance.md", "stability.md", "troubleshooting.md"}  # they set nothing up
LAST_LINE = 25  # the heading "Limits" comes no later
WORDS = ("VIP", "split brain", "SNAT", "ACL", "rollback", "Patroni", "Ansible", "Kubernetes", "UDP")
FENCED = re.compile(r"^```.*?^```$", re.M | re.S)
LINK = re.compile(r"\]\(([^)#:]*)(?:#([^)]+))?\)")


def links(name: str, text: str) -> list[tuple[str, str]]:
    """(page, section) of each link in the page `name`."""
    return [(posixpath.normpath(posixpath.join(posixpath.dirname(name), page)) if page else name, section)
            for page, section in LINK.findall(text)]


def sections(text: str) -> set[str]:
    headings = re.findall(r"^#+ (.*)", FENCED.sub("", text), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def check_limits(name: str, text: str) -> list[str]:
    first = next((line for line in text.splitlines()[:LAST_LINE] if line.startswith("## ")), "")
    return [] if first == "## Limits" else [f'{name}: the first section must be "## Limits", within {LAST_LINE} lines']


def check(pages: dict[str, str], words: tuple[str, ...]) -> list[str]:
    guides = {name: text for name, text in pages.items() if name.startswith(FOLDER)}
    rows = [(line, {page for page, _ in links("README.md", line)}) for line in pages["README.md"].splitlines()]
    problems = [problem for name, text in guides.items() if name.removeprefix(FOLDER) not in NO_GUIDES
                for problem in check_limits(name, text)]
    problems += [f"README.md: has no link to {name}" for name in guides if not any(name in linked for _, linked in rows)]
    problems += [f'README.md: no line with "{word}" links a guide that has this word' for word in words
                 if not any(word in line and word in guides.get(page, "") for line, linked in rows for page in linked)]
    return problems + [f"{name}: {page} has no section #{section}" for name, text in pages.items()
                       for page, section in links(name, text)
                       if section and page in guides and section not in sections(guides[page])]


def self_test() -> int:
    guide = "# A VIP\n\n## Limits\n\nSee [below](#1-set-it-up-nat).\n\n## 1. Set it up (NAT)\n"
    good = {"README.md": "| a VIP | [here](etc/doc/a.md) |\n", "etc/doc/a.md": guide}

    def changed(old: str, new: str) -> list[str]:
        return check({name: text.replace(old, new) for name, text in good.items()}, ("VIP",))

    expect("good", check(good, ("VIP",)))
    expect("limits come second", changed("## Limits", "## Setup\n## Limits"), "a.md", "Limits")
    expect("limits come late", changed("## Limits", "\n" * LAST_LINE + "## Limits"), "a.md", "Limits")
    expect("the guide lacks the word", changed("# A VIP", "# An address"), "VIP")
    expect("the README lacks the word", changed("| a VIP", "| an address"), "VIP")
    expect("a heading has changed", changed("(NAT)", ""), "no section #1-set-it-up-nat")
    expect("a guide is not listed", check(good | {"etc/doc/b.md": guide}, ("VIP",)), "no link to etc/doc/b.md")
    print("every planted problem was found")
    return 0


def main() -> int:
    pages = {path.as_posix(): read(ROOT, path) for path in files(ROOT) if path.suffix == ".md"}
    return finish(check(pages, WORDS), len(pages))


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else main())
