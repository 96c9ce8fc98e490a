---
- name: Run the probes first
  ansible.builtin.import_tasks: probes.yml

- name: Use the newer Python that the modules have needed
  ansible.builtin.set_fact:
    ansible_python_interpreter: "{{ fleet_turn.python }}"
  when: fleet_turn.python | length > 0

# If a task cannot reach the node, Ansible removes the node from the run, so that it is not confirmed.
- name: Run the probe tasks of the user
  ansible.builtin.include_tasks: "{{ fleet_turn.probe_tasks | default('') }}"

- name: Note that the probe tasks have passed
  metal.nodenet._change_step:
    step: checked
