# SPDX-License-Identifier: GPL-2.0-or-later
# One folder per library, each with its own CMakeLists.txt.
foreach(part base base/io base/runner config status cluster/heartbeat cluster/replication cluster/timeline host/firewall
        balancing/engine certificates proxy failover/witness providers api/dbus api/metrics director tools/ctl tools/import vrrp checkers ipvs)
    add_subdirectory(${part})
endforeach()
