// SPDX-License-Identifier: GPL-2.0
#include "table/outage.h"

bool lvs_outage_needs_control(const struct lvs_outage *o)
{
	return !lvs_outage_is_proved(o) && o->step % 4 >= 2;
}

void lvs_outage_record_miss(struct lvs_outage *o)
{
	/* The first miss is no step.  So three are known when a client repeats its SYN; see lvs_moves_one_way(). */
	if (o->missed && !lvs_outage_is_proved(o) && !lvs_outage_needs_control(o))
		WRITE_ONCE(o->step, o->step + 1);
	WRITE_ONCE(o->missed, o->missed + 1);
}

void lvs_outage_record_control(struct lvs_outage *o, bool is_answered)
{
	if (lvs_outage_is_proved(o))
		return;

	if (!is_answered)
		WRITE_ONCE(o->step, 0);
	else if (lvs_outage_needs_control(o))
		WRITE_ONCE(o->step, o->step + 1);
}
