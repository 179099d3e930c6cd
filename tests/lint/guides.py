#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A reader finds the guide, and it is written for readers.

docs/README.md links every page of docs. Each search word is in a line of it that links a page with this word. The links
of the README and the guides lead to files and headings that exist. These pages have nothing of UNWANTED.

  guides.py [--self-test]
"""
import posixpath
import re
import sys

from lint.common import ROOT, expect, files, finish, read

FOLDER = "docs/"
INDEX = FOLDER + "README.md"
UNWANTED = {
    r"\A(?:(?!## ).*\n)*## Limits": "begin with the result, and put the limits last",
    r"^```\w+ ": "a renderer hides the rest of this line; name the machine or the file in a comment",
    r"\| *(grep|wc) ": "show the output, and leave assertions to the tests",
    r"^key_file =": "teach `lvsctl cluster init` and `join`",
    r"^(\$ )?systemctl reload": "teach `lvsctl apply`",
    r"\b([Oo]ur|bundled) (kernel |IPVS )?module": 'its name is "lvsd\'s module"',
}
WORDS = ("VIP", "split brain", "SNAT", "ACL", "rollback", "Patroni", "Ansible", "Kubernetes", "UDP")
FENCED = re.compile(r"^```.*?^```$", re.M | re.S)
LINK = re.compile(r"\]\(([^)#:]*)(?:#([^)]+))?\)")


def links(name: str, text: str) -> list[tuple[str, str]]:
    """(page, section) of each link in the page `name`."""
    return [
        (posixpath.normpath(posixpath.join(posixpath.dirname(name), page)) if page else name, section)
        for page, section in LINK.findall(text)
    ]


def sections(text: str) -> set[str]:
    headings = re.findall(r"^#+ (.*)", FENCED.sub("", text), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def check(pages: dict[str, str], words: tuple[str, ...]) -> list[str]:
    """`pages` has every file, and the text of those in Markdown."""
    guides = {name: text for name, text in pages.items() if text and name.startswith(FOLDER) and name != INDEX}
    front = guides | {name: pages[name] for name in ("README.md", INDEX)}
    rows = [(line, {page for page, _ in links(INDEX, line)}) for line in pages[INDEX].splitlines()]
    problems = [
        f"{name}: {found[0].splitlines()[-1]}: {advice}"
        for name, text in front.items()
        for pattern, advice in UNWANTED.items()
        if (found := re.search(pattern, text, re.M))
    ]
    problems += [
        f"{name}: there is no {page}"
        for name, text in front.items()
        for page, _ in links(name, text)
        if page not in pages
    ]
    problems += [f"{INDEX}: has no link to {name}" for name in guides if not any(name in linked for _, linked in rows)]
    problems += [
        f'{INDEX}: no line with "{word}" links a guide that has this word'
        for word in words
        if not any(word in line and word in guides.get(page, "") for line, linked in rows for page in linked)
    ]
    return problems + [
        f"{name}: {page} has no section #{section}"
        for name, text in pages.items()
        for page, section in links(name, text)
        if section and pages.get(page) and section not in sections(pages[page])
    ]


def self_test() -> int:
    guide = "# A VIP\n\nSee [below](#1-set-it-up-nat).\n\n## 1. Set it up (NAT)\n```sh\nls\n```\n## Limits\n"
    good = {"README.md": "[guides](docs/README.md)", INDEX: "| a VIP | [here](a.md) |\n", "docs/a.md": guide}

    def changed(old: str, new: str) -> list[str]:
        return check({name: text.replace(old, new) for name, text in good.items()}, ("VIP",))

    expect("good", check(good, ("VIP",)))
    expect("limits come first", changed("See", "## Limits\nSee"), "a.md", "limits last")
    expect("a hidden machine", changed("```sh", "```sh d1"), "a.md", "renderer")
    expect("an assertion", changed("ls\n", "ls | grep x\n"), "a.md", "assertions")
    expect("a dead link", changed("(docs/README.md)", "(gone.md)"), "there is no gone.md")
    expect("the guide lacks the word", changed("# A VIP", "# An address"), "VIP")
    expect("the index lacks the word", changed("| a VIP", "| an address"), "VIP")
    expect("a heading has changed", changed("(NAT)", ""), "no section #1-set-it-up-nat")
    expect("a guide is not listed", check(good | {"docs/b.md": guide}, ("VIP",)), "no link to docs/b.md")
    print("every planted problem was found")
    return 0


def main() -> int:
    pages = {path.as_posix(): read(ROOT, path) if path.suffix == ".md" else "" for path in files(ROOT)}
    return finish(check(pages, WORDS), len(pages))


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else main())
