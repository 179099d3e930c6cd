# SPDX-License-Identifier: GPL-2.0-or-later
"""SET_PEERS and GET_SYNC of our module, as ipvs/kmod/uapi/lvsd_ipvs.h describes them."""

import ipaddress
import re
import struct
from pathlib import Path

from kmod.vm import nl

UAPI = (Path(__file__).resolve().parents[3] / "ipvs/kmod/uapi/lvsd_ipvs.h").read_text(encoding="ascii")
COMMANDS, ATTRIBUTES = (re.findall(rf"^\tLVSD_IPVS_{kind}_(\w+),", UAPI, re.M) for kind in ("CMD", "ATTR"))


def _values(data: bytes) -> list[tuple[str, object]]:
    out = []
    for kind, value in nl.parse(data):
        name = ATTRIBUTES[kind].lower().removeprefix("sync_").removeprefix("peer_")
        if name == "peer":
            out.append((name, dict(_values(value))))
        elif name.endswith("address"):
            out.append((name, str(ipaddress.ip_address(value))))
        elif name != "pad":
            out.append((name, struct.unpack("=I" if len(value) == 4 else "=Q", value)[0] if value else True))
    return out


class Peers:
    """Make it in the namespace of the director."""

    def __init__(self):
        self.family = nl.Generic("LVSD_IPVS")

    def close(self) -> None:
        self.family.close()

    def set(self, own: str | None, peers=(), key: bytes | None = None, multicast: bool = False, ranks=()) -> int:
        """Returns the errno. `ranks`: the addresses of all directors in the order of their shares, if they are all active."""
        pairs = [("OWN_ADDRESS", ipaddress.ip_address(own).packed)] if own else []
        if ranks:
            pairs += [("SHARES", struct.pack("=I", len(ranks))), ("OWN_RANK", struct.pack("=I", ranks.index(own)))]
        for peer in peers:
            pairs.append(("PEER_ADDRESS", ipaddress.ip_address(peer).packed))
            if ranks:
                pairs.append(("PEER_RANK", struct.pack("=I", ranks.index(peer))))
        pairs += [("KEY", key)] * (key is not None) + [("MULTICAST", b"")] * multicast
        return self.family.ask(COMMANDS.index("SET_PEERS"), [(ATTRIBUTES.index(name), value) for name, value in pairs])[
            0
        ]

    def get(self) -> dict:
        """The attributes by their last words in lower case; a flag that is not set is missing. "peers": by address."""
        code, replies = self.family.ask(COMMANDS.index("GET_SYNC"))
        assert code == 0
        values = _values(replies[0][1][4:])
        return {
            **{name: value for name, value in values if name != "peer"},
            "peers": {value["address"]: value for name, value in values if name == "peer"},
        }

    def is_whole(self) -> bool:
        peers = self.get()["peers"]
        return bool(peers) and all("whole" in peer for peer in peers.values())
