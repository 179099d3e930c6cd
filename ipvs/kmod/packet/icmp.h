/* SPDX-License-Identifier: GPL-2.0 */
/* Packets without ports: ICMP errors and IPsec.  Both functions are [packet], and return a verdict. */
#ifndef LVS_PACKET_ICMP_H
#define LVS_PACKET_ICMP_H

#include "conn/context.h"

unsigned int lvs_icmp(struct lvs_ctx *x);
/* AH and ESP follow the key exchange between the same addresses. */
unsigned int lvs_other_proto(struct lvs_ctx *x);

#endif
