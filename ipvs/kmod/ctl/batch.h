/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parses a BATCH request, and checks everything that can be checked without a
 * table.  Pure, also built in user space.
 */
#ifndef LVS_CTL_BATCH_H
#define LVS_CTL_BATCH_H

#include "lib/keys.h"
#include "uapi/lvsd_ipvs.h"

struct lvs_netns;
struct lvs_service;
struct lvs_undo;

struct lvs_want {
	const struct nlattr *attr;
	struct lvs_dest_key key;
	struct lvs_dest_cfg cfg;
};

struct lvs_step {
	const struct nlattr *attr;
	int kind;			/* LVSD_IPVS_ATTR_SERVICE_* */
	struct lvs_svc_key key;
	struct lvs_svc_cfg cfg;
	struct lvs_service *svc;
	u32 first, count;		/* the range of its servers in lvs_batch.wants */
};

struct lvs_batch {
	struct lvs_netns *ns;
	struct lvs_step *steps;
	struct lvs_want *wants;
	struct lvs_undo *undo;
	const struct lvs_step **by_key;	/* steps sorted */
	const struct lvs_want **sorted;	/* wants sorted within their step */
	u32 n_steps, n_wants, n_undo;
	const struct nlattr *bad;	/* the attribute at fault */
	u32 bad_step, bad_want;		/* its indices; U32_MAX: no server is at fault */
};

/*
 * Parses @len bytes of attributes at @head into @b, which then points into the
 * message.  @b must be zeroed except for ns, and must be freed even after an error.
 * Errors: -ENOMEM; -EINVAL for a misplaced server, or a duplicate service or server;
 * the errors of lvs_parse_service() and lvs_parse_dest().
 */
int lvs_batch_read(struct lvs_batch *b, const struct nlattr *head, int len);
void lvs_batch_free(struct lvs_batch *b);
/* Records the attribute at fault and returns @err. */
int lvs_batch_fail(struct lvs_batch *b, const struct nlattr *attr, u32 step, u32 want, int err);
/* Compares two pointers to wants, for sort(). */
int lvs_cmp_wants(const void *x, const void *y);

static inline bool lvs_has_servers(const struct lvs_step *s)
{
	return s->kind == LVSD_IPVS_ATTR_SERVICE_REPLACE ||
	       s->kind == LVSD_IPVS_ATTR_SERVICE_SERVERS;
}

static inline bool lvs_is_full(const struct lvs_step *s)
{
	return s->kind == LVSD_IPVS_ATTR_SERVICE_SET || s->kind == LVSD_IPVS_ATTR_SERVICE_REPLACE;
}

#endif
