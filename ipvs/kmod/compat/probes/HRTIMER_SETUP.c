// SPDX-License-Identifier: GPL-2.0
#include <linux/hrtimer.h>
void probe(struct hrtimer *t, enum hrtimer_restart (*ring)(struct hrtimer *));
void probe(struct hrtimer *t, enum hrtimer_restart (*ring)(struct hrtimer *))
{
	hrtimer_setup(t, ring, CLOCK_BOOTTIME, HRTIMER_MODE_ABS_SOFT);
}
