---
# Runs nodenet_probe on the node or on the controller (fleet_probe_host).
- name: "Run probe (command): {{ nodenet_probe.name }}"
  ansible.builtin.command:
    argv: "{{ nodenet_probe.command }}"
  register: fleet_probe_result
  until: fleet_probe_result is succeeded
  retries: "{{ nodenet_probe.retries | default(3) }}"
  delay: "{{ nodenet_probe.delay | default(2) }}"
  changed_when: false
  delegate_to: "{{ fleet_probe_host }}"
  become: "{{ fleet_probe_host == inventory_hostname }}"

- name: Stop if the probe could not run
  ansible.builtin.import_tasks: probe_lost.yml
