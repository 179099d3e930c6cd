/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The interface between ip_vs.ko and a helper: a module that understands a protocol whose
 * connections open others (ip_vs_ftp.ko).  The helper reads lines and says what they mean;
 * its functions are pure.  ip_vs.ko does everything else: helper.c.
 */
#ifndef LVS_HELPER_APP_H
#define LVS_HELPER_APP_H

#include "helper/seqadj.h"
#include "lib/keys.h"

enum lvs_offer_kind {
	LVS_OFFER_NONE,
	LVS_OFFER_PART,		/* the line is incomplete and has part of an address */
	LVS_OFFER_WHOLE,
	LVS_OFFER_REQUEST,	/* the client asks the server for an offer */
};

/* The address and port on which the client or the server listens for a data connection. */
struct lvs_offer {
	u8 af;			/* 0: no address is named */
	u8 at, cut;		/* offset and length of their text in the line, so far */
	bool continued;		/* another line of the same reply follows */
	u16 port;
	union nf_inet_addr addr;
};

struct lvs_offer_ends {
	u8 af;
	u32 passed;		/* characters of the line that the client has already */
	const __be32 *server, *virt;
};

struct lvs_helper {
	const char *name;
	u32 n_ports;
	u16 ports[LVS_HELPER_PORTS];
	/* Parses a line from the server.  The line may be incomplete. */
	enum lvs_offer_kind (*reply)(const char *line, u32 len, struct lvs_offer *o);
	/* The same for a line from the client. */
	enum lvs_offer_kind (*command)(const char *line, u32 len, struct lvs_offer *o);
	/*
	 * Fills @splice with the text that makes the client connect to @port of the virtual
	 * address.  splice->at is an offset in @line.  False: the line needs no change.
	 */
	bool (*replace)(const char *line, const struct lvs_offer *o,
			const struct lvs_offer_ends *e, u16 port, struct lvs_replacement *splice);
};

/* 1 + the index of @port in h->ports; 0: it is no control port. */
static inline u8 lvs_control_port(const struct lvs_helper *h, u16 port)
{
	u8 n;

	for (n = 0; n < h->n_ports; n++)
		if (h->ports[n] == port)
			return n + 1;
	return 0;
}

/* May sleep.  One helper at a time: -EBUSY. */
int lvs_helper_register(const struct lvs_helper *helper);
void lvs_helper_unregister(const struct lvs_helper *helper);

#endif
