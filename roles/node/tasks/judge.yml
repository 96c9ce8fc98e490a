---
- name: Add the hosts without changes
  metal.nodenet._change_step:
    step: join
  when: >-
    not fleet_is_next_canary | default(false) and lookup('metal.nodenet._conductor', 'has_unjoined', fleet_look.review)
  run_once: >-  # noqa: run-once[task]
    {{ fleet_look.is_in_step and not lookup('metal.nodenet._conductor', 'has_unjoined', fleet_look.review) }}

- name: "{{ 'Choose the next canary' if fleet_is_next_canary | default(false) else 'Summarise the changes' }}"
  metal.nodenet._change_step:
    step: summarise
    arguments:
      is_next_canary: "{{ fleet_is_next_canary | default(false) }}"
  register: fleet_verdict
  run_once: "{{ fleet_look.is_in_step }}"  # noqa: run-once[task]

# Hosts with the same item share one include. If source addresses of pods change, the first and the last are no batches.
- name: Write the canary
  ansible.builtin.include_tasks: "{{ fleet_batch.tasks | default('batch.yml') }}"
  loop: "{{ lookup('metal.nodenet._conductor', 'batches', fleet_look.review, true).get(inventory_hostname, []) }}"
  loop_control:
    loop_var: fleet_batch
    label: "{{ fleet_batch['title'] }}"
  run_once: >-  # noqa: run-once[task]
    {{ fleet_look.is_in_step and not lookup('metal.nodenet._conductor', 'batches', fleet_look.review, true) }}

- name: Write another canary if this one has shown nothing
  ansible.builtin.include_tasks: judge.yml
  vars:
    fleet_is_next_canary: true
  when: lookup('metal.nodenet._conductor', 'lacks_canary', fleet_look.review)
  run_once: >-  # noqa: run-once[task]
    {{ fleet_look.is_in_step and not lookup('metal.nodenet._conductor', 'lacks_canary', fleet_look.review) }}

# The includes run in the order in which Ansible first sees them. With throttle, the first host answers first.
- name: Write the other batches
  throttle: 1
  block:
    - name: Write the other batches
      ansible.builtin.include_tasks: "{{ fleet_batch.tasks | default('batch.yml') }}"
      loop: "{{ lookup('metal.nodenet._conductor', 'batches', fleet_look.review, false).get(inventory_hostname, []) }}"
      loop_control:
        loop_var: fleet_batch
        label: "{{ fleet_batch['title'] }}"
      run_once: >-  # noqa: run-once[task]
        {{ fleet_look.is_in_step and not lookup('metal.nodenet._conductor', 'batches', fleet_look.review, false) }}

# Ansible ignores the statistics of a task that fails, so the summary does not refuse the change itself.
- name: >-
    {{ {'refuse': 'Refuse the change', 'write_alone': 'Write without a guard'}.get(fleet_verdict.get('end'),
       'Stop unless all is written') }}
  metal.nodenet._change_step:
    step: end
    arguments:
      step: "{{ fleet_verdict.end }}"
      left_out: "{{ fleet_verdict.left_out }}"
  run_once: >-  # noqa: run-once[task]
    {{ fleet_look.is_in_step and fleet_verdict.get('end') != 'refuse' and not fleet_verdict.get('left_out') }}
