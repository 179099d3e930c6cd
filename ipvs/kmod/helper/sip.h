/* SPDX-License-Identifier: GPL-2.0 */
/* SIP messages (RFC 3261), pure: also built in user space. */
#ifndef LVS_HELPER_SIP_H
#define LVS_HELPER_SIP_H

#include "lib/kernel.h"

/* The Call-ID; see struct lvs_pe. */
u32 lvs_sip_call_id(const char *msg, u32 len, const char **id);

#endif
