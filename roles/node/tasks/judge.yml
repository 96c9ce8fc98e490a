---
- name: Add the hosts without changes
  metal.nodenet._change_step:
    step: join
  when: fleet_look.unjoined is exists
  run_once: "{{ fleet_look.is_in_step and fleet_look.unjoined is not exists }}"  # noqa: run-once[task]

- name: Summarise the changes
  metal.nodenet._change_step:
    step: summarise
  register: fleet_verdict
  run_once: "{{ fleet_look.is_in_step }}"  # noqa: run-once[task]

# For an import in an included file, ansible-core 2.18 evaluates the path again, without the host's variables.
- name: Follow the verdict
  ansible.builtin.include_tasks: "{{ fleet_verdict.next | default('no_tasks') }}.yml"
  when: fleet_verdict.next | default('') is truthy
  run_once: "{{ fleet_look.is_in_step and not fleet_verdict.next | default('') }}"  # noqa: run-once[task]
- name: Report the entries that are left out
  metal.nodenet._change_step:
    step: fail_left_out
  when: inventory_hostname in fleet_verdict.left_out | default([])
  run_once: "{{ fleet_look.is_in_step and not fleet_verdict.left_out | default([]) }}"  # noqa: run-once[task]
