# SPDX-License-Identifier: GPL-2.0-or-later
all:
	$(MAKE) -C $(KDIR) M=$(CURDIR) modules
