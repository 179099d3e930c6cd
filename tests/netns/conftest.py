# SPDX-License-Identifier: GPL-2.0-or-later
from labkit.fixtures import make_cluster  # noqa: F401 (a fixture)
