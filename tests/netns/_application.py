# SPDX-License-Identifier: GPL-2.0-or-later
"""An application for gunicorn. Below /git/ it runs git-http-backend for the repositories in its directory. It answers every other
request with the body, and appends the body to the file `posted`."""

import os
import subprocess


def git(environ, body: bytes) -> tuple[str, list, bytes]:
    variables = {name: value for name, value in environ.items() if isinstance(value, str)} | {
        "PATH": os.environ["PATH"],
        "GIT_PROJECT_ROOT": os.getcwd(),
        "GIT_HTTP_EXPORT_ALL": "1",
        "REMOTE_USER": "lab",
        "PATH_INFO": environ["PATH_INFO"].removeprefix("/git"),
        "CONTENT_LENGTH": str(len(body)),
    }
    output = subprocess.run(
        ["git", "http-backend"], input=body, env=variables, stdout=subprocess.PIPE, check=True
    ).stdout
    head, _, content = output.partition(b"\r\n\r\n")
    fields = dict(line.split(": ", 1) for line in head.decode().split("\r\n"))
    return fields.pop("Status", "200 OK"), list(fields.items()), content


def application(environ, start_response):
    body = environ["wsgi.input"].read()
    if environ["PATH_INFO"].startswith("/git/"):
        status, fields, body = git(environ, body)
    else:
        status, fields = "200 OK", [("Content-Length", str(len(body)))]
        with open("posted", "ab") as file:
            file.write(body + b"\n")
    start_response(status, fields)
    return [body]
