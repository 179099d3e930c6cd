# SPDX-License-Identifier: GPL-2.0-or-later
# The package does not start lvsd. An upgrade restarts a running one.
- name: Install from files
  when: lvsd_debs | length > 0
  block:
    - name: Copy the package files
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: /var/cache/ansible-lvsd/
        mode: "0644"
      loop: "{{ lvsd_debs }}"
      register: lvsd_copied

    - name: Install the package files
      ansible.builtin.apt:
        deb: /var/cache/ansible-lvsd/{{ item | basename }}
        update_cache: true
      loop: "{{ lvsd_debs }}"
      when: not (ansible_check_mode and lvsd_copied is changed)

- name: Install from a repository
  when: lvsd_debs | length == 0
  block:
    - name: Add the repository
      ansible.builtin.copy:
        content: "{{ lvsd_apt_source }}\n"
        dest: /etc/apt/sources.list.d/lvsd.list
        mode: "0644"
      register: lvsd_source
      when: lvsd_apt_source | length > 0

    - name: Install the packages
      ansible.builtin.apt:
        name: "{{ lvsd_packages }}"
        update_cache: true
      when: not (ansible_check_mode and lvsd_source is changed)
