---
# Applies the desired state to one node, and rolls it back if anything fails. Saves the error in fleet_error.
- name: Apply
  block:
    - name: Install packages, load the kernel module and set sysctls
      ansible.builtin.include_role:
        name: metal.nodenet.node
        tasks_from: prerequisites
      vars:
        # change_node.yml sets route_localnet after the rules are written.
        fleet_rules_follow: true
      when:
        - node_prerequisites | default(true) | bool
        - node_state | default('present') == 'present'

    - name: Determine the changes
      ansible.builtin.import_role:
        name: metal.nodenet.node
        tasks_from: modules
        public: false
      check_mode: true
      diff: false
      vars:
        fleet_options: "{{ fleet_check_options }}"

    - name: Look for the service of the role follow, which ignores nodenet_select
      metal.nodenet.commit_guard:
        state: gathered
        state_dir: "{{ fleet_state_dir }}"
      register: fleet_follow
      when: nodenet_select | default(none) is truthy

    - name: Check the changes
      metal.nodenet.change_step:
        step: decide
      register: fleet_decision

    - name: Change the rules
      ansible.builtin.include_tasks: change_node.yml
      when: fleet_decision.writes

    # The rules may be right only until the guard of another run expires.
    - name: Check that no other run has a guard armed
      when: fleet_commit_confirm and not fleet_decision.writes
      block:
        - name: Read the guard
          metal.nodenet.commit_guard:
            state: gathered
            state_dir: "{{ fleet_state_dir }}"
          register: fleet_status

        - name: Fail if a guard is armed
          ansible.builtin.fail:
            msg: >-
              the node has the desired rules, but it is guarded by run {{ fleet_status.status.guard.run_id }}. Unless
              that run is confirmed, the node rolls back at {{ fleet_status.status.guard.deadline }}
          when: fleet_status.status.guard is not none

    - name: Enable restoring after reboots and flushes
      ansible.builtin.import_role:
        name: metal.nodenet.node
        tasks_from: persistence
        public: false
      when:
        - fleet_persistence
        - node_state | default('present') == 'present'

    - name: Stop restoring after reboots and flushes
      ansible.builtin.include_role:
        name: metal.nodenet.node
        tasks_from: forget
      when: not fleet_persistence
  rescue:
    - name: Save the error
      ansible.builtin.import_tasks: save_error.yml

    - name: Roll back
      metal.nodenet.commit_guard:
        state: rolled_back
        run_id: "{{ fleet_run_id }}"
        state_dir: "{{ fleet_state_dir }}"
      register: fleet_rollback
      # The last task of the batch reports the result. The run fails with the first error.
      ignore_errors: true
      when: fleet_is_armed and not fleet_is_confirmed
