# SPDX-License-Identifier: GPL-2.0-or-later
# Takes lvsd_server out of lvsd_service on all directors, and returns when it has no connection.
- name: Drain the server
  delegate_to: "{{ lvsd_directors | first }}"
  block:
    - name: Read the state
      ansible.builtin.command: lvsctl status --json
      register: lvsd_before
      changed_when: false
      check_mode: false

    - name: Require a drain that is safe
      vars:
        state: "{{ lvsd_before.stdout | from_json }}"
        servers: "{{ state.services | selectattr('name', '==', lvsd_service) | map(attribute='servers') | flatten }}"
        overrides: "{{ servers | selectattr('address', '==', lvsd_server) | map(attribute='overrides') | flatten }}"
      ansible.builtin.assert:
        that: item.holds
        fail_msg: "{{ item.otherwise }}"
        quiet: true
      loop:
        - holds: "{{ lvsd_server in servers | map(attribute='address') }}"
          otherwise: "{{ lvsd_service }} has no server {{ lvsd_server }}."
        - holds: "{{ state.cluster.directors | map(attribute='member') | select | list | length >= lvsd_directors | length - 1 }}"
          otherwise: The directors share no cluster key, so the drain would hold on only one.
        - holds: "{{ servers | rejectattr('address', '==', lvsd_server) | selectattr('state', 'in', ['up', 'standby']) | list | length > 0 }}"
          otherwise: "{{ lvsd_service }} has no other server that is up."
        - holds: "{{ overrides | rejectattr('kind', '==', 'weight') | rejectattr('reason', '==', lvsd_drain_reason) | list | length == 0 }}"
          otherwise: Somebody else has taken this server out, and the deploy would put it back.
      loop_control:
        label: "{{ item.holds }}"

    - name: Drain the server and wait for its connections
      ansible.builtin.command:
        argv: [lvsctl, drain, "{{ lvsd_service }}/{{ lvsd_server }}", --wait, --json,
               --timeout, "{{ lvsd_drain_timeout }}", --reason, "{{ lvsd_drain_reason }}"]
      register: lvsd_drain
      changed_when: lvsd_drain.rc == 0 and (lvsd_drain.stdout | from_json).changed
