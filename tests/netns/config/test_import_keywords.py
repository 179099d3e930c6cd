# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl import` drops no word silently. The keywords come from the installed keepalived.conf(5), and the meaning of
the samples comes from the installed keepalived: its dump of the configuration, and what `ip` shows."""

import gzip
import json
import re
import subprocess
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.keepalived import Keepalived, effective, run_import, seconds
from labkit.waiting import wait_for

# ---- every keyword

MANUAL = Path("/usr/share/man/man5/keepalived.conf.5.gz")
CHECKS = ["TCP_CHECK", "HTTP_GET", "SSL_GET", "SMTP_CHECK", "DNS_CHECK", "MISC_CHECK", "UDP_CHECK", "PING_CHECK"]
# The lines of these blocks begin with a name or an address.
LISTS = [
    (word,)
    for word in "virtual_ipaddress virtual_ipaddress_excluded virtual_routes virtual_rules static_ipaddress "
    "static_routes static_rules track_script track_process track_bfd track_interface group".split()
]


def keywords_of_manual() -> list[tuple[str, ...]]:
    """Each keyword after those of the blocks around it: ("vrrp_instance", "authentication", "auth_pass")."""
    text = gzip.decompress(MANUAL.read_bytes()).decode()
    text = text[text.index(".SH Global definitions") : text.index(".SH ADVANCED CONFIGURATION")]
    found, paths = {}, [[()]]
    for line in text.splitlines():
        bare = re.sub(r"\\f[BRI]", "", line).partition("#")[0].strip()
        if line.startswith(".SH"):
            paths = [[()]]
        if bare == "}":
            paths.pop()
        word = re.match(r"[A-Za-z][\w|-]*", bare)
        is_bold = line.lstrip().startswith("\\fB") and bare.endswith(("{", "|")) | (len(paths) > 1)
        is_alone = re.fullmatch(r"\s*\\fB[a-z_]+ ?\\fR[A-Z]*", line)
        is_plain = line[:1].isspace() and (
            bare.endswith("{") or re.match(r"[a-z]+(_[a-z]+)+( |$)", bare) and len(paths) > 1
        )
        if not word or not (is_bold or is_alone or is_plain) or paths[-1][0][-1:] in LISTS:
            continue
        inner = [
            path + (name,)
            for path in paths[-1]
            for name in (CHECKS if word[0] == "CHECKER_TYPE" else word[0].split("|"))
        ]
        found.update(dict.fromkeys(inner))
        if bare.endswith("{"):
            paths.append(inner)
    return list(found)


SERVER = "real_server 10.0.0.1 80 {\nweight 9\nHTTP_GET {\nurl {\npath /\n}\n}\n}"
INSTANCE = "interface eth0\nvirtual_router_id 1\nvirtual_ipaddress {\n192.0.2.1\n}"
DEFINED = """vrrp_script s {\nscript /bin/true\n}\nvrrp_track_process p {\nprocess p\n}\ntrack_file f {\nfile /run/f\n}
virtual_server_group g {\n192.0.2.7 80\n}\n"""
USED = (
    """vrrp_instance A {\ninterface eth0\nvirtual_router_id 8\nvirtual_ipaddress {\n192.0.2.8\n}
%\ntrack_interface {\neth2 weight 3\n}\n}
vrrp_instance B {\ninterface eth1\nvirtual_router_id 9\nversion 3\nvirtual_ipaddress {\n192.0.2.9\n}\n}
virtual_server group x {\n"""
    + SERVER
    + "\n}\n"
)

# The arguments and the contents of each block. "%" stands for the line under test; without it the line comes last.
BLOCKS = {
    "vrrp_instance": ("x", INSTANCE),
    "authentication": ("", "auth_pass one"),
    "vrrp_sync_group": ("x", "%\ngroup {\nA\nB\n}"),
    "vrrp_script": ("x", "script /bin/true"),
    "vrrp_track_process": ("x", "%\nprocess one"),
    "track_file": ("x", "%\nfile /run/one"),
    "virtual_server_group": ("x", "192.0.2.2 80"),
    "virtual_server": ("192.0.2.1 80", SERVER),
    "real_server": ("10.0.0.2 80", "HTTP_GET {\nurl {\npath /\n}\n}"),
    "url": ("", "path /two\nregex one"),
    "HTTP_GET": ("", "url {\npath /one\n}"),
    "SSL_GET": ("", "url {\npath /one\n}"),
    "MISC_CHECK": ("", "misc_path /bin/true\nretry 1"),
}
# Arguments that differ from the default. Other keywords get "7", or nothing if they are in FLAGS.
ARGUMENTS = {
    "state": "MASTER",
    "interface": "eth7",
    "version": "3",
    "vrrp_version": "3",
    "auth_type": "PASS",
    "use_vmac": "",
    "mcast_src_ip": "10.0.0.7",
    "unicast_src_ip": "10.0.0.7",
    "unicast_peer": "{\n10.0.0.7\n}",
    "script_user": "nobody",
    "virtual_ipaddress": "{\n192.0.2.7\n}",
    "virtual_ipaddress_excluded": "{\n192.0.2.7\n}",
    "group": "{\nB\nA\n}",
    "virtual_routes": "{\ndefault via 192.0.2.7\n}",
    "virtual_rules": "{\nfrom 192.0.2.7 table 7\n}",
    "track_interface": "{\neth7\n}",
    "track_script": "{\ns\n}",
    "track_process": "{\np\n}",
    "track_file": "{\nf\n}",
    "script": "/bin/false",
    "misc_path": "/bin/false",
    "user": "nobody",
    "file": "/run/two",
    "lvs_sched": "rr",
    "lvs_method": "DR",
    "sorry_server_lvs_method": "DR",
    "sorry_server": "10.0.0.7 80",
    "protocol": "TCP",
    "persistence_granularity": "255.255.255.0",
    "persistence_engine": "sip",
    "ip_family": "inet6",
    "path": "/seven",
    "connect_ip": "10.0.0.7",
    "bindto": "10.0.0.7",
    "status_code": "207",
    "regex_options": "caseless",
    "type": "MX",
    "payload": "37",
    "delay_before_retry": "0.7",
    "global_defs": "{\nvrrp_version 3\n}",
}
FLAGS = """vrrp_strict strict_mode enable_script_security v3_checksum_as_v2 native_ipv6 accept no_accept preempt nopreempt
no_virtual_ipaddress global_tracking sync_group_tracking_weight init_fail flag-1 flag-2 flag-3 sh-port sh-fallback mh-port
mh-fallback ops alpha omega inhibit_on_failure regex_no_match misc_dynamic require_reply""".split()
# Lines above the keyword, without which it would make no difference.
ABOVE = {
    "preempt": "nopreempt",
    "accept": "no_accept",
    "sorry_server_lvs_method": "sorry_server 10.0.0.7 80",
    "sh-port": "lvs_sched sh",
    "sh-fallback": "lvs_sched sh",
    "mh-port": "lvs_sched mh",
    "mh-fallback": "lvs_sched mh",
    "persistence_engine": "persistence_timeout",
    "hysteresis": "quorum 8",
    "lthreshold": "uthreshold 9",
    "auth_pass": "auth_type PASS",
    ("vrrp_instance", "v3_checksum_as_v2"): "version 3",
}
ABOVE_ALL = {"script_user": "vrrp_script x {\nscript /bin/true\n}\n"}


def sample_line(path) -> str:
    word = path[-1]
    if word in BLOCKS and (word != "track_file" or len(path) == 1):
        return f"{word} {BLOCKS[word][0]} {{\n{BLOCKS[word][1].replace('%', '')}\n}}"
    if word in CHECKS:
        return word + " {\n}"
    if word.startswith(("notify", "quorum_")) and word not in ("quorum_max", "notify_priority_changes"):
        return word + " /bin/true"
    return f"{word} {ARGUMENTS.get(word, '' if word in FLAGS else '7')}"


def sample_block(path, line: str) -> str:
    text = ABOVE.get(path, ABOVE.get(path[-1], "")) + "\n" + line
    for word in reversed(path[:-1]):
        arguments, contents = BLOCKS.get(word, ("", ""))
        if path[-1] == "no_virtual_ipaddress":
            contents = "interface eth0\nvirtual_router_id 1\nversion 3"
        text = f"{word} {arguments} {{\n{contents.replace('%', text) if '%' in contents else contents + chr(10) + text}\n}}"
    return text + "\n"


def sample_file(path, line: str) -> str:
    """The block, with the blocks that it refers to and those that refer to it."""
    text = sample_block(path, line)
    trackers = {"vrrp_script": "track_script", "vrrp_track_process": "track_process", "track_file": "track_file"}
    text += ABOVE_ALL.get(path[-1], "")
    text += USED.replace("%", "".join(f"{use} {{\nx\n}}\n" for word, use in trackers.items() if f"{word} x {{" in text))
    return text + DEFINED if path[0] == "global_defs" else DEFINED + text


def reviewed(done) -> str:
    """The result, after the operator has accepted the loss of its protections."""
    assert "unsafe_import = true" in done.stdout
    return done.stdout.replace("unsafe_import = true", "")


class Result:
    def __init__(self, done):
        assert done.returncode in (0, 2), done.stderr
        text = re.sub(r" \(line\s+(# )?\d+\)|\n# \(line \d+\)", "", done.stdout)
        self.status = done.returncode
        self.settings = [line for line in text.splitlines() if line and not line.startswith(("#", "unsafe_import"))]
        self.comments = " ".join(line[2:] for line in text.splitlines() if line.startswith("#"))


@pytest.mark.parametrize("step", [7, pytest.param(1, marks=pytest.mark.full)])
def test_every_keyword_of_the_manual_is_translated_or_commented_or_without_effect(tmp_path, step):
    source, results = tmp_path / "keepalived.conf", {}

    def result(path, line):
        text = sample_file(path, line)
        if text not in results:
            results[text] = Result(run_import(source, text))
        return results[text]

    def keepalived_does_not_know(path):
        source.write_text(sample_block(path, sample_line(path)))
        done = subprocess.run(["keepalived", "-t", "-f", source], text=True, capture_output=True, timeout=60)
        return f"Unknown keyword '{path[-1]}'" in done.stderr + done.stdout

    def class_of(path):
        line = sample_line(path)
        before, after = result(path, ""), result(path, line)
        if f"unknown word `{path[-1]}`" in after.comments:
            return "without effect" if keepalived_does_not_know(path) else "called unknown, but keepalived knows it"
        if before.settings == after.settings:
            if any(
                word in before.comments and word not in BLOCKS and word not in CHECKS + ["global_defs"]
                for word in path[:-1]
            ):
                return "commented"  # with its whole block
            if before.comments == after.comments:
                return "dropped silently"
            return "commented"
        first, separator, rest = line.partition("\n")
        stray = result(
            path, (first[:-1] + " stray {" if separator else first + " nobody nobody stray") + separator + rest
        )
        return "translated" if stray.comments != after.comments else "drops a further argument silently"

    paths = keywords_of_manual()
    assert len(paths) > 380 and {("use_pid_dir",), ("vrrp_track_process", "param_match"), ("SSL", "key")} <= set(paths)
    classes = {}
    for path in paths[::step]:
        classes.setdefault(class_of(path), []).append(" > ".join(path))
    print({name: len(members) for name, members in classes.items()}, classes.get("without effect"))
    assert {
        name: members for name, members in classes.items() if name not in ("translated", "commented", "without effect")
    } == {}
    assert len(classes["translated"]) > 150 // step


# ---- the meaning of samples

DIRECTORS = topology.dr(directors=2, servers=0, clients=0)
PASSWORD = "authentication {\nauth_type %s\nauth_pass %s\n}\n"
TRACKERS = """
global_defs {\nscript_user root\n}
vrrp_script plain {\nscript /usr/bin/true\n}
vrrp_script heavy {\nscript /usr/bin/true\nweight 5\n}
vrrp_track_process daemon {\nprocess keepalived\n}
track_file file {\nfile /run/no-such-file\n}
"""
ELECTIONS = [
    "",
    "priority 0",
    "priority 256\nstate MASTER",
    "priority 50x",
    "priority 7\npriority 9",
    "state MASTER",
    "state master",
    "state MASTER\nstate BACKUP",
    "nopreempt",
    "nopreempt\npreempt",
    "state MASTER\npriority 9\nnopreempt",
    "state master\nnopreempt",
    "strict_mode\nstate MASTER\npriority 9\nnopreempt",
    "preempt_delay 2.5",
    "preempt_delay 1001",
    "preempt_delay 5\nstrict_mode",
    "preempt_delay 5\nnopreempt",
    "advert_int 0",
    "advert_int 0.4",
    "advert_int 2.5",
    "advert_int 256",
    "advert_int 2s",
    "version 3\nadvert_int 0.255",
    "version 3\nadvert_int 0.001",
    "version 3\nversion 2",
    "version 4",
    PASSWORD % ("PASS", "secret"),
    PASSWORD % ("pass", "secret"),
    PASSWORD % ("PASS", "'secret'"),
    PASSWORD % ("PASS", '"a b\\tc"'),
    PASSWORD % ("PASS", '"a#b"#c'),
    PASSWORD % ("PASS", "it's#more"),
    PASSWORD % ("PASS", "longer-than-eight"),
    PASSWORD % ("PASS", "secret") + "strict_mode",
    PASSWORD % ("PASS", "secret") + "strict_mode off",
    PASSWORD % ("PASS", "secret") + "version 3",
    "track_script {\nplain\nheavy\n}",
    "track_script {\nplain weight -254\nheavy weight 0\n}",
    "track_script {\nlate\n}",
    "track_script {\nplain wieght 5\nheavy weight\n}",
    "track_script {\nplain heavy\n}",
    "track_process {\ndaemon\n}",
    "track_script {\nplain weight 2\nplain weight 3\n}",
    "track_interface {\neth0 weight 5\nlo weight -7\n}",
    "priority 255\ntrack_script {\nplain\nheavy\n}\ntrack_file {\nfile\n}",
    "track_file {\nfile weight 0\n}",
]


def election_in_dump(dump: str) -> dict:
    def value(label, default=None):
        found = re.search(rf"(?m)^ +{label} = (.*)$", dump)
        return found[1] if found else default

    number, unit = value("Advert interval").split()
    tracked = "".join(re.findall(r"(?m)^   Tracked \w+ :\n((?:     .*\n)*)", dump))
    return {
        "version": int(value("VRRP Version")),
        "priority": int(value("Priority")),
        "advert_interval": int(number) / (1 if unit == "sec" else 1000),
        "preempt": value("Preempt") == "enabled",
        "preempt_delay": float(value("Preempt delay", "0").split()[0]),
        "password": value("Password"),
        "track": {name: int(weight) for name, weight in re.findall(r"(\w+),? weight (-?\d+)", tracked)},
    }


def election_in_lvsd(router: dict) -> dict:
    return {
        "version": router["version"],
        "priority": router["priority"],
        "advert_interval": seconds(router["advert_interval"]),
        "preempt": router["preempt"],
        "preempt_delay": seconds(router.get("preempt_delay", "0s")),
        "password": router.get("password"),
        "track": {track["tracker"].removesuffix("-reverse"): track["weight"] for track in router["track"]},
    }


def test_elections_are_those_of_the_dump_of_keepalived(make_cluster):
    d1 = make_cluster(DIRECTORS)["d1"]
    config = (
        TRACKERS
        + "".join(
            f"vrrp_instance V{vrid} {{\ninterface eth0\nvirtual_router_id {vrid}\n{lines}\nvirtual_ipaddress {{\n192.0.2.{vrid}\n}}\n}}\n"
            for vrid, lines in enumerate(ELECTIONS, 1)
        )
        + "vrrp_script late {\nscript /usr/bin/true\n}\n"
    )
    keepalived = Keepalived(d1, config).start()
    wait_for(lambda: "< Interfaces >" in keepalived.log(), 20, "keepalived has dumped its configuration")
    keepalived.stop()
    topology_part = keepalived.log().partition("< VRRP Topology >")[2].partition("------<")[0]
    dumps = topology_part.split(" VRRP Instance = ")[1:]
    routers = effective(d1.directory / "lvsd.toml", reviewed(run_import(keepalived.config, config)))["virtual_router"]
    assert len(dumps) == len(routers) == len(ELECTIONS)
    differences = []
    for lines, dump, router in zip(ELECTIONS, dumps, routers.values()):
        theirs, ours = election_in_dump(dump), election_in_lvsd(router)
        differences += [
            f"{lines!r}: {key} is {ours[key]}, not {theirs[key]}" for key in theirs if theirs[key] != ours[key]
        ]
    assert not differences, "\n".join(differences)


NETWORK = """
global_defs {
    dynamic_interfaces
}
vrrp_instance V {
    interface eth0
    virtual_router_id 1
    version 3
    advert_int 0.05
    virtual_ipaddress {
        192.0.2.10/255.255.255.0
        192.0.2.11/24 brd 192.0.2.255 dev eth0 label eth0:1 scope global
        192.0.2.12 label eth0:much-too-long
        192.0.2.13 dev
        2001:db8::14
    }
    virtual_ipaddress_excluded {
        2001:db8::10/64
    }
    virtual_routes {
        203.0.113.0/26 via 10.77.0.253 metric 5 mtu 1400
        src 192.0.2.11 to 203.0.113.64/26 dev eth0 table 7
        198.51.100.0/24 dev eth0 gateway 10.77.0.253
        198.51.100.0/25 via 10.77.0.253 dev eth0 proto static
        blackhole 203.0.113.128/26 preference 9
        default via 10.77.0.253 table 8
        2001:db8:5::/64 dev eth0
    }
    virtual_rules {
        from 192.0.2.0/25 table 7
        to 192.0.2.128/25 table 8
        from 192.0.2.1
        from 2001:db8::/64 table 9
        fwmark 5 prohibit priority 70
    }
}
vrrp_instance W {
    interface eth0
    virtual_router_id 2
    version 3
    advert_int 0.05
    use_vmac vip0
    virtual_ipaddress {
        198.18.0.1/32 dev vip0
    }
}
"""


def network_of(node) -> set:
    def shown(*words):
        return json.loads(node.run(["ip", "-j", *words]).stdout)

    out = {
        (address["local"], address["prefixlen"], address.get("label") if link["ifname"] == "eth0" else link["address"])
        for link in shown("address")
        for address in link["addr_info"]
        if address["scope"] == "global"
    }
    for family in ("-4", "-6"):
        out |= {
            tuple(
                str(route.get(key))
                for key in ("type", "dst", "gateway", "dev", "table", "metric", "prefsrc", "metrics")
            )
            for route in shown(family, "route", "show", "table", "all")
            if route.get("protocol") != "kernel"
        }
        out |= {
            tuple(sorted((key, value) for key, value in rule.items() if key != "protocol"))
            for rule in shown(family, "rule")
        }
    return out


def test_addresses_routes_and_rules_are_those_of_keepalived(make_cluster):
    cluster = make_cluster(DIRECTORS)
    d1, d2 = cluster["d1"], cluster["d2"]
    before = network_of(d1) | network_of(d2)
    keepalived = Keepalived(d1, NETWORK).start()
    wait_for(lambda: len(network_of(d1) - before) >= 13, 20, "keepalived is master of both")
    theirs = network_of(d1) - before
    keepalived.stop()
    done = run_import(keepalived.config, NETWORK)
    assert done.returncode == 2 and "gateway" in done.stderr and 'virtual_mac_dev = "vip0"' in done.stdout
    Director(d2, done.stdout).start().wait_routers("master")
    wait_for(lambda: network_of(d2) - before == theirs, 30, f"lvsd has added the same: {theirs}")


STRICT = (
    """global_defs {\nvrrp_strict\n}\nvrrp_instance V {\ninterface eth0\nvirtual_router_id 1\npriority %d
"""
    + PASSWORD % ("PASS", "1111")
    + "virtual_ipaddress {\n192.0.2.1\n}\n}\n"
)


def test_strict_mode_with_a_password_elects_one_master(make_cluster):
    cluster = make_cluster(DIRECTORS)
    d1, d2 = cluster["d1"], cluster["d2"]
    Keepalived(d1, STRICT % 255).start()
    wait_for(lambda: "192.0.2.1" in d1.addresses(), 20, "keepalived is master")
    director = Director(d2, reviewed(run_import(d2.directory / "keepalived.conf", STRICT % 100))).start()
    director.wait_routers("backup")
    wait_for(
        lambda: director.status()["routers"][0]["instances"][0]["adverts_received"] > 0, 30, "lvsd accepts its adverts"
    )

    director.accept(director.config.read_text().replace("version = 2", 'version = 2\npassword = "1111"'))
    director.stop()
    director.start().wait_routers("master")
    wait_for(
        lambda: "adverts were discarded (authentication)"
        in director.status()["routers"][0]["instances"][0]["explanation"],
        30,
        "the role has its explanation",
    )
    wait_for(lambda: "V has discarded adverts" in director.screen(), 20, "status names the adverts")
    assert "systemctl start lvsd" not in director.screen()


@pytest.mark.parametrize(
    "own, length, changes",
    [(["fd00::2"], 64, True), (["fd00::2"], 128, False), (["fd00::2", "2001:db8::2"], 64, False)],
)
def test_a_look_says_if_the_host_loses_its_ipv6_source(make_cluster, own, length, changes):
    node = make_cluster(topology.one_armed(directors=1, servers=0, clients=0))["d1"]
    node.run(["ip", "-6", "address", "flush", "scope", "global"])
    for address in own:
        node.run(["ip", "address", "add", f"{address}/64", "dev", "eth0", "nodad"])
    node.run(["ip", "-6", "route", "replace", "default", "dev", "eth0"])

    def source_as_master() -> str:
        wait_for(lambda: "2001:db8::10" in node.addresses(), 30, "d1 is master")
        return node.run(["ip", "route", "get", "2a00::1"]).stdout.partition(" src ")[2].split()[0]

    instance = "interface eth0\nvirtual_router_id 51\nadvert_int 0.1\n"
    keepalived = Keepalived(
        node, f"vrrp_instance V {{\n{instance}virtual_ipaddress {{\n2001:db8::10/{length}\n}}\n}}\n"
    )
    keepalived.start()
    before = source_as_master()
    imported = node.run(["lvsctl", "import", keepalived.config], check=False)
    keepalived.stop()

    Director(node, imported.stdout).start()
    assert (before != "fd00::2" and source_as_master() == "fd00::2") == changes
    assert ("lvsd deprecates this address" in imported.stderr) == changes
