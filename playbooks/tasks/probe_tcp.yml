---
# Runs nodenet_probe on the node or on the controller (fleet_probe_host).
- name: "Run probe (TCP connection): {{ nodenet_probe.name }}"
  ansible.builtin.wait_for:
    host: "{{ nodenet_probe.tcp.host }}"
    port: "{{ nodenet_probe.tcp.port }}"
    timeout: >-
      {{ [1, (nodenet_probe.retries | default(3) | int * nodenet_probe.delay | default(2) | float) | int] | max }}
    connect_timeout: 2
    msg: "{{ nodenet_probe.name }}: no connection to {{ nodenet_probe.tcp.host }} port {{ nodenet_probe.tcp.port }}"
  register: fleet_probe_result
  delegate_to: "{{ fleet_probe_host }}"
  become: false

- name: Stop if the probe could not run
  ansible.builtin.import_tasks: probe_lost.yml
