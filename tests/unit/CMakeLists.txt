# SPDX-License-Identifier: GPL-2.0-or-later
# One folder per library, each with its own CMakeLists.txt.
foreach(part base config import engine director peers witness cluster proxy vrrp checkers ipvs state metrics dbus ctl runtime runner
        firewall timeline tls)
    add_subdirectory(${part})
endforeach()
