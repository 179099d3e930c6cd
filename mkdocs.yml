# SPDX-License-Identifier: GPL-2.0-or-later
# The pages of docs as a site. docs/README.md says how to build it.
site_name: lvsd
site_dir: build/site
strict: true
use_directory_urls: false  # so the links also work without a web server
hooks:
  - docs/mkdocs_hooks.py

theme:
  name: material
  font: false  # the default fonts come from another host
  features:
    - navigation.tabs
    - navigation.sections
extra_css:
  - site.css

markdown_extensions:
  - md_in_html
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The anchors that a forge gives the headings, because the links are written for those.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

# A page that is not in docs has its path from the top of the tree. The hooks generate those in reference/.
nav:
  - Home: README.md
  - Tutorials:
      - Try it: try.md
      - Install it: install.md
      - A first pair: first-pair.md
  - Guides:
      - Balance something:
          - Web sites: layer7.md
          - ACLs, rewrites and limits: routes.md
          - certificates.md
          - databases.md
          - lists.md
          - kubernetes.md
          - mail-servers.md
          - voip.md
          - media.md
          - ports.md
          - sessions.md
          - dns.md
          - ftp.md
          - ipv6.md
          - Only a VIP: address-only.md
          - from-keepalived.md
          - from-haproxy.md
      - Fit it to your network:
          - Full NAT: fullnat.md
          - TCP proxy: tcp-proxy.md
          - nat.md
          - dr.md
          - tun.md
          - Docker, routing and VRFs: hosts.md
          - Clouds: cloud.md
          - Uplink trackers: trackers.md
          - BGP and ECMP: announce.md
      - Run it:
          - operations.md
          - The cluster: cluster.md
          - on-call.md
          - Troubleshooting: troubleshooting.md
          - backup.md
          - mail.md
          - snmp.md
          - Ansible: ansible.md
          - Containers: containers.md
          - distributions.md
          - A witness: witness.md
  - Explanations:
      - forwarding.md
      - Late binding: late-binding.md
      - ranking.md
      - split-brain.md
      - Performance: performance.md
      - Architecture: lvsd/ARCHITECTURE.md
      - Glossary: lvsd/GLOSSARY.md
      - The two IPVS modules: ipvs/README.md
      - The fast path: ipvs/kmod/fastpath/README.md
  - Reference:
      - Configuration: reference/keys.md
      - Commands: reference/commands.md
      - Alerts: reference/alerts.md
      - Messages: etc/messages.md
      - D-Bus and JSON: lvsd/api/dbus/api.md
      - Security: SECURITY.md
      - stability.md
      - limits.md
