---
# Runs nodenet_probe on the node or on the controller (fleet_probe_host).
- name: "Run probe (HTTP request): {{ nodenet_probe.name }}"
  ansible.builtin.uri:
    url: "{{ nodenet_probe.url }}"
    timeout: 5
    status_code: "{{ nodenet_probe.status_code | default(200) }}"
    validate_certs: "{{ nodenet_probe.validate_certs | default(true) }}"
  register: fleet_probe_result
  until: fleet_probe_result is succeeded
  retries: "{{ nodenet_probe.retries | default(3) }}"
  delay: "{{ nodenet_probe.delay | default(2) }}"
  delegate_to: "{{ fleet_probe_host }}"
  become: false

- name: Stop if the probe could not run
  ansible.builtin.import_tasks: probe_lost.yml
