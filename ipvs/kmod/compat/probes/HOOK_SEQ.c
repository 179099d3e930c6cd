// SPDX-License-Identifier: GPL-2.0
#include <net/net_namespace.h>
unsigned int probe(const struct net *net);
unsigned int probe(const struct net *net)
{
	return net->nf.hook_base_seq;
}
