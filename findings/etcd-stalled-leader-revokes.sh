#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# etcd 3.4.23, three members: the disk of the leader stalls for some seconds, as for a snapshot. The other two elect a new leader.
# One would guess: a lease that the new leader has just renewed lasts for its TTL.
# What happens: the former leader has let the lease expire by its own clock. When its disk goes on, it revokes the lease, and the
# key vanishes within a second of a successful renewal. So two clients can hold one lock. This happens in most stalls, not in all.
# Source: etcd issue 15247.
. "$(dirname "$0")/lib.bash"

packages etcd-server=3.4.23-4+b4 etcd-client=3.4.23-4+b4 e2fsprogs=1.47.0-2+b2
inside <<'SCRIPT'
cd /tmp
truncate -s 400M disk && mkfs.ext4 -q disk && mkdir m1 && mount -o loop disk m1 || exit
for n in 1 2 3; do
    etcd --name m$n --data-dir m$n/data --listen-client-urls http://127.0.0.$n:2379 --advertise-client-urls http://127.0.0.$n:2379 \
        --listen-peer-urls http://127.0.0.$n:2380 --initial-advertise-peer-urls http://127.0.0.$n:2380 \
        --initial-cluster m1=http://127.0.0.1:2380,m2=http://127.0.0.2:2380,m3=http://127.0.0.3:2380 > /dev/null 2>&1 &
done
ctl() { member=$1; shift; etcdctl --endpoints 127.0.0.$member:2379 "$@" 2> /dev/null; }
leads() { ctl $1 endpoint status | cut -d, -f5 | grep -q true; }
now() { cut -d' ' -f1 /proc/uptime | tr -d .; }  # hundredths of a second
until ctl 1 put other value > /dev/null; do sleep 1; done
first=$(ctl 1 endpoint status | cut -d' ' -f2 | tr -d ,)

for stall in 1 2 3 4 5 6 7 8; do
    until leads 1; do for n in 2 3; do leads $n && ctl $n move-leader $first > /dev/null; done; sleep 1; done
    lease=$(ctl 2 lease grant 5 | cut -d' ' -f2)
    ctl 2 put --lease $lease lock mine > /dev/null

    fsfreeze --freeze m1
    ctl 1 put other value > /dev/null &
    (sleep 12; fsfreeze --unfreeze m1) &
    thaw=$! end=$(($(now) + 1500)) renewed=0
    while [ $(now) -lt $end ]; do
        asked=$(now)
        timeout 1 etcdctl --endpoints 127.0.0.2:2379 lease keep-alive --once $lease 2> /dev/null | grep -q 'TTL(5)' && renewed=$asked
        ctl 2 --command-timeout 1s get lock --write-out fields | grep -q '"Count" : 0' && break
    done
    age=$(($(now) - renewed))
    wait $thaw
    [ $age -lt 300 ] && ! ctl 2 get lock | grep -q mine && echo "stall $stall: the key was gone ${age}0 ms after a renewal for 5 s" && break
done
SCRIPT

expect "a lease that was just renewed is revoked" '^stall [0-9]: the key was gone'
