---
# The first task of a playbook that writes a report. fleet_audit and fleet_readiness select the report.
- name: Remove the report of the last run
  metal.nodenet.plan_report:
    begin: true
    hosts: "{{ ansible_play_hosts_all }}"
    dest: "{{ fleet_dir }}"
    audit: "{{ fleet_audit | default(false) }}"
    readiness: "{{ fleet_readiness | default(false) }}"
    keep: "{{ fleet_files | default([fleet_source_variables.plan] | select) }}"
  run_once: true
