---
# Reads the cluster's objects once for all nodes, and saves them as a snapshot on the controller.

- name: Save a snapshot
  ansible.builtin.import_tasks: snapshot.yml

- name: Show the snapshot
  ansible.builtin.debug:
    msg: "{{ fleet_snapshot.services }} services, sha256 {{ fleet_snapshot.sha256 }}: {{ fleet_snapshot.path }}"
  run_once: true
  when: fleet_has_source
