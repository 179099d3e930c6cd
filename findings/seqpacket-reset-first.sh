#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux 6.1.194: one end of a pair of Unix sockets sends a last message and closes, while an answer to it is still unread.
# One would guess: the other end reads that message before it learns of the close, as it does with SOCK_STREAM.
# What happens: with SOCK_SEQPACKET the reset comes first. A reader that stops at the error loses the message, which is still there.
# lvsd's helper processes read on after a reset.
. "$(dirname "$0")/lib-vm.bash"

packages perl-base=5.36.0-7+deb12u4
machine <<'GUEST'
perl - <<'PERL'
use Socket;

sub show {
    my ($name, $type, $has_unread) = @_;
    socketpair(my $parent, my $child, AF_UNIX, $type, 0) or die $!;
    syswrite($child, "answer") if $has_unread;
    syswrite($parent, "message");
    close($parent);

    my $text;
    my @reads = map { defined sysread($child, $text, 100) ? $text || "end" : "$!" } 1 .. 3;
    print "$name: ", join(", ", @reads), "\n";
}

show("stream, unread answer", SOCK_STREAM, 1);
show("seqpacket, nothing unread", SOCK_SEQPACKET, 0);
show("seqpacket, unread answer", SOCK_SEQPACKET, 1);
PERL
GUEST

expect "a stream gives the message first" '^stream, unread answer: message, Connection reset by peer, end$'
expect "so does SOCK_SEQPACKET if the closing end has read everything" '^seqpacket, nothing unread: message, end, end$'
expect "otherwise the reset overtakes the message" '^seqpacket, unread answer: Connection reset by peer, message, end$'
