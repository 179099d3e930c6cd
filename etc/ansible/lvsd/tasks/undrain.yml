# SPDX-License-Identifier: GPL-2.0-or-later
# Puts lvsd_server back into lvsd_service, and returns when all directors use it.
- name: Put the server back
  when: not ansible_check_mode
  block:
    # The last result that lvsd has may be older than the deploy.
    - name: Wait until the server passes its health check
      ansible.builtin.command:
        argv: [/usr/sbin/lvsd, --run-check, "{{ lvsd_service }}/{{ lvsd_server }}"]
      delegate_to: "{{ lvsd_directors | first }}"
      register: lvsd_health
      changed_when: false
      until: lvsd_health.rc == 0
      retries: "{{ lvsd_ready_timeout }}"
      delay: 1

    - name: End the drain
      ansible.builtin.command:
        argv: [lvsctl, undrain, "{{ lvsd_service }}/{{ lvsd_server }}", --json]
      delegate_to: "{{ lvsd_directors | first }}"
      register: lvsd_undrain
      changed_when: lvsd_undrain.rc == 0 and (lvsd_undrain.stdout | from_json).changed

    - name: Wait until the server is up on every director
      ansible.builtin.command:
        argv: [lvsctl, servers, --json, --service, "{{ lvsd_service }}", --state, up, --state, standby]
      delegate_to: "{{ item }}"
      loop: "{{ lvsd_directors }}"
      register: lvsd_up
      changed_when: false
      until: lvsd_up.rc == 0 and lvsd_server in lvsd_up.stdout | from_json | map(attribute='address')
      retries: "{{ lvsd_ready_timeout }}"
      delay: 1
