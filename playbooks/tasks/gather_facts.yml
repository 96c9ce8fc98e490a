---
# Gathers facts if a variable uses them, so that it has the same value as in a play of the user.
- name: Look for variables that use facts
  nodenet_facts:
    only: "{{ fleet_only_variables | default(omit) }}"
  run_once: true
  register: fleet_fact_use

# With run_once, Ansible skips the task once, and not for each host.
- name: Gather facts
  nodenet_facts:
    gather: true
  become: true
  run_once: "{{ not fleet_fact_use.needed }}"
  when: fleet_fact_use.needed
  register: fleet_facts
