---
- name: Preview the manifests on the node
  block:
    - name: Determine the changes
      nodenet_preview_node:
        preview: "{{ fleet_snapshot.preview }}"
        results_dir: "{{ nodenet_results_dir }}"
  rescue:
    - name: Save the error
      ansible.builtin.import_tasks: save_error.yml

- name: Report
  ansible.builtin.import_tasks: report.yml

- name: Fail if a node could not be previewed, or if changes are not accepted
  ansible.builtin.fail:
    msg: "{{ fleet_report.failure }}"
  run_once: true
  when: fleet_report.failure | length > 0

- name: Make no plan
  ansible.builtin.meta: end_play
