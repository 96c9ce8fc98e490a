---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: check_ansible.yml

- name: Look at the node, and run the steps with the values that were judged
  vars:
    nodenet_has_look: true
  block:
    # With node_probe_expectations, this performs the whole write: see guard/rollout.yml. The tasks after it then only
    # return their results. Without that variable, they write.
    - name: Look at all nodes, judge their changes, and write them under a guard
      ansible.builtin.import_tasks: begin_review.yml
      vars:
        # The look also covers prerequisites and persistence.
        node_rules_follow: true

    - name: Install packages, load the kernel module and set sysctls
      ansible.builtin.import_tasks: prerequisites.yml
      vars:
        # route_localnet.yml runs after the rules are written.
        node_rules_follow: true

    - name: Apply rules and sets
      ansible.builtin.import_tasks: rules.yml

    - name: Set route_localnet if the new rules need it
      ansible.builtin.import_tasks: route_localnet.yml

    - name: Enable or stop restoring after reboots and flushes
      ansible.builtin.import_tasks: persistence.yml

    - name: End the review
      ansible.builtin.import_tasks: end_review.yml
