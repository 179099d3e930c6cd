#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# libsystemd 252: a string for sd-bus holds U+FFFF or U+FDD0, two of the code points that Unicode calls noncharacters.
# One would guess: all well-formed UTF-8 without NUL is a string of D-Bus. The specification allows noncharacters since 0.21.
# What happens: sd-bus can neither write such a string (EINVAL) nor read it (EBADMSG). libdbus 1.14 and GLib 2.74 send it,
# dbus-daemon passes it on, and libdbus reads it. Their neighbours U+FFFD and U+FDCF work everywhere.
# Source: the D-Bus Specification, "Basic types".
. "$(dirname "$0")/lib.bash"

packages libsystemd-dev=252.39-1~deb12u2 libsystemd0=252.39-1~deb12u2 tcc=0.9.27+git20200814.62c30a4a-1 libc6-dev=2.36-9+deb12u15 \
    dbus-daemon=1.14.10-1~deb12u2 dbus-bin=1.14.10-1~deb12u2 libdbus-1-3=1.14.10-1~deb12u2 \
    libglib2.0-bin=2.74.6-2+deb12u9 libglib2.0-0=2.74.6-2+deb12u9 libc-bin=2.36-9+deb12u15
cat > "$root/text.c" <<'PROGRAM'
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>
#include <systemd/sd-bus.h>

static const char *outcome(int result)
{
    return result < 0 ? strerrorname_np(-result) : "works";
}

static int take(sd_bus_message *call, void *data, sd_bus_error *error)
{
    const char *text;

    if (!sd_bus_message_is_method_call(call, "org.example", "Take"))
        return 0;
    return sd_bus_reply_method_return(call, "s", outcome(sd_bus_message_read(call, "s", &text)));
}

/* With an argument: appends it to a message. Without: a service that answers whether it could read the string of a call. */
int main(int count, char **arguments)
{
    sd_bus_message *message;
    sd_bus *bus;
    int busy;

    if (sd_bus_open_user(&bus) < 0)
        return 1;
    if (count > 1) {
        if (sd_bus_message_new_signal(bus, &message, "/", "org.example", "Text") < 0)
            return 1;
        puts(outcome(sd_bus_message_append(message, "s", arguments[1])));
        return 0;
    }
    sd_bus_add_object(bus, NULL, "/", take, NULL);
    sd_bus_request_name(bus, "org.example", 0);
    while ((busy = sd_bus_process(bus, NULL)) >= 0)
        if (!busy)
            sd_bus_wait(bus, UINT64_MAX);
    return 1;
}
PROGRAM
inside <<'SCRIPT'
export LC_ALL=C.UTF-8 DBUS_SESSION_BUS_ADDRESS=unix:path=/run/bus
tcc -o /text /text.c -lsystemd
dbus-uuidgen > /etc/machine-id
dbus-daemon --session --address=$DBUS_SESSION_BUS_ADDRESS --fork
dbus-monitor member=Take > /monitor &
/text &
gdbus wait --session --timeout 60 org.example
until grep -q NameLost /monitor; do sleep 0.1; done
try() {
    text=$(printf "a$2z")
    libdbus=$(dbus-send --print-reply=literal --dest=org.example / org.example.Take "string:$text" | tr -dc A-Za-z)
    glib=$(gdbus call --session --dest org.example --object-path / --method org.example.Take "'$text'" | tr -dc A-Za-z)
    echo "$1: sd-bus writes: $(/text "$text"); reads from libdbus: $libdbus; reads from GLib: $glib"
    for round in $(seq 100); do [ "$(grep -cF "$text" /monitor)" = 2 ] || sleep 0.1; done
    echo "$1: dbus-monitor has read $(grep -cF "$text" /monitor) calls"
}
try U+FFFD '\357\277\275'
try U+FDCF '\357\267\217'
try U+FFFF '\357\277\277'
try U+FDD0 '\357\267\220'
SCRIPT

for code in FFFD FDCF; do
    expect "sd-bus writes and reads U+$code" "^U\+$code: sd-bus writes: works; reads from libdbus: works; reads from GLib: works$"
done
for code in FFFF FDD0; do
    expect "libdbus and GLib send U+$code, and libdbus reads it" "^U\+$code: dbus-monitor has read 2 calls"
    expect "sd-bus neither writes nor reads it" "^U\+$code: sd-bus writes: EINVAL; reads from libdbus: EBADMSG; reads from GLib: EBADMSG$"
done
