# SPDX-License-Identifier: GPL-2.0-or-later
# The turn of one director.
- name: Require that the directors before this one are ready
  ansible.builtin.assert:
    that: lvsd_order[:lvsd_position] | map('extract', hostvars, 'lvsd_done') is all
    fail_msg: Another director has failed, so this one stays as it is.
    quiet: true

- name: Upgrade lvsd
  ansible.builtin.import_tasks: packages.yml
  when: lvsd_program.stat.exists

- name: Write the cluster key
  ansible.builtin.copy:
    content: "{{ lvsd_cluster_key }}\n"
    dest: /var/lib/lvsd/cluster.key
    owner: root
    mode: "0600"
  register: lvsd_key
  diff: false
  no_log: true

# An upgrade may have brought another lvsd than the one that has checked the candidate.
- name: Write the configuration
  ansible.builtin.template:
    src: "{{ lvsd_config }}"
    dest: /etc/lvsd/lvsd.toml
    owner: root
    group: lvsd
    mode: "0640"
    validate: /usr/sbin/lvsd --check --config %s
    backup: true
  register: lvsd_file

- name: Put the configuration into force
  block:
    - name: Start lvsd
      ansible.builtin.systemd:
        name: lvsd
        enabled: true
        state: started
      register: lvsd_unit

    # The plan also finds a file that an interrupted run has written and not loaded.
    - name: Reload lvsd
      ansible.builtin.command: lvsctl apply --local {{ '--force' if lvsd_force | bool else '' }}
      when:
        - lvsd_unit.status.ActiveState == 'active'
        - lvsd_file is changed or lvsd_key is changed or lvsd_plan.rc | default(0) == 2

    # The package does not restart lvsd if the new version refuses the former file, or if policy-rc.d forbids it.
    - name: Restart an lvsd whose program was replaced
      ansible.builtin.shell: |
        if readlink /proc/{{ lvsd_unit.status.MainPID }}/exe | grep -q '(deleted)$'; then
            /usr/sbin/lvsd --check --lenient && systemctl restart lvsd && echo restarted
        fi
      register: lvsd_restart
      changed_when: "'restarted' in lvsd_restart.stdout_lines"

    - name: Wait until this director can serve
      ansible.builtin.command: lvsctl status --json
      register: lvsd_after
      changed_when: false
      until: >-
        lvsd_after.rc == 0 and not (lvsd_after.stdout | from_json).daemon.self_check_error and
        (lvsd_after.stdout | from_json).routers | map(attribute='instances') | flatten
        | map(attribute='state') | difference(['master', 'backup']) | length == 0
      retries: "{{ lvsd_ready_timeout }}"
      delay: 1
      when: not ansible_check_mode and not lvsd_force | bool

    - name: Let the next director begin
      ansible.builtin.set_fact:
        lvsd_done: true
  rescue:
    - name: Read the alerts
      ansible.builtin.command: lvsctl status
      register: lvsd_alerts
      changed_when: false
      failed_when: false

    - name: Restore the former file
      ansible.builtin.shell: >-
        mv {{ lvsd_file.backup_file | quote }} /etc/lvsd/lvsd.toml &&
        if systemctl is-active --quiet lvsd; then lvsctl apply --local --force; else systemctl restart lvsd; fi
      when: lvsd_file.backup_file is defined

    - name: Stop after the failure
      ansible.builtin.fail:
        msg: "{{ ['This director has failed, and has its former file.'] + lvsd_alerts.stdout_lines + lvsd_alerts.stderr_lines }}"
