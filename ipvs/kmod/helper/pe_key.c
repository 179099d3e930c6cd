// SPDX-License-Identifier: GPL-2.0
/* Lets a persistence engine find the key of a datagram, and hashes that key. */
#include "helper/hooks.h"
#include "helper/pe_key.h"

u32 lvs_pe_key_hash(const struct lvs_netns *ns, const char *text, u32 len)
{
	u64 w[LVS_PE_KEY_MAX / 8 + 1] = { };

	memcpy(w, text, len);
	return lvs_hash_words(&ns->conns.key, w, (len + 7) / 8) & ~LVS_HASH_REPLY;
}

bool lvs_pe_key_find(struct lvs_ctx *x, const struct lvs_pe *pe, struct lvs_pe_key *call)
{
	u32 at = x->pkt.l4 + sizeof(struct udphdr);

	if (x->quoted || at >= x->pkt.end || skb_linearize(x->skb))
		return false;
	call->engine = pe->name;
	call->len = pe->find((const char *)x->skb->data + at, x->pkt.end - at, &call->text);
	if (!call->len)
		return false;
	call->hash = lvs_pe_key_hash(x->ns, call->text, call->len);
	return true;
}
