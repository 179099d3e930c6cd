# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd-provider and lvsd's end of it on a node, without a director (tests/tools/provider_client.cpp)."""

import json
import shutil
import subprocess
import threading
from collections import defaultdict
from pathlib import Path

from labkit.waiting import wait_for

WITH_OWN_FILES = 'mount --bind hosts /etc/hosts && mount --bind resolv.conf /etc/resolv.conf && exec "$@"'


class Client:
    """The worker sees the files `hosts` and `resolv_conf` in place of those in /etc."""

    def __init__(self, node, program: str = "lvsd-provider"):
        self.node = node
        self.hosts = node.directory / "hosts"
        self.resolv_conf = node.directory / "resolv.conf"
        self.hosts.write_text("")
        self.resolv_conf.write_text("nameserver 127.0.0.1\n")
        self.answers = defaultdict(list)  # by the name of the list

        worker = shutil.which(program) or program
        command = ["unshare", "--mount", "sh", "-c", WITH_OWN_FILES, "sh", "provider_client", worker]
        self.process = node.in_namespace(
            lambda: subprocess.Popen(
                command, cwd=node.directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
            )
        )
        threading.Thread(target=self._receive, daemon=True).start()

    def _receive(self) -> None:
        for answer in map(json.loads, self.process.stdout):
            self.answers[answer["name"]].append(answer)

    def configure(self, *requests: dict, providers=()) -> "Client":
        state = {"providers": list(providers), "requests": requests}
        print(json.dumps(state, default=str), file=self.process.stdin, flush=True)
        return self

    def follow(self, provider: dict, *names: str, **options) -> "Client":
        """Requests only these lists of one provider. Each request also gets the `options`."""
        requests = [{"name": name, "provider": "p", **options} for name in names]
        return self.configure(*requests, providers=[provider | {"name": "p"}])

    def wait(self, name: str, servers, problem: str = "", round_: int = 0, timeout: float = 30) -> dict:
        """Returns the last answer once it has these servers and no problem, or one that contains `problem`.

        `servers` are texts such as "192.0.2.1:80", or None for an answer without servers.
        """

        def expected():
            answer = self.answers[name][-1]
            found = answer["servers"]
            assert (found is None) == (servers is None) and set(found or ()) == set(servers or ()), answer
            assert problem in answer["problem"] and bool(problem) == bool(answer["problem"]), answer
            assert answer["round"] == round_, answer
            return answer

        return wait_for(expected, timeout, f"the answer for {name}")

    def history(self, name: str) -> list[set[str] | None]:
        """The servers of each answer so far."""
        return [None if answer["servers"] is None else set(answer["servers"]) for answer in self.answers[name]]

    def workers(self) -> list[int]:
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        return [int(pid) for pid in children.read_text().split()]

    def processor_seconds(self) -> float:
        """The time that the main thread of the worker has used."""
        [worker] = self.workers()
        return int(Path(f"/proc/{worker}/schedstat").read_text().split()[0]) / 1e9
