#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1: a program reads net.ipv4.ip_forward, which has two bytes, with a large buffer.
# One would guess: the size of the buffer does not matter, as with any other file.
# What happens: for each read of a sysctl, the kernel allocates and clears as many bytes as the call asks for. So a read of
# 4 MiB fails with ENOMEM, however much memory is free. Another file of /proc takes the same call.
# Source: proc_sys_call_handler() in fs/proc/proc_sysctl.c.
. "$(dirname "$0")/lib-vm.bash"

machine <<'GUEST'
try() { echo "$1 with $2: $(d dd if="$1" bs="$2" count=1 2>&1 | head -n 1)"; }
try /proc/sys/net/ipv4/ip_forward 4k
try /proc/sys/net/ipv4/ip_forward 4M
try /proc/version 4M
GUEST

expect "a small buffer gets the value" 'ip_forward with 4k: 1$'
expect "a large buffer gets an error" 'ip_forward with 4M: .*Cannot allocate memory'
expect "another file takes that buffer" '^/proc/version with 4M: Linux version'
