---
# Merges the results of several runs of verify.yml, such as the slices of a job, into one table and the files of
# verify.yml. It connects to no node. See docs/audit.md#an-audit-in-slices.
#
#   ansible-playbook -i inventory.yml metal.nodenet.merge_reports -e @stats-1.json -e @stats-2.json
#
# Variables: nodenet_fail_on, nodenet_ignore and nodenet_dir as in verify.yml, and
#
#   the table in docs/variable-index.md
- name: Merge the results of all slices
  hosts: "{{ groups | metal.nodenet.node_hosts(nodenet_hosts | default(none), required=true) }}"
  strategy: linear
  gather_facts: false
  vars:
    fleet_playbook: merge_reports
    fleet_files: "{{ query('nodenet_variable', 'nodenet_reports', absolute=true)[0] }}"
    fleet_dir: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Remove the report of the last run
      metal.nodenet.plan_report:
        begin: true
        audit: true
        hosts: "{{ ansible_play_hosts_all }}"
        dest: "{{ fleet_dir }}"
        keep: "{{ fleet_files }}"
      run_once: true

    - name: Merge the results
      nodenet_summarise:
        merge: "{{ query('ansible.builtin.vars', *fleet_slices) + fleet_files }}"
        hosts: "{{ ansible_play_hosts_all }}"
        dest: "{{ fleet_dir }}"
      vars:
        fleet_slices: "{{ query('ansible.builtin.varnames', '^nodenet_verify_[0-9a-f]{12}$') }}"
      run_once: true
      register: fleet_report

    - name: Fail if a node differs or could not be checked
      ansible.builtin.import_tasks: tasks/fail_audit.yml
