---
- name: Install the node agent
  metal.nodenet.node_agent:
    state: present
  vars:
    nodenet_task_options:
      state_dir: follow_state_dir
  register: follow_installed_agent
  throttle: "{{ follow_restarts_at_once }}"
