---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../node/tasks/check_ansible.yml

- name: Inspect the node
  ansible.builtin.import_tasks: ../../node/tasks/first_module.yml
  vars:
    fleet_first_module: ../../prerequisites/tasks/inspect.yml

# Nodes that have everything may have no package repository, so nothing is installed there.
- name: Install packages
  ansible.builtin.include_tasks: packages.yml
  when:
    - prerequisites_install | bool
    - prerequisites_packages | length > 0 or prerequisites_node.missing | length > 0

- name: Load the kernel module br_netfilter
  ansible.builtin.include_tasks: module.yml
  when:
    - prerequisites_br_netfilter | bool
    - prerequisites_node.br_netfilter != 'builtin'

- name: Set sysctls
  ansible.builtin.import_tasks: sysctl.yml
