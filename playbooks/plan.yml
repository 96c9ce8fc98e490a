---
# Runs the role metal.nodenet.node in check mode. Changes no rules, but stores the cluster file in the cache of the
# nodes. Writes the report plan.html, and plan.json, to which a write can be pinned.
#
#   ansible-playbook -i inventory.yml metal.nodenet.plan
#
# Variables: those of the role metal.nodenet.node, and
#
#   the table in docs/variable-index.md
- name: Plan the changes of all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: plan
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_source: "{{ query('nodenet_variable', 'fleet_source')[0] }}"
    fleet_dest: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    # With run_once, Ansible skips the task once, and not for each host.
    - name: Preview manifests instead
      ansible.builtin.include_tasks: tasks/preview.yml
      when: fleet_snapshot.preview is defined
      run_once: "{{ fleet_snapshot.preview is not defined }}"

    - name: Review the changes
      ansible.builtin.import_role:
        name: metal.nodenet.node
        rolespec_validate: false
        public: false
      check_mode: true
      vars:
        fleet_request: {is_whole_change: true, plan_name: plan}
