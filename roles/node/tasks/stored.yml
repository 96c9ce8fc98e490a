---
# A configuration that an earlier run has stored would undo this run. So the modules update it, under the same lock and
# guard as their rules, and persistence.yml deletes it at the end.
- name: Look for last-applied configurations
  metal.nodenet.node_agent:
    state: forgotten
    modules: []
    state_dir: "{{ node_state_dir }}"
  check_mode: true
  register: node_stored_before
  # The next tasks report a node that cannot be reached or read.
  failed_when: false
  ignore_unreachable: true
