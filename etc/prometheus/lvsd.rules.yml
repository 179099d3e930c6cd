# SPDX-License-Identifier: GPL-2.0-or-later
# Alerts for lvsd. Copy this file to a path that `rule_files` in prometheus.yml includes, and let Prometheus scrape every
# director, as shown below. If you have several pairs of directors, give each pair its own `cluster` label.
#
# On the directors, set `metrics = { listen = "0.0.0.0:9107" }`, or use another address that Prometheus can reach.
#
#   scrape_configs:
#     - job_name: lvsd
#       scrape_interval: 15s
#       static_configs:
#         - { targets: ["director1:9107", "director2:9107"], labels: { cluster: "web" } }
#
# One outage is one critical alert. lvsd finds the faults itself, so the other rules are only for those that it cannot see.
#
# After a restart or a failover, lvsd needs some failed requests to see an outage again. `keep_firing_for` bridges that
# time, and needs Prometheus 2.42.
#
# To check this file: promtool check rules lvsd.rules.yml
groups:
  - name: lvsd
    interval: 15s
    rules:
      # The kind is no label, because it can change while the outage lasts. A director without the cluster's key knows the
      # kind of the other one's outage, but not its service. The service "*" stands for several that have failed together.
      - alert: LvsdOutage
        expr: >-
          group by (job, cluster, service) (lvsd_outage{harm="now", service!=""}
          or lvsd_outage{harm="now"} unless on (job, cluster, kind) lvsd_outage{harm="now", service!=""})
        for: 30s
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            Clients{{ with $labels.service }} of {{ if eq . "*" }}several services{{ else }}{{ . }}{{ end }}{{ end }} fail
            {{- with printf "lvsd_outage{harm='now',cluster='%s',service='%s'}" $labels.cluster $labels.service | query }}:
            {{ . | first | label "kind" }}{{ end }}
          description: "Run lvsctl doctor on any director. Its first line names the cause."

      # It waits longer, because the same fault may yet turn out to be an outage. The outage of a service does not
      # silence it, because a service can lack its servers for days.
      - alert: LvsdAtRisk
        expr: >-
          group by (job, cluster) (lvsd_outage{harm="later"})
          unless on (job, cluster) lvsd_outage{harm="now", service=""}
          unless on (job, cluster) sum by (job, cluster, router, family) (lvsd_vrrp_master) != 1
        for: 1m
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            Clients would fail after a failover or a restart
            {{- with printf "lvsd_outage{harm='later',cluster='%s'}" $labels.cluster | query }}:
            {{ . | first | label "kind" }}{{ end }}
          description: "Run lvsctl doctor on any director. Its first line names the cause."

      - alert: LvsdUnreachable
        expr: max by (job, cluster) (up{job="lvsd"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No director answers"
          description: "Prometheus cannot read the metrics of any director. If no lvsd runs, nobody serves the clients."

      # Directors that do not hear each other at all cannot notice this. One that has also lost its servers pages already,
      # with an outage that no other director has.
      - alert: LvsdNotOneMaster
        expr: >-
          sum by (job, cluster, router, family) (lvsd_vrrp_master) != 1
          unless on (job, cluster) lvsd_outage{harm="now", service=""}
          unless on (job, cluster) count by (job, cluster, service) (lvsd_outage{harm="now"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Virtual router {{ $labels.router }} ({{ $labels.family }}) has {{ $value }} masters"
          description: "Run lvsctl doctor on each director, and check the network and the firewalls between them."

      - alert: LvsdWarning
        expr: group by (job, cluster, kind) (lvsd_alert{urgent="no"}) unless on (job, cluster) lvsd_outage{harm="now", service=""}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "lvsd has the alert {{ $labels.kind }}"
          description: "Run lvsctl status on any director. It names the cause, and a command that helps."

      # If its lvsd is down, the other directors raise an outage.
      - alert: LvsdDirectorUnreachable
        expr: up{job="lvsd"} == 0 and on (job, cluster) up == 1 unless on (job, cluster) lvsd_outage
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot read the metrics of {{ $labels.instance }}"
          description: "The other directors report no outage. Check the firewall, and `listen` in [metrics]."

      # lvsd raises an outage only from 40 % on. A short burst has left the range before the time of `for` has passed.
      - alert: LvsdErrorShare
        expr: >-
          sum by (job, cluster, service) (increase(lvsd_service_errors_total[1m])) > 3
          > 0.05 * sum by (job, cluster, service) (increase(lvsd_service_requests_total[1m]))
          unless on (job, cluster, service) lvsd_outage{harm="now"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "More than 5 % of the requests of service {{ $labels.service }} fail"
          description: "Run lvsctl status {{ $labels.service }} to see the route and the server."

      - alert: LvsdRoleFlapping
        expr: sum by (job, cluster, router) (increase(lvsd_vrrp_transitions_total[15m])) > 8
        labels: { severity: warning }
        annotations:
          summary: "Virtual router {{ $labels.router }} keeps changing its master"
          description: "lvsctl events --event vrrp-state says why. Often adverts are lost or late."

      - alert: LvsdDirectorSlow
        expr: >-
          group by (job, cluster, instance)
          (rate(lvsd_vrrp_late_wakeups_total[5m]) > 0.1 or lvsd_check_lag_seconds{stat="p99"} > 1)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "VRRP or the health checks of {{ $labels.instance }} run late"
          description: "Check the load of the machine and of its hypervisor. Late adverts can cause a failover."

      - alert: LvsdSynFlood
        expr: increase(lvsd_ipvs_syns_delayed_total[5m]) > 10000
        labels: { severity: warning }
        annotations:
          summary: "SYN flood on {{ $labels.instance }}"
          description: "IPVS accepts a new connection only after the client has sent its SYN again. New clients wait a second longer."
