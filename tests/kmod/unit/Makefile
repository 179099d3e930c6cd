# SPDX-License-Identifier: GPL-2.0
# make check: the pure core of ipvs/kmod in user space, under ASan and UBSan.
MODULE = ../../../ipvs/kmod
# For another architecture, set CC, EMULATOR and the sanitizers that work there.
SANITIZE = address,undefined
# Every function of a scheduler has the same parameters, needed or not.
CFLAGS = -O1 -g -Wall -Wextra -Wno-sign-compare -Wno-unused-parameter -fsanitize=$(SANITIZE) \
	-fno-sanitize-recover=all -I. -Iinclude -I$(MODULE)
OUT ?= .
NAMES = core_test conn_table_test retry_test control_test ftp_test sip_test sync_test sync_stream_test late_test fullnat_test udp_ports_test sched_test sched_tournament_test sched_twos_test sched_mh_test sched_cost_test sched_stress_test
TESTS = $(addprefix $(OUT)/,$(NAMES))
SOURCES = $(wildcard *.h) $(wildcard include/*/*.h) $(wildcard $(MODULE)/*/*.[ch])

check: $(TESTS)
	for test in $(TESTS); do $(EMULATOR) $$test || exit 1; done

build: $(TESTS)

$(OUT)/%: %.c $(SOURCES)
	$(CC) $(CFLAGS) -pthread -o $@ $<

clean:
	rm -f $(TESTS)

.PHONY: check build clean
