---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: check_ansible.yml

- name: Install packages, load the kernel module and set sysctls
  ansible.builtin.include_tasks: prerequisites.yml
  vars:
    # route_localnet.yml runs after the rules are written.
    fleet_rules_follow: true
  when:
    - node_prerequisites | bool
    - node_state == 'present'

- name: Apply rules and sets
  ansible.builtin.include_tasks: modules.yml

- name: Set route_localnet if the new rules need it
  ansible.builtin.include_tasks: route_localnet.yml
  when:
    - node_prerequisites | bool
    - node_state == 'present'

- name: Enable restoring after reboots and flushes
  ansible.builtin.include_tasks: persistence.yml
  when:
    - node_persistence | bool
    - node_state == 'present'

- name: Stop restoring after reboots and flushes
  ansible.builtin.include_tasks: forget.yml
  when: not node_persistence | bool
