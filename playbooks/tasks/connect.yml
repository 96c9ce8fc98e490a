---
# One round of real connections. A healthy cluster needs one. Further rounds confirm failures, and follow them.
- name: Open or check real connections
  nodenet_try_connections:
    survey: "{{ fleet_round.survey }}"

- name: Evaluate the connections
  nodenet_plan_connections:
    survey: "{{ fleet_round.survey }}"
  run_once: true
  register: fleet_round

- name: Look into those that have failed
  ansible.builtin.include_tasks: connect.yml
  run_once: "{{ not fleet_round.has_requests }}"
  when: fleet_round.has_requests
