# SPDX-License-Identifier: GPL-2.0
# make check: the pure core of ipvs/kmod in user space, under ASan and UBSan.
MODULE = ../../../ipvs/kmod
# For another architecture, set CC, EMULATOR and the sanitizers that work there.
SANITIZE = address,undefined
# Every function of a scheduler has the same parameters, needed or not.
CFLAGS = -O1 -g -Wall -Wextra -Wno-sign-compare -Wno-unused-parameter -fsanitize=$(SANITIZE) \
	-fno-sanitize-recover=all -I. -Iinclude -I$(MODULE)
OUT ?= .
NAMES = $(basename $(wildcard *_test.c))
TESTS = $(addprefix $(OUT)/,$(NAMES))
SOURCES = $(wildcard *.h) $(wildcard include/*/*.h) $(wildcard $(MODULE)/*/*.[ch])

check: $(TESTS)
	for test in $(TESTS); do $(EMULATOR) $$test || exit 1; done

$(OUT)/%: %.c $(SOURCES)
	$(CC) $(CFLAGS) -pthread -o $@ $<

clean:
	rm -f $(TESTS)

.PHONY: check clean
