# SPDX-License-Identifier: GPL-2.0-or-later
# These tasks leave nothing behind, so they also run in check mode.
# The candidate is in /etc/lvsd: relative paths begin there, and the service has its own /tmp.
- name: Check the candidate
  check_mode: false
  diff: false
  block:
    - name: Read the state
      ansible.builtin.command: lvsctl status --json
      register: lvsd_before
      changed_when: false
      failed_when: false

    - name: Write the candidate
      ansible.builtin.template:
        src: "{{ lvsd_config }}"
        dest: /etc/lvsd/.candidate
        mode: "0600"
      register: lvsd_candidate
      changed_when: false

    - name: Validate the candidate
      ansible.builtin.command: /usr/sbin/lvsd --check --config /etc/lvsd/.candidate
      changed_when: false

    - name: Ask the running lvsd for its plan
      ansible.builtin.command: lvsctl plan --json /etc/lvsd/.candidate
      register: lvsd_plan
      changed_when: false
      failed_when: lvsd_plan.rc not in [0, 2]
      when: lvsd_before.rc == 0

    - name: Show the plan, and stop if lvsd would refuse it
      ansible.builtin.debug:
        msg: "{{ (lvsd_plan.stdout | from_json).lines }}"
      failed_when: (lvsd_plan.stdout | from_json).guarded and not lvsd_force | bool
      when: lvsd_plan.rc | default(0) == 2

    - name: Record the result
      ansible.builtin.set_fact:
        lvsd_checked: true
        lvsd_masters: >-
          {{ (lvsd_before.stdout | from_json).routers | map(attribute='instances') | flatten
             | selectattr('state', '==', 'master') | list | length if lvsd_before.rc == 0 else 0 }}
  always:
    - name: Remove the candidate
      ansible.builtin.file:
        path: /etc/lvsd/.candidate
        state: absent
      changed_when: false
