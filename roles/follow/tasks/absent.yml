---
# The rules stay on the node, and the node agent too: the role persistence may use it.
- name: Check whether the unit is installed
  ansible.builtin.import_tasks: ../../node/tasks/first_module.yml
  vars:
    fleet_first_module: ../../follow/tasks/find_unit.yml

- name: Stop and disable the program
  ansible.builtin.systemd_service:
    name: nodenet-follow.service
    state: stopped
    enabled: false
  when: follow_unit.stat.exists

- name: Remove the unit and the credentials
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop:
    - "{{ follow_unit_dir }}/nodenet-follow.service"
    - "{{ follow_state_dir }}/follow"

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: follow_unit.stat.exists
