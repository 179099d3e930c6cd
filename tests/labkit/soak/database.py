# SPDX-License-Identifier: GPL-2.0-or-later
"""A Redis primary and its replica, on two ports of one node. The clients append to one list."""

from ..waiting import wait_for

LIST = "writes"
PATIENCE_S = 60


class Database:
    def __init__(self, node):
        self.node, self.primary, self.replica = node, 6379, 6380

    def start(self) -> None:
        for port in (self.primary, self.replica):
            self.node.start(
                f"redis-{port}",
                [
                    "redis-server",
                    "--port",
                    port,
                    "--protected-mode",
                    "no",
                    "--save",
                    "",
                    "--dbfilename",
                    f"{port}.rdb",
                    "--repl-diskless-sync-delay",
                    "0",
                ],
            )
            wait_for(lambda port=port: self._ask(port, "ping") == ["PONG"], PATIENCE_S, "Redis answers", 0.5)
        self.replicate()

    def replicate(self) -> None:
        """The replica loses whatever was written to it."""
        self._ask(self.replica, "replicaof", "127.0.0.1", self.primary)
        self._wait_for_replica()

    def promote_replica(self) -> None:
        self._ask(self.replica, "replicaof", "no", "one")

    def swap_roles(self) -> None:
        """Redis itself loses no write in this."""
        wait_for(lambda: self._ask(self.primary, "failover") == ["OK"], PATIENCE_S, "Redis begins the failover", 0.5)
        self.primary, self.replica = self.replica, self.primary
        self._wait_for_replica()

    def stored(self) -> list[str]:
        return self._ask(self.primary, "lrange", LIST, 0, -1)

    def _wait_for_replica(self) -> None:
        wait_for(lambda: "connected" in self._ask(self.replica, "role"), PATIENCE_S, "the replica follows", 0.5)

    def _ask(self, port: int, *words) -> list[str]:
        return self.node.run(["redis-cli", "-p", port, *words], check=False).stdout.split()
