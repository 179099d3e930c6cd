# SPDX-License-Identifier: GPL-2.0-or-later
"""The clients of databases.py. A session never connects again by itself, and has no timeout once it is open."""

import http.client
import itertools
import json
import socket
import ssl
import threading
import time
from contextlib import closing, suppress

import psycopg2
import pymysql

from labkit.cluster import enter_namespace

PASSWORD = "secret"
CONNECT_TIMEOUT = 2  # seconds
PAUSE = 0.1  # seconds between the writes of a session, and between its attempts to connect
OUTAGE = 0.5  # seconds; a shorter time without a write does not count
BROKEN = (OSError, psycopg2.Error, pymysql.Error, http.client.HTTPException)


class Refused(Exception):
    """The server has answered with an error, and the session lives."""


class Sql:
    def ask(self, *statements: str) -> list:
        """The first column of the last result."""
        cursor = self.connection.cursor()
        try:
            for statement in statements:
                cursor.execute(statement)
        except BROKEN as error:
            if self.is_open():
                raise Refused(error) from error
            raise
        return [row[0] for row in cursor.fetchall()] if cursor.description else []

    def write(self, number: int) -> None:
        self.ask(f"insert into app.numbers values ({number})")

    def numbers(self) -> set[int]:
        return set(self.ask("select n from app.numbers"))

    def close(self) -> None:
        self.connection.close()


class Postgres(Sql):
    PORT = 5432

    def __init__(self, address: str):
        self.connection = psycopg2.connect(
            host=address,
            user="app",
            password=PASSWORD,
            dbname="postgres",
            gssencmode="disable",
            connect_timeout=CONNECT_TIMEOUT,
        )
        self.connection.autocommit = True

    def is_open(self) -> bool:
        return not self.connection.closed


class Mysql(Sql):
    PORT = 3306

    def __init__(self, address: str):
        """With the path of a socket, it logs in as root."""
        login = (
            dict(unix_socket=address, user="root")
            if address.startswith("/")
            else dict(host=address, user="app", password=PASSWORD)
        )
        self.connection = pymysql.connect(**login, connect_timeout=CONNECT_TIMEOUT, autocommit=True)

    def is_open(self) -> bool:
        return self.connection.open


class Redis:
    PORT = 6379

    def __init__(self, address: str):
        with socket.create_connection((address, self.PORT), CONNECT_TIMEOUT) as connection:
            connection.settimeout(None)
            self.stream = connection.makefile("rw", newline="\r\n")

    def ask(self, command: str) -> str:
        """The first line of the reply."""
        print(command, file=self.stream, flush=True)
        line = self.stream.readline()
        if not line:
            raise ConnectionError("closed")
        if line.startswith("-"):
            raise Refused(line)
        return line

    def write(self, number: int) -> None:
        self.ask(f"SADD numbers {number}")

    def numbers(self) -> set[int]:
        count = int(self.ask("SMEMBERS numbers")[1:])
        sizes_and_values = [self.stream.readline() for _ in range(2 * count)]
        return set(map(int, sizes_and_values[1::2]))

    def close(self) -> None:
        self.stream.close()


class Kubernetes:
    PORT = 6443

    def __init__(self, address: str):
        self.connection = http.client.HTTPSConnection(
            address, self.PORT, timeout=CONNECT_TIMEOUT, context=ssl._create_unverified_context()
        )
        self.connection.auto_open = False
        self.connection.connect()
        self.connection.sock.settimeout(None)

    def ask(self, method: str, body: str | None = None) -> dict:
        self.connection.request(
            method, "/api/v1/namespaces/default/configmaps", body, {"Authorization": f"Bearer {PASSWORD}"}
        )
        response = self.connection.getresponse()
        text = response.read()
        if response.status >= 300:
            raise Refused(text)
        return json.loads(text)

    def write(self, number: int) -> None:
        self.ask("POST", json.dumps({"metadata": {"name": str(number)}}))

    def numbers(self) -> set[int]:
        return {int(each["metadata"]["name"]) for each in self.ask("GET")["items"]}

    def close(self) -> None:
        self.connection.close()


class Writers:
    """One session to each of `addresses`. A new one replaces a session that breaks."""

    _numbers = itertools.count(1)

    def __init__(self, node, session_type, addresses: list[str]):
        self.acknowledged: list[tuple[float, int]] = []  # the time and the number
        self.cuts: list[float] = []
        self.answered: set[int] = set()  # the sessions that are open, and have had an answer
        self.sessions = len(addresses)
        self.stopped = threading.Event()
        for index, address in enumerate(addresses):
            threading.Thread(target=self._run, args=(node, session_type, index, address), daemon=True).start()

    def _run(self, node, session_type, index: int, address: str) -> None:
        enter_namespace(node.namespace)
        while not self.stopped.wait(PAUSE):
            with suppress(*BROKEN), closing(session_type(address)) as session:
                self._write(session, index)
            if index in self.answered:
                self.answered.remove(index)
                self.cuts.append(time.monotonic())

    def _write(self, session, index: int) -> None:
        while not self.stopped.is_set():
            with suppress(Refused):
                session.write(number := next(self._numbers))
                self.acknowledged.append((time.monotonic(), number))
            self.answered.add(index)
            self.stopped.wait(PAUSE)

    def work(self) -> bool:
        return len(self.answered) == self.sessions and any(
            at > time.monotonic() - OUTAGE for at, _ in self.acknowledged[-1:]
        )

    def figures(self, begin: float, end: float, kept: set[int]) -> dict:
        """`kept`: the numbers that the real primary has afterwards. An acknowledged write that it lacks is lost."""
        writes = {number: at for at, number in self.acknowledged if begin <= at < end}
        gaps = [later - earlier for earlier, later in itertools.pairwise(sorted([begin, end, *writes.values()]))]
        return {
            "writes": len(writes),
            "lost": len(writes.keys() - kept),
            "sessions_cut": sum(begin <= at < end for at in self.cuts),
            "no_write_s": round(sum(gap for gap in gaps if gap > OUTAGE), 1),
        }
