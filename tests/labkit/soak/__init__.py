# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab bench soak`: a pair of directors under systemd carries every kind of traffic, while something happens every few seconds.

    __main__.py   runs in the machine, and prints the rows of the result
    site.py       the directors, the servers and their network
    database.py   Redis
    traffic.py    the clients
    events.py     the changes and the faults
    verdict.py    the failures that a fault excuses; it is pure
"""
