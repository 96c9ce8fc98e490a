---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../node/tasks/check_ansible.yml

- name: Install or remove the program that follows the cluster
  tags: [nodenet, follow]
  block:
    # An import would show each task of the other state as skipped.
    - name: Install or remove the program that follows the cluster
      ansible.builtin.include_tasks: "{{ follow_state }}.yml"
