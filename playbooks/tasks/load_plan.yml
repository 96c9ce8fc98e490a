---
# Loads the expected changes of this node from the plan. Fails if the cluster has changed since the plan.
- name: Read the plan
  ansible.builtin.set_fact:
    fleet_plan: "{{ fleet_plan_file | metal.nodenet.read_plan(snapshot=fleet_snapshot.path | default('')) }}"
  run_once: true

- name: Stop if the input has changed since the plan
  ansible.builtin.fail:
    msg: >-
      The input has changed since the plan. {{ nodenet_plan }} was created at {{ fleet_plan.created }} from
      {{ fleet_plan.sha256 or 'no snapshot' }}, but the input is now {{ fleet_current_sha256 or 'no snapshot' }}. No
      node was changed. Run plan.yml again and review the new plan, or apply the planned input with
      nodenet_planned_input, or apply without nodenet_plan
  vars:
    fleet_current_sha256: "{{ fleet_snapshot.sha256 if fleet_has_source else '' }}"
  run_once: true
  when: not fleet_plan.same_input

- name: Set the expected changes of this node
  ansible.builtin.set_fact:
    fleet_expected_plans: "{{ (fleet_plan_file | metal.nodenet.read_plan(host=inventory_hostname)).expected }}"
