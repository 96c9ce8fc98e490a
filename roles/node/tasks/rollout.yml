---
# Hosts with the same loop item share one include, and Ansible runs these includes one after the other.
- name: Write the canaries
  ansible.builtin.import_tasks: canary.yml

# The includes run in the order in which their first hosts answer. With throttle, that is the order of the play.
- name: Write the other batches
  throttle: 1
  block:
    - name: Write the other batches
      ansible.builtin.include_tasks: batch.yml
      loop: "{{ [fleet_verdict.later[inventory_hostname]] if inventory_hostname in fleet_verdict.later else [] }}"
      loop_control:
        loop_var: fleet_batch_title

# If all hosts of the last batch have left the play, none of them could run this task in batch.yml.
- name: Stop unless all batches are confirmed
  metal.nodenet._change_step:
    step: end_batch
  run_once: true  # noqa: run-once[task]
