---
- name: "Stop if the probe could not run: {{ nodenet_probe.name }}"
  ansible.builtin.fail:
    msg: "probe {{ nodenet_probe.name }}: {{ fleet_probe_host }} is unreachable"
  when: fleet_probe_result is unreachable
