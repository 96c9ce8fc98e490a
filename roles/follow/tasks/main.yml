---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../../playbooks/tasks/check_ansible.yml

- name: Enter the command in the log
  ansible.builtin.import_tasks: ../../../playbooks/tasks/enter_command.yml

- name: Install or remove the program that follows the cluster
  tags: [nodenet, follow]
  block:
    - name: Find the Node of the host
      metal.nodenet._change_step:
        step: find_node
      register: follow_host
      when: follow_state == 'present'

    # An import would show each task of the other state as skipped.
    - name: Install or remove the program that follows the cluster
      ansible.builtin.include_tasks: "{{ follow_state }}.yml"
      when: follow_host.is_node | default(true)
