# SPDX-License-Identifier: GPL-2.0-or-later
# All directors check the file. Then they change one at a time, the master last.
# The facts lvsd_checked and lvsd_done stop the others after a failure, whatever the play says about errors.
- name: Require a key and all directors of the play
  ansible.builtin.assert:
    that:
      - lvsd_cluster_key | length >= 16
      - ansible_play_batch | length == ansible_play_hosts_all | length
    fail_msg: >-
      The role needs lvsd_cluster_key with at least 16 characters, a play without `serial`, and every director of the play.
      Use --limit to leave out a director that is down.
    quiet: true

- name: Begin without results
  ansible.builtin.set_fact:
    lvsd_checked: false
    lvsd_done: false

- name: Find the program
  ansible.builtin.stat:
    path: /usr/sbin/lvsd
    get_checksum: false
  register: lvsd_program

- name: Install lvsd on a new director
  ansible.builtin.include_tasks: packages.yml
  when: not lvsd_program.stat.exists

# In check mode a new director has no lvsd that could check the file.
- name: Configure the directors
  when: not ansible_check_mode or ansible_play_hosts_all | map('extract', hostvars, ['lvsd_program', 'stat', 'exists']) is all
  block:
    - name: Check the file
      ansible.builtin.import_tasks: check.yml

    - name: Require that all directors accept the file
      ansible.builtin.assert:
        that: ansible_play_hosts_all | map('extract', hostvars, 'lvsd_checked') is all
        fail_msg: Another director has failed the check or is unreachable, so no configuration changes.
        quiet: true

    - name: Require the same file on all directors
      ansible.builtin.assert:
        that: ansible_play_hosts_all | map('extract', hostvars, ['lvsd_candidate', 'checksum']) | unique | length == 1
        fail_msg: The template gives different files. Put the differences into [director.NAME].
        quiet: true

    - name: Sort the directors by the number of routers of which they are master
      ansible.builtin.set_fact:
        lvsd_order: >-
          {{ ansible_play_hosts_all | map('extract', hostvars, 'lvsd_masters') | map('int')
             | zip(ansible_play_hosts_all) | sort | map('last') | list }}

    # Every host includes every turn. Otherwise Ansible would order the turns by the arrival of the results.
    - name: Change one director at a time
      ansible.builtin.include_tasks:
        file: director.yml
        apply:
          when: inventory_hostname == lvsd_turn
      loop: "{{ lvsd_order }}"
      loop_control:
        loop_var: lvsd_turn
        index_var: lvsd_position

    - name: Wait until the cluster is connected
      ansible.builtin.command: lvsctl status --json
      register: lvsd_link
      changed_when: false
      until: >-
        lvsd_link.rc == 0 and
        (lvsd_link.stdout | from_json).cluster.directors | map(attribute='member') | select | list | selectattr('connected') | list | length >= lvsd_order | length - 1
      retries: "{{ lvsd_ready_timeout }}"
      delay: 1
      when: not ansible_check_mode and not lvsd_force | bool
