---
# Writes the hosts that need a guard, batch by batch: see plugins/plugin_utils/change/role/rollout.py. Hosts with the
# same loop item share one include, and Ansible runs these includes one after the other.
# Each task has the tag always, so that no tags can select a write without its confirmation.
- name: Write the canaries
  ansible.builtin.import_tasks: canary.yml

# The includes run in the order in which their first hosts answer. With throttle, that is the order of the play.
- name: Write the other batches
  throttle: 1
  block:
    - name: Write the other batches
      ansible.builtin.include_tasks: batch.yml
      loop: "{{ [] if node_review_ended.batch.is_first | default(true) else [node_review_ended.batch.title] }}"
      loop_control:
        loop_var: fleet_title
      tags: [always]

# If all hosts of the last batch have left the play, none of them could run this task in batch.yml.
- name: Stop unless all batches are confirmed
  metal.nodenet._change_step:
    step: end_batch
  run_once: true  # noqa: run-once[task]
  tags: [always]
