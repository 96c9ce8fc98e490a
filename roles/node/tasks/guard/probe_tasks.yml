---
- name: Run the probes first
  ansible.builtin.import_tasks: ../guard/probes.yml

- name: Use the newer Python that the modules have needed
  ansible.builtin.set_fact:
    ansible_python_interpreter: "{{ fleet_decision.python }}"
  when: fleet_decision.python | length > 0
  tags: [always]

# If a task cannot reach the node, Ansible removes the node from the run, so that it is not confirmed.
- name: Run the probe tasks of the user
  ansible.builtin.include_tasks:
    file: "{{ fleet_decision.probe_tasks | default('') }}"
    apply:
      tags: [always]
  tags: [always]

- name: Note that the probe tasks have passed
  metal.nodenet._change_step:
    step: checked
  tags: [always]
