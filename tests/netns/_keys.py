# SPDX-License-Identifier: GPL-2.0-or-later
"""The keys of lvsd.toml from its JSON schema, and small files that have them. Tests that use these cover a new key by themselves."""

import functools
import json
import subprocess
import tempfile

ECHO = "127.0.0.1:8001"
ROUTER = {"interface": "eth0", "vrid": 51, "addresses": ["192.0.2.10/24"]}
PROGRAMS = {"command", "script", "notify", "claim", "dns_hook"}


@functools.cache
def text_keys() -> list[tuple[str, str, dict]]:
    """(table, key, schema) of each key that takes a text or a list of texts."""
    schema = json.loads(subprocess.check_output(["lvsd", "--print-schema"]))
    found = [("", "include", schema["properties"]["include"])]
    for name, part in {**schema["properties"], **schema["$defs"]}.items():
        for table in [form["then"] for form in part.get("allOf", [])] or [part.get("additionalProperties") or part]:
            keys = table.get("properties", {})
            place = f"check {keys['kind']['enum'][0]}" if name == "check" and keys else name
            found += [
                (place, key, about)
                for key, about in keys.items()
                if about.get("type") not in ("integer", "boolean", "object")
            ]
    return found


@functools.cache
def eab_key_file():
    file = tempfile.NamedTemporaryFile(buffering=0)
    file.write(b"a2V5\n")
    return file


def toml(value) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {toml(each)}" for key, each in value.items()) + " }"
    return f"[{', '.join(map(toml, value))}]" if isinstance(value, list) else json.dumps(value)


def tables_with(number: int, place: str, setting: dict) -> dict:
    """The smallest tables that have this setting, by their headers."""

    def service(route=(), **more):
        return {
            f"virtual_service.s{number}": {
                "address": f"127.0.0.1:{9000 + number}",
                "routes": [route or {"servers": [ECHO]}],
                **more,
            }
        }

    def router(**more):
        return {
            f"virtual_router.r{number}": {
                **ROUTER,
                "vrid": 100 + number % 100,
                "version": 2,
                "addresses": [f"192.0.2.{100 + number % 100}/24"],
                **more,
            }
        }

    lists = {"address": "addresses", "peer": "peers", "route": "routes", "rule": "rules", "track": "track"}
    if place.startswith("check "):  # it fails, so that its reason quotes the echo
        kind = place.split()[1]
        needs = {
            "tcp": {"expect": "absent", "send": "ping"},
            "udp": {"expect": "absent"},
            "http": {"body": "absent"},
        }.get(kind, {})
        if kind in ("mysql", "postgres"):
            needs = {"query": "select 1", "expect": "absent"}
        return service(check={"kind": kind, "interval": "1s", "timeout": "1s", **needs, **setting})
    if place == "http_route":
        needs = (
            {"respond": 200}
            if "body" in setting
            else {}
            if {"redirect", "webroot"} & set(setting)
            else {"servers": [ECHO]}
        )
        return service({"path": "/", **needs, **setting})
    if place == "server":
        return service({"sticky_cookie": "server", "servers": [{"address": ECHO, **setting}]})
    if place == "provider":
        keys = {"kind": "http", "url": f"https://{ECHO}", "networks": ["127.0.0.0/8"], **setting}
        route = {"servers": [ECHO, {"from": f"n{number}", "name": "web"}]}
        return {f"provider.n{number}": keys, **service(route)}
    if place == "server_settings":
        return service(added_servers=setting)
    if place == "virtual_service":
        return service(**setting)
    if place == "virtual_router":
        return router(**setting)
    if place in lists:
        return router(**{lists[place]: [setting]})
    if "eab_key_id" in setting:
        return {place: {"eab_key_file": eab_key_file().name, **setting}}
    is_named = place in ("tracker", "sync_group", "server_group", "director")
    return {f"{place}.n{number}" if is_named else place: setting}


def file_with(settings=()) -> str:
    """`settings`: (table, key, value) for each."""
    return file_with_tables((place, {key: value}) for place, key, value in settings)


def file_with_tables(settings) -> str:
    """`settings`: (table, its keys with their values) for each."""
    tables = {
        "": {},
        "global": {"workers": 1, "max_removed_percent": 100},
        "metrics": {"listen": "127.0.0.1:9650", "page": True},
        "virtual_router.web": dict(ROUTER),
    }
    for number, (place, setting) in enumerate(settings):
        for header, keys in tables_with(number, place, setting).items():
            tables.setdefault(header, {}).update(keys)
    return "".join(
        (header and f"[{header}]\n") + "".join(f"{key} = {toml(value)}\n" for key, value in keys.items())
        for header, keys in tables.items()
    )
