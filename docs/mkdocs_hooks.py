# SPDX-License-Identifier: GPL-2.0-or-later
"""Hooks of MkDocs. They generate the reference, and add the pages that live outside docs.

lvsd and lvsctl print the reference from their rows of keys, commands and alerts, so it cannot differ from the programs.
"""

import json
import logging
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parent.parent
LINK = re.compile(r"\[([^][]+)\]\(([^)#:\s]+)(#[^)]*)?\)")  # the text, the file and the anchor of a link into the tree
log = logging.getLogger("mkdocs.lvsd")  # a warning fails the build


def output_of(program: str, *arguments: str) -> str:
    """Runs lvsd or lvsctl from PATH, or else from a build in this tree."""
    builds = (str(ROOT / "build" / folder) for folder in ("dev/bin", "release/bin", "bin"))
    path = shutil.which(program) or shutil.which(program, path=os.pathsep.join(builds))
    if path is None:
        raise PluginError(f"the reference needs {program}: install it or build it first")
    return subprocess.check_output([program, *arguments], executable=path, text=True)


def without_escapes(roff: str) -> str:
    return re.sub(r"\\([-e&])", lambda escape: {"-": "-", "e": "\\", "&": ""}[escape[1]], roff)


def prose_of(roff: str) -> str:
    """One line of text as Markdown. Bold parts become code, and the other parts must not be taken for markup."""
    parts = [without_escapes(part) for part in re.split(r"\\fB(.*?)\\fR", roff)]
    parts[0::2] = [re.sub(r"[\\*[]", r"\\\g<0>", plain).replace("<", "&lt;") for plain in parts[0::2]]
    parts[1::2] = [f"`{bold}`" for bold in parts[1::2]]
    return "".join(parts)


def keys_page() -> str:
    """lvsd.toml(5), which unlike the JSON schema has examples. Each key becomes a heading, so the search leads to it."""
    manual = output_of("lvsd", "--print-manual")
    page = "# Configuration: lvsd.toml\n"
    key_heading = "###"
    is_code = False

    for line in manual[manual.index(".SH DESCRIPTION") :].splitlines():
        request, _, rest = without_escapes(line).partition(" ")
        match request:
            case ".nf" | ".fi":
                is_code = request == ".nf"
                page += "```\n"
            case _ if is_code:
                page += without_escapes(line) + "\n"
            case ".SH" | ".SS":
                heading = "##" if request == ".SH" else "###"
                key_heading = heading + "#"
                title = rest.strip('"')
                page += f"\n{heading} {title.capitalize() if title.isupper() else title}\n\n"
            case ".TP":
                page += f"\n{key_heading} "
            case ".PP" | ".br":
                page += "\n"
            case ".IP":
                page += "\n- "
            case ".B" | ".I":
                page += f"`{rest}`\n"
            case ".BR":
                words = shlex.split(rest)
                words[0::2] = [f"`{bold}`" for bold in words[0::2]]
                page += "".join(words) + "\n"
            case "Example:":
                page += f"```toml\n{rest}\n```\n"
            case _ if line.startswith("."):
                raise PluginError(f"lvsd.toml(5) has a request that keys_page() does not know: {line}")
            case _:
                page += prose_of(line) + "\n"
    return page


def help_sections(*command: str) -> str:
    """A section with the help of this command, and one for each command that the help lists."""
    text = output_of(*command, "--help").strip()
    heading = "#" * (len(command) + 1)
    sections = f"\n{heading} {' '.join(command)}\n\n```text\n{text}\n```\n"

    if "SUBCOMMAND" in text:
        for name in re.findall(r"^  ([a-z][a-z-]*)(?:, [a-z-]+)*  ", text, re.MULTILINE):
            sections += help_sections(*command, name)
    return sections


def commands_page() -> str:
    introduction = "# Commands\n\nThis is the `--help` of each command. `man lvsd` and `man lvsctl` say more.\n"
    return introduction + help_sections("lvsd") + help_sections("lvsctl")


def alerts_page() -> str:
    alerts = sorted(json.loads(output_of("lvsd", "--print-alerts")), key=lambda alert: alert["kind"])
    page = (
        "# Alerts\n\nAn alert is urgent if clients fail, or would after a failover or a restart. `lvsctl doctor` shows the current "
        "alerts, each with its cause and a command that helps. [On call](../on-call.md) says how to get paged.\n"
    )

    for title, is_urgent in (("Urgent alerts", True), ("Warnings", False)):
        page += f"\n## {title}\n"
        page += "".join(
            f"\n### `{alert['kind']}`\n\n{alert['meaning']}\n" for alert in alerts if alert["urgent"] == is_urgent
        )
    return page


GENERATED = {"reference/keys.md": keys_page, "reference/commands.md": commands_page, "reference/alerts.md": alerts_page}


def pages_of(navigation: str | list | dict) -> list[str]:
    if isinstance(navigation, str):
        return [navigation]
    entries = navigation.values() if isinstance(navigation, dict) else navigation
    return [page for entry in entries for page in pages_of(entry)]


def on_files(files, config):
    """Makes the pages equal to those of the navigation, and adds the examples that they link."""
    listed = set(pages_of(config.nav))
    present = {file.src_uri for file in files.documentation_pages()}
    for page in present - listed:
        log.warning("docs/%s is missing from `nav` in mkdocs.yml", page)

    examples = [str(path.relative_to(ROOT)) for path in ROOT.glob("etc/examples/*") if path.is_file()]
    for path in sorted(listed - present) + examples:
        files.append(File(path, str(ROOT), config.site_dir, config.use_directory_urls))
    return files


def on_page_read_source(page, config):
    """Returns the Markdown of a generated page, and None for a page that has a file."""
    generate = GENERATED.get(page.file.src_uri)
    return generate() if generate else None


def on_page_markdown(markdown, page, config, files):
    """Links are written for the tree. Here they get the paths of the site, and a link to any other file becomes its name."""
    site_paths = {Path(file.abs_src_path).resolve(): file.src_uri for file in files}
    folder = Path(page.file.abs_src_path).parent

    def for_the_site(link: re.Match) -> str:
        text, path, anchor = link.groups("")
        target = (folder / path).resolve()
        if target in site_paths:
            return f"[{text}]({os.path.relpath(site_paths[target], Path(page.file.src_uri).parent)}{anchor})"
        if target.exists():
            return f"{text} (`{target.relative_to(ROOT)}` in lvsd's sources)"
        return link[0]  # MkDocs reports it if it is dead

    # Unlike a forge, MkDocs renders the Markdown in an HTML element only on request.
    markdown = markdown.replace("<details>", "<details markdown>")
    return LINK.sub(for_the_site, markdown)
