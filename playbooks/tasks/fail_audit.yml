---
- name: Fail if a node differs or could not be checked
  ansible.builtin.fail:
    msg: >-
      Drift on: {{ fleet_report.differing_hosts | metal.nodenet.compact_hosts or 'no node' }}. Could not be checked:
      {{ fleet_report.failed_hosts | metal.nodenet.compact_hosts or 'no node' }}
  run_once: true
  when: fleet_report.differing_hosts | length + fleet_report.failed_hosts | length > 0
