---
- name: Gather facts
  ansible.builtin.import_tasks: gather_facts.yml

- name: Show the commands to run without systemd
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }}: no systemd units are installed (service manager: {{ ansible_facts.service_mgr }},
      persistence_units: {{ persistence_units }}). Run this command at boot, before the kubelet starts:
      "{{ persistence_command }} restore"; and this one every {{ persistence_heal_interval }} seconds, or manually after
      a flush: "{{ persistence_command }} heal"
  vars:
    persistence_command: "{{ persistence_interpreter }} {{ persistence_agent }} --state-dir {{ persistence_state_dir }}"
  when:
    - persistence_state == 'present'
    - not persistence_by_systemd

- name: Install or remove the units
  ansible.builtin.include_tasks:
    file: "{{ 'install' if persistence_state == 'present' else 'remove' }}_units.yml"
  vars:
    persistence_removed_units:
      - nodenet-follow.service
      - nodenet-heal.timer
      - nodenet-heal.service
      - nodenet-restore.service
  when: persistence_by_systemd
