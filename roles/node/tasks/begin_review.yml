---
# For the roles node, kube_nat and calico_nat: see plugins/plugin_utils/change/role_review.py. The tasks of a review
# have the tag always, and do nothing if the tags select no module.
- name: Begin the review
  metal.nodenet.change_step:
    step: begin_review
  register: node_review_begun
  tags: [nodenet, always]

- name: Check for losses before anything is written
  ansible.builtin.include_tasks:
    file: rehearse.yml
    apply:
      check_mode: true
      diff: false
  when: node_review_begun.gate | default('') is exists
  tags: [nodenet, always]
