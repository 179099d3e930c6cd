/* SPDX-License-Identifier: GPL-2.0 */
/*
 * FTP's lines that announce a data connection (RFC 959, RFC 2428), pure: also built in user
 * space.  The server's replies 227 (PASV) and 229 (EPSV) have to name the virtual address;
 * the client's commands PORT and EPRT pass unchanged.
 */
#ifndef LVS_HELPER_FTP_H
#define LVS_HELPER_FTP_H

#include "helper/app.h"

/* These are the functions of struct lvs_helper. */
enum lvs_offer_kind lvs_ftp_reply(const char *line, u32 len, struct lvs_offer *o);
enum lvs_offer_kind lvs_ftp_command(const char *line, u32 len, struct lvs_offer *o);
bool lvs_ftp_replace(const char *line, const struct lvs_offer *o,
		     const struct lvs_offer_ends *e, u16 port, struct lvs_replacement *splice);

#endif
