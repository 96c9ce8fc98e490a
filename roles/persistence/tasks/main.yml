---
# The agent is removed before the units: if its removal fails, the node still heals.
- name: Install the node agent, or remove it with its saved data
  metal.nodenet.node_agent:
    state: "{{ persistence_state }}"
  vars:
    nodenet_task_options:
      state_dir: persistence_state_dir
  register: persistence_new_agent

- name: Install or remove the systemd units
  ansible.builtin.import_tasks: units.yml
