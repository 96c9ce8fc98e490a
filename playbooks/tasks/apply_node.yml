---
# Applies the desired state to one node, and rolls it back if anything fails.
- name: Apply
  vars:
    nodenet_has_look: true
  block:
    - name: Determine the changes
      nodenet_decide:
        cluster: "{{ fleet_snapshot.path | default('') }}"
        was_compared: "{{ fleet_snapshot.compares_nodes }}"
        dir: "{{ fleet_dir }}"
        selects_objects: "{{ nodenet_select | default(none) is truthy }}"
      register: fleet_decision

    # For the imports in these files, ansible-core 2.18 evaluates the path again, without the host's variables.
    - name: Change the rules
      ansible.builtin.include_tasks: >-
        ../../roles/node/tasks/guard/{{ 'tried' if fleet_snapshot.has_trials | default(true) else 'untried' }}_write.yml
      when: fleet_decision.writes

    # If the node was written, this task and the next one only return their results.
    - name: Install packages, load the kernel module and set sysctls
      ansible.builtin.import_role:
        name: metal.nodenet.node
        tasks_from: prerequisites
        rolespec_validate: false
        public: false
      vars:
        # The write sets route_localnet after the rules.
        node_rules_follow: true

    - name: Enable or stop restoring after reboots and flushes
      ansible.builtin.import_role:
        name: metal.nodenet.node
        tasks_from: persistence
        rolespec_validate: false
        public: false
  rescue:
    - name: Roll back
      ansible.builtin.import_tasks: ../../roles/node/tasks/guard/roll_back.yml

- name: Record the outcome, and stop if a node failed
  nodenet_outcome:
  any_errors_fatal: true
