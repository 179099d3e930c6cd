#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1, the synchronisation daemons of IPVS on a quiet director: a client connects and sends a line.
# One would guess: the backup has the connection within milliseconds, and the sooner the less the master has to do.
# What happens: it takes two seconds and more, because a datagram waits until it is full or that old.
# Source: next_sync_buff() and IPVS_SYNC_FLUSH_TIME in ip_vs_sync.c of Linux 6.1.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
service -t $vip:80
d ipvsadm -a -t $vip:80 -r 10.0.0.11 -m
d ipvsadm --start-daemon master --mcast-interface eth1
s2 ipvsadm --start-daemon backup --mcast-interface eth0
ip netns exec d sleep 999 & master=$!
ip netns exec s2 sleep 999 & backup=$!
# has PID PORT: is that connection in the table of this process's host? Sets $now in centiseconds. It starts no program.
has() {
    read -r now idle < /proc/uptime
    now=${now%.*}${now#*.}
    while read -r row; do case $row in *" $2 "*ESTABLISHED*) return ;; esac; done < /proc/$1/net/ip_vs_conn
    false
}
echo "lags in ms:" $(for port in 4001 4002 4003; do
    c sh -c "{ echo GET /name HTTP/1.0; sleep 15; } | socat - TCP4:$vip:80,sourceport=$((0x$port))" > /dev/null &
    until has $master $port; do :; done
    begun=$now
    until has $backup $port; do :; done
    echo $((10 * (now - begun)))
done)
GUEST

expect "the backup lags by two to three seconds" '^lags in ms:( (19|2[0-9]|3[0-4])[0-9]0){3}$'
