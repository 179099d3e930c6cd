# SPDX-License-Identifier: GPL-2.0
# make                     build for the running kernel
# make KDIR=<headers>      for another one
# make BUILD=<dir>         in <dir>, leaving this one clean (two kernels, one tree)
# make W=1 C=1 ...         with more warnings, with sparse
#
# The build finds the features of the kernel by compiling the files in
# compat/probes/, each of which uses one thing; lvs_config.h says which did compile.
# ANYTHING.c must compile: else the compiler does not fit the headers, and every
# other answer would be a wrong no.

KVER ?= $(shell uname -r)
KDIR ?= /lib/modules/$(KVER)/build
BUILD ?= .
HERE := $(abspath .)
OUT := $(abspath $(BUILD))
$(if $(word 3,$(HERE) $(OUT)),$(error Kbuild cannot take a path with a space: $(OUT)))
PROBES := $(notdir $(basename $(wildcard compat/probes/*.c)))
SOURCES := $(filter-out lvs_config.h %.mod.c,$(wildcard Kbuild *.[ch] */*.[ch] compat/probes/Kbuild compat/probes/*.c))
ANSWERS := $(filter-out ANYTHING,$(PROBES))

# Type information for the modules needs pahole, which the headers do not bring.
NO_BTF := $(if $(shell command -v pahole),,CONFIG_DEBUG_INFO_BTF_MODULES=)

all: $(OUT)/lvs_config.h
	+$(MAKE) -C $(KDIR) M=$(OUT) $(NO_BTF) modules

$(OUT)/lvs_config.h: $(wildcard compat/probes/*.c) Makefile | links
	@rm -f $(OUT)/compat/probes/*.o
	+-$(MAKE) -k -C $(KDIR) M=$(OUT)/compat/probes LVS_PROBES="$(PROBES)" W= C= >$(OUT)/compat/probes/log 2>&1
	@[ -f $(OUT)/compat/probes/ANYTHING.o ] || { cat $(OUT)/compat/probes/log >&2; \
		echo "The compiler does not fit the headers in $(KDIR): see above." >&2; \
		echo "Install the one that the package of these headers depends on." >&2; exit 1; }
	@{ echo "/* written by make: what this kernel has */"; \
	for p in $(ANSWERS); do \
		if [ -f $(OUT)/compat/probes/$$p.o ]; then echo "#define LVS_HAVE_$$p 1"; fi; \
	done; } >$@.new && mv $@.new $@
	@cat $@

# A build elsewhere sees the sources through links.
links:
ifneq ($(OUT),$(HERE))
	@mkdir -p $(addprefix $(OUT)/,$(sort $(dir $(SOURCES))))
	@for f in $(SOURCES); do ln -sf $(HERE)/$$f $(OUT)/$$f; done; rm -f $(OUT)/lvs_config.h.new
endif

clean:
	rm -rf $(OUT)/lvs_config.h $(OUT)/compat/probes/log
	+$(MAKE) -C $(KDIR) M=$(OUT) clean
	+$(MAKE) -C $(KDIR) M=$(OUT)/compat/probes clean

# Our module hides the kernel's own.  These files load that one if the kernel refuses ours.
install-fallback:
	install -D ../lvsd-ipvs $(INSTALL_MOD_PATH)/usr/sbin/lvsd-ipvs
	install -d $(INSTALL_MOD_PATH)/lib/modprobe.d
	../lvsd-ipvs modprobe-rules >$(INSTALL_MOD_PATH)/lib/modprobe.d/zz-lvsd-ipvs.conf

install: all install-fallback
	+$(MAKE) -C $(KDIR) M=$(OUT) INSTALL_MOD_DIR=updates modules_install

.PHONY: all links clean install install-fallback
