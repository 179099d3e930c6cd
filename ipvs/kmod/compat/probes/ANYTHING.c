// SPDX-License-Identifier: GPL-2.0
/* This compiles on every kernel.  If it fails, the compiler does not match the headers. */
#include <linux/module.h>
#include <net/sock.h>
int probe;
