# SPDX-License-Identifier: GPL-2.0-or-later
"""The code behind tests/lab: packages, builds, virtual machines, clusters of namespaces, and the test runner.

It needs only Python's standard library, except for terminal.py and the client of HTTP/2 in soak/.

    The commands
        cli.py, __main__.py   tests/lab
        say.py, paths.py      how the lab speaks, and where things are
        child.py              programs it runs
        locking.py, priority.py   one lab at a time, and whose work waits
        host.py, preflight.py what it may use here, and what it says before it begins
        packages.py, layer.py what it installs, and what it only unpacks
        toolchain.py          GCC and CMake, which come from the host
        conda.py              programs that Debian lacks
        build.py, progress.py compiles the tree, and how long that will take
        repository.py         `tests/lab packages`
    Machines and roots
        machine/              a virtual machine, its kernel and its modules
        ipvs_modules.py       IPVS in the running kernel
        cleanroot.py          a Debian with nothing of ours in it
        releases.py, roots.py, workshop.py      other releases of Debian, and building in them
    A cluster, natively or in the machine
        topology.py           as data
        cluster.py            made of namespaces
        director.py, routers.py, dbus_peer.py   lvsd in it, and what it says
        keepalived.py         keepalived in it, and the import of its file
        etcd.py               Debian's etcd on a node
        discovery.py          a real Kubernetes and a real Consul on a node, and the servers in them
        snmp.py               snmpd, a receiver of traps, and the comparison of two walks
        split_brain.py        cuts of the network, and a trace of who holds an address
        arp.py                counts the ARP requests and neighbour solicitations of a node
        waiting.py            for a condition, never for a time
        health.py             asserts that it has no alert
        sync_wire.py          what directors tell each other of their connections
        sessions.py           TCP connections that stay open, and a stand-in for a database
        fleet.py              applications whose pods come and go, and their clients
        late.py               a site with late binding
        fullnat.py            a site with full NAT in our module, programmed by netlink
        ipsec.py              IPsec between two nodes, and a tap for packets that bypass it
        active.py, bgp.py     directors that are all active, and their routing daemons
        active_fullnat.py     the same with full NAT
        random_operator.py    random steps with directors under systemd, and what must hold after each
        terminal.py           what a person sees of a program; it needs pyte
    Tests and measurements
        runner/               `tests/lab test` and `tests/lab lint`
        guides/               carries out the guides of docs
        fixtures.py           what tests have at hand
        loading.py            loads a Python file by its path
        bench/                `tests/lab bench`, and the page of its results
        soak/                 `tests/lab bench soak`
    demo/                     `tests/lab demo`
    selftest/                 tests of the lab that boot machines
"""
