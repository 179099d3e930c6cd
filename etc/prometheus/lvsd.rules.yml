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
# To check this file: promtool check rules lvsd.rules.yml
groups:
  - name: lvsd
    interval: 15s
    rules:
      # The kinds that are left out have a rule of their own below.
      - alert: LvsdUrgent
        expr: lvsd_alert{urgent="yes", kind!~"no-lease|two-primaries|address-unassigned|no-answers|source-port-exhausted|source-blocked"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "lvsd on {{ $labels.instance }} has the urgent alert {{ $labels.kind }}"
          description: "Clients fail, or would after a failover or a restart. Run lvsctl doctor there: its first line names the cause."

      # A short burst has left the range before the time of `for` has passed.
      - alert: LvsdErrorShare
        expr: increase(lvsd_service_errors_total[1m]) > 3 and rate(lvsd_service_errors_total[1m]) > 0.05 * rate(lvsd_service_requests_total[1m])
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "more than 5 % of the requests of service {{ $labels.service }} fail"
          description: "Run lvsctl status {{ $labels.service }} on {{ $labels.instance }} to see the route and the server."

      - alert: LvsdUnreachable
        expr: up{job="lvsd"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "lvsd on {{ $labels.instance }} does not answer"
          description: "Prometheus cannot read its metrics. If lvsd is not running, there is only one director left."

      - alert: LvsdNoMaster
        expr: sum by (job, cluster, router, family) (lvsd_vrrp_master) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "virtual router {{ $labels.router }} ({{ $labels.family }}) has no master"
          description: "No director holds its virtual addresses, so clients cannot reach its services."

      - alert: LvsdTwoMasters
        expr: sum by (job, cluster, router, family) (lvsd_vrrp_master) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "virtual router {{ $labels.router }} ({{ $labels.family }}) has {{ $value }} masters"
          description: "The directors do not receive each other's adverts. Check the network and the firewalls between them."

      - alert: LvsdTwoMastersSeen
        expr: lvsd_peer_contested_routers > 0
        for: 5s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} and {{ $labels.peer }} are both master"
          description: "Split brain: they reach each other, but get no adverts from each other. Run lvsctl status: it names the network that is broken."

      - alert: LvsdNoLease
        expr: lvsd_alert{kind="no-lease"} > 0
        for: 5s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has neither the lease of the witness nor the promise of the other directors"
          description: "Perhaps nobody serves. lvsctl status says why, and names the command that forces a takeover."

      - alert: LvsdWitness
        expr: lvsd_alert{kind="witness"} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The witness of {{ $labels.instance }} does not work"
          description: "One more failure would stop the service. lvsctl status has the error of etcd."

      - alert: LvsdPeerGone
        expr: lvsd_peer_state{state="gone"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the other director {{ $labels.peer }}"
          description: "If this director fails, nobody takes over."

      - alert: LvsdPeerNotReady
        expr: lvsd_peer_ready == 0 and lvsd_peer_up == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "the other director {{ $labels.peer }} cannot take over from {{ $labels.instance }}"
          description: "Run lvsctl status to see the reason."

      - alert: LvsdConfigDiffers
        expr: lvsd_peer_same_config == 0 and lvsd_peer_up == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} and {{ $labels.peer }} have different configurations"
          description: "Clients would notice after a failover. Run lvsctl status to see what differs."

      - alert: LvsdRoleFlapping
        expr: increase(lvsd_vrrp_transitions_total[15m]) > 4
        labels: { severity: warning }
        annotations:
          summary: "virtual router {{ $labels.router }} keeps changing its master"
          description: "{{ $labels.instance }} became master {{ $value }} times in 15 minutes. Adverts are lost or late."

      - alert: LvsdRouterNotReady
        expr: lvsd_vrrp_state{state=~"fault|initialize"} == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot take over virtual router {{ $labels.router }}"
          description: "It is in the FAULT state or does not start ({{ $labels.state }}). Something is missing, such as its interface or an address. Run lvsctl routers to see the reason."

      - alert: LvsdVrrpLate
        expr: rate(lvsd_vrrp_late_wakeups_total[5m]) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "VRRP on {{ $labels.instance }} runs late"
          description: "The VRRP thread does not get the CPU in time. Check the load of the machine and of its hypervisor. Adverts can be late and cause a failover."

      - alert: LvsdServiceDown
        expr: lvsd_service_up == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "clients of service {{ $labels.service }} fail"
          description: "It or one of its routes has no server, or its requests fail. Run lvsctl doctor on {{ $labels.instance }}."

      - alert: LvsdServiceHalfDown
        expr: lvsd_service_servers_up / (lvsd_service_servers > 0) < 0.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "fewer than half of the servers of service {{ $labels.service }} are up"
          description: "{{ $value | humanizePercentage }} of the servers carry all of the traffic."

      - alert: LvsdServerDown
        expr: lvsd_server_state{state="down"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "server {{ $labels.server }} of {{ $labels.service }} is down"
          description: "Run lvsctl status {{ $labels.server }} to see the reason."

      - alert: LvsdTwoPrimaries
        expr: lvsd_alert{kind="two-primaries"} > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "two servers of a service on {{ $labels.instance }} say that they are the primary"
          description: "Their data can diverge. Run lvsctl status to see the service and the servers."

      - alert: LvsdCheckStale
        expr: time() - lvsd_check_last_run_timestamp_seconds > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "check {{ $labels.kind }} of {{ $labels.target }} has not run for ten minutes"
          description: "Its result is outdated. Unless the check has such a long interval, look for worker-lost in the log on {{ $labels.instance }}."

      - alert: LvsdCheckerDown
        expr: lvsd_checker_up == 0 and on (instance) count by (instance) (lvsd_check_up) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "health checks on {{ $labels.instance }} are not running"
          description: "The process that runs the checks is down. Servers keep their last known health."

      - alert: LvsdCertificateExpires
        expr: lvsd_check_certificate_expiry_seconds < 7 * 86400
        labels: { severity: warning }
        annotations:
          summary: "the certificate of {{ $labels.target }} expires in less than a week"
          description: "After that, checks that verify it fail, and the server gets no more connections."

      - alert: LvsdChecksLate
        expr: lvsd_check_lag_seconds{stat="p99"} > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "health checks on {{ $labels.instance }} start {{ $value | humanizeDuration }} late"
          description: "The machine is overloaded, or has too many checks."

      - alert: LvsdTableWrong
        expr: lvsd_ipvs_available == 0 and lvsd_ipvs_services > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "lvsd on {{ $labels.instance }} cannot update the kernel's IPVS table"
          description: "Run lvsctl status to see the reason, and look for ipvs-failed in the log."

      - alert: LvsdDrift
        expr: increase(lvsd_ipvs_drift_repairs_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "somebody else changes the IPVS table on {{ $labels.instance }}"
          description: "lvsd repaired {{ $value }} entries. Run lvsctl events --event ipvs-drift to see them."

      - alert: LvsdConnectionsRefused
        expr: increase(lvsd_ipvs_connections_refused_total[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "IPVS on {{ $labels.instance }} refuses new connections"
          description: "All connections that net.ipv4.vs.conn_max allows are in use, or there is no memory. Clients get no response. See ipvs-full in etc/messages.md."

      - alert: LvsdSynFlood
        expr: increase(lvsd_ipvs_syns_delayed_total[5m]) > 10000
        labels: { severity: warning }
        annotations:
          summary: "SYN flood on {{ $labels.instance }}"
          description: "IPVS accepts a new connection only after the client has sent its SYN again. New clients wait a second longer."

      - alert: LvsdReloadRefused
        expr: lvsd_config_last_reload_successful == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "lvsd on {{ $labels.instance }} refused the new configuration"
          description: "It keeps using the old one. The reason: journalctl -u lvsd LVSD_EVENT=reload-refused. Correct the file before you restart lvsd."

      - alert: LvsdAddressUnassigned
        expr: lvsd_alert{kind="address-unassigned"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No client reaches a service of {{ $labels.instance }}"
          description: "No virtual router and no interface has its address. lvsctl status names it. Add it to the addresses of a virtual router."

      - alert: LvsdClientsFail
        expr: lvsd_alert{kind=~"no-answers|source-port-exhausted|source-blocked"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Clients of {{ $labels.instance }} fail, although their servers pass the checks"
          description: "The servers refuse them, their responses bypass the director, full NAT has no source port left, or a server blocks its address. lvsctl status names the server and the remedy."

      - alert: LvsdOverloaded
        expr: lvsd_alert{kind="overloaded"} == 1
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "A service of {{ $labels.instance }} loses requests that wait for a server"
          description: "Its servers are at their limit. lvsctl status names the service. Add servers, or raise upper_threshold."

      - alert: LvsdConfigNotLoaded
        expr: lvsd_alert{kind="config-not-loaded"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The configuration on disk of {{ $labels.instance }} is not loaded"
          description: "The next restart would load it. See lvsctl plan, then run systemctl reload lvsd or undo the change."

      - alert: LvsdWouldNotStart
        expr: lvsd_config_on_disk_valid == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "lvsd on {{ $labels.instance }} would not start again"
          description: "The configuration on disk was changed and has an error. lvsctl status shows it. Correct the file before you restart lvsd."

      - alert: LvsdCertificateNeedsReplacing
        expr: lvsd_alert{kind="own-certificate"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "a certificate on {{ $labels.instance }} cannot be used or expires soon"
          description: "lvsctl status names the file and the reason. lvsd reads a new file within seconds."

      - alert: LvsdAcmeFailing
        expr: lvsd_alert{kind="acme"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "lvsd on {{ $labels.instance }} cannot get or renew a certificate"
          description: "lvsctl certificates names the host, the reason and the time of the next attempt."

      - alert: LvsdNotifyFailing
        expr: increase(lvsd_notify_dropped_total[15m]) > 0 or increase(lvsd_notify_runs_total{result!="ok"}[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "notify scripts on {{ $labels.instance }} fail or are too slow"
          description: "The log names the scripts: look for the events notify-failed and notify-lost."
