# SPDX-License-Identifier: GPL-2.0-or-later
# The guide is docs/ansible.md.

# The template of /etc/lvsd/lvsd.toml. It must give the same file for all directors.
lvsd_config: lvsd.toml
# The secret of the cluster, from `openssl rand -hex 32`. It is required, and equals root on all directors.
lvsd_cluster_key: ""
# Apply a file that lvsd refuses without --force, and go on although a director is not ready.
lvsd_force: false
# Seconds to wait for a director or a server to become ready.
lvsd_ready_timeout: 60

# Package files on the control node. If there are none, apt installs lvsd_packages.
lvsd_debs: []
# A name with a version, such as lvsd=1.0.0-1+deb12, upgrades to that version.
lvsd_packages: [lvsd]
# A line for /etc/apt/sources.list.d/lvsd.list, unless apt knows the repository already.
lvsd_apt_source: ""

# For drain.yml and undrain.yml, which also need lvsd_service (its name) and lvsd_server (ADDRESS:PORT).
lvsd_directors: "{{ groups['directors'] }}"
# After this time lvsd cuts the remaining connections of the server.
lvsd_drain_timeout: 5m
lvsd_drain_reason: deploy with Ansible
