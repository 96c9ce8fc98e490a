---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../node/tasks/check_ansible.yml

- name: Install packages, load the kernel module and set sysctls
  metal.nodenet._prepare_node:
    # With node_rules_follow, the caller runs after_rules.yml when it has written the rules.
    stage: "{{ 'before_rules' if node_rules_follow | default(false) else 'alone' }}"
  vars:
    # The action plugin takes each other option from its variable.
    nodenet_role_options: true
  tags: [nodenet, prerequisites]
