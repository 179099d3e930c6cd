# SPDX-License-Identifier: GPL-2.0-or-later
# Puts lvsd_server back into lvsd_service, and returns when it has passed its checks on all directors.
- name: Put the server back
  when: not ansible_check_mode
  ansible.builtin.command:
    argv: [lvsctl, enable, "{{ lvsd_service }}/{{ lvsd_server }}", --json, --timeout, "{{ lvsd_ready_timeout }}s"]
  delegate_to: "{{ lvsd_directors | first }}"
  register: lvsd_undrain
  changed_when: lvsd_undrain.rc == 0 and (lvsd_undrain.stdout | from_json).changed
