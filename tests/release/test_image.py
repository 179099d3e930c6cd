# SPDX-License-Identifier: GPL-2.0-or-later
"""buildah builds the image from the Containerfile, and a machine runs image_story.py with it. A small Debian of the lab takes the
place of the base image, so no registry is needed.

Docker's engine manages the cgroups of its whole kernel. In a machine it finds Debian's, and leaves those of this host alone.
"""

import json
import os
import subprocess
from pathlib import Path

import pytest

from labkit import build, layer, paths, releases, roots

LAB = {"size": "long"}

NAME = "localhost/lvsd"
STORY = Path(__file__).with_name("image_story.py")


@pytest.fixture
def image(tmp_path):
    """A folder with the image as `lvsd.tar` for Docker, and as `root` and `settings.json` for crun."""

    def buildah(*words) -> str:
        places = ["--root", tmp_path / "store", "--runroot", tmp_path / "run", "--storage-driver", "vfs"]
        return subprocess.check_output(["buildah", *places, *words], text=True).strip()

    build.build(paths.preset(), "lvsd-all")
    subprocess.run(["cpack", "-B", tmp_path / "packages"], cwd=paths.BUILD / paths.preset(), check=True)

    base = buildah("from", "scratch")
    buildah("add", base, roots.smallest(releases.here()), "/")
    buildah("commit", "--rm", base, "localhost/base")

    options = ["--isolation=chroot", "--format=docker", "--build-arg=BASE=localhost/base", f"--tag={NAME}"]
    buildah("build", *options, "-f", paths.ROOT / "Containerfile", tmp_path / "packages")

    buildah("push", NAME, f"docker-archive:{tmp_path}/lvsd.tar:{NAME}")
    (tmp_path / "root").symlink_to(buildah("mount", buildah("from", NAME)))
    (tmp_path / "settings.json").write_text(json.dumps(json.loads(buildah("inspect", NAME))["Docker"]["config"]))
    yield tmp_path

    buildah("rm", "--all")
    buildah("rmi", "--all")


@pytest.mark.timeout(2400)
def test_a_compose_service_and_a_pod_are_a_pair(image):
    layer.ensure("docker")
    machine = [paths.TESTS / "lab", "run", "--ipvs", "none", "--jiffies", "--memory", "3072", "--timeout", "1800", "--"]
    story = ["/usr/bin/python3", "-m", "pytest", "-p", "no:cacheprovider", "-vx", STORY]
    subprocess.run([*machine, *story], env=os.environ | {"LVSD_IMAGE": str(image)}, check=True)
