---
# As change_node.yml, with nodenet_probe_tasks. It is a file of its own, so that other runs have no skipped tasks.
- name: Write the rules, and run the probes
  ansible.builtin.import_tasks: write_and_probe.yml

- name: Use the newer Python that the modules have needed
  ansible.builtin.set_fact:
    ansible_python_interpreter: "{{ fleet_decision.python }}"
  when: fleet_decision.python | length > 0

# If a task cannot reach the node, Ansible removes the node from the run, so that it is not confirmed.
- name: Run the probe tasks of the user
  ansible.builtin.include_tasks:
    file: "{{ query('nodenet_variable', 'nodenet_probe_tasks', absolute=true)[0] }}"
  when: not ansible_check_mode

- name: Confirm the change
  ansible.builtin.import_tasks: confirm.yml
