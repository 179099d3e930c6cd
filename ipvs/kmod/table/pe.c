// SPDX-License-Identifier: GPL-2.0
/* The registered persistence engine.  A service that uses it holds a reference to its module. */
#include <linux/kmod.h>
#include <linux/module.h>

#include "table/pe.h"

static const struct lvs_pe *lvs_pe;
static DEFINE_MUTEX(lvs_pe_lock);

int lvs_pe_register(const struct lvs_pe *pe)
{
	int err = -EBUSY;

	mutex_lock(&lvs_pe_lock);
	if (!lvs_pe) {
		lvs_pe = pe;
		err = 0;
	}
	mutex_unlock(&lvs_pe_lock);
	return err;
}
EXPORT_SYMBOL_GPL(lvs_pe_register);

void lvs_pe_unregister(const struct lvs_pe *pe)
{
	mutex_lock(&lvs_pe_lock);
	if (lvs_pe == pe)
		lvs_pe = NULL;
	mutex_unlock(&lvs_pe_lock);
	/* Packets may still use it for a service that is gone. */
	synchronize_rcu();
}
EXPORT_SYMBOL_GPL(lvs_pe_unregister);

static const struct lvs_pe *lvs_pe_there(const char *name)
{
	const struct lvs_pe *pe;

	mutex_lock(&lvs_pe_lock);
	pe = lvs_pe && !strcmp(lvs_pe->name, name) && try_module_get(lvs_pe->owner) ? lvs_pe : NULL;
	mutex_unlock(&lvs_pe_lock);
	return pe;
}

const struct lvs_pe *lvs_pe_get(const char *name)
{
	const struct lvs_pe *pe = lvs_pe_there(name);

	if (pe)
		return pe;
	request_module("ip_vs_pe_%s", name);
	return lvs_pe_there(name);
}

void lvs_pe_put(const struct lvs_pe *pe)
{
	if (pe)
		module_put(pe->owner);
}
