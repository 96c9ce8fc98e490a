---
# All roles and playbooks that write run these tasks: see ARCHITECTURE.md.
# Where run_once is the opposite of a condition, Ansible skips the task once, and not for each host.
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../../playbooks/tasks/check_ansible.yml

- name: Enter the command in the log
  ansible.builtin.import_tasks: ../../../playbooks/tasks/enter_command.yml

- name: Look at the node
  metal.nodenet._change_step:
    step: look
  register: fleet_look
  # This task applies the tags of the steps. No tags can select a write without its verdict and its confirmation.
  tags: &tags
    - nodenet
    - >-
      {{ ['always'] if 'always' not in ansible_skip_tags else ansible_run_tags | difference(ansible_skip_tags)
         | intersect(['prerequisites', 'kube_nat', 'calico_nat', 'ingress', 'egress', 'persistence']) }}

- name: Judge and write the changes
  tags: *tags
  block:
    - name: Judge and write the changes
      # For each later include, ansible-core 2.18 evaluates this path again, without the host's variables.
      ansible.builtin.include_tasks: >-
        {{ lookup('metal.nodenet._conductor', 'after_look', fleet_look | default({})) or 'judge.yml' }}
      when: lookup('metal.nodenet._conductor', 'after_look', fleet_look) is truthy
      run_once: >-  # noqa: run-once[task]
        {{ fleet_look.is_in_step | default(false)
           and not lookup('metal.nodenet._conductor', 'after_look', fleet_look) }}
