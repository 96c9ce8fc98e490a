---
- name: Drain the nodes
  hosts: nodes
  tasks:
    # The removal is refused while tracked connections use the rules.
    - name: Forget the connections of the checks
      ansible.builtin.command:
        argv: [conntrack, --flush]
      changed_when: true

- name: Remove everything
  ansible.builtin.import_playbook: metal.nodenet.remove
  vars:
    nodenet_hosts: nodes
    nodenet_serial: 100%

- name: Check the removal
  hosts: nodes
  tasks:
    - name: Check the rules
      ansible.builtin.include_tasks: tasks/check_rules_removed.yml

    - name: Check files and units
      ansible.builtin.include_tasks: tasks/check_files_removed.yml
