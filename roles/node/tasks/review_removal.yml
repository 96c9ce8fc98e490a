---
# For the playbook remove, which has batches. It writes nothing.
- name: Review the removal on all hosts
  tags: [always]
  ansible.builtin.include_tasks: review.yml
  vars:
    kube_nat_state: absent
    calico_nat_state: absent
    fleet_removes: true
