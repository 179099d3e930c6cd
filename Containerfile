# SPDX-License-Identifier: GPL-2.0-or-later
# The image of lvsd. The context of the build is a folder with lvsd's package; see docs/containers.md.
ARG BASE=docker.io/library/debian:12-slim

FROM $BASE
COPY lvsd_*.deb /tmp/
RUN apt-get update \
    && apt-get install -y --no-install-recommends systemd-standalone-sysusers systemd-standalone-tmpfiles \
        ca-certificates curl iproute2 ipvsadm nftables procps uacme /tmp/lvsd_*.deb \
    && rm -rf /tmp/lvsd_*.deb /var/lib/apt/lists/*
VOLUME /var/lib/lvsd
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["lvsctl", "health"]
# Without it Docker takes a reload by `docker kill -s HUP` for a stop, and no longer restarts the container.
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/sbin/lvsd", "--supervise"]
