---
# For the roles node, kube_nat and calico_nat: see plugins/plugin_utils/change/role/host_tasks.py. The tasks of a review
# have the tag always, and do nothing if the tags select no module.
- name: Look at the node
  metal.nodenet._change_step:
    step: look
  register: node_look
  tags: [nodenet, always]

- name: Judge the changes of all hosts, then write those that need a guard
  ansible.builtin.include_tasks: judge_writes.yml
  when: node_look.judges | default(false) or node_look.marker | default('') is exists
  tags: [nodenet, always]
