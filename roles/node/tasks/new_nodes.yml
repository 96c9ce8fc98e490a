---
# A new node takes the options of kube-proxy from the others, so its look ends here.
# So does that of a node which needs the addresses of the others, or has kept old ones.
- name: Find the other nodes to ask
  metal.nodenet._change_step:
    step: choose_offers
  register: fleet_offers
  run_once: "{{ fleet_look.is_in_step }}"  # noqa: run-once[task]

- name: Ask the other nodes
  metal.nodenet._change_step:
    step: read_offer
    arguments:
      host: "{{ fleet_item }}"
  delegate_to: "{{ fleet_item | default(omit) }}"
  loop: "{{ fleet_offers.hosts }}"
  loop_control:
    loop_var: fleet_item
  run_once: "{{ fleet_look.is_in_step }}"  # noqa: run-once[task]
  # A host without an offer is passed to the look of the new node as unread.
  ignore_errors: true  # noqa: ignore-errors
  ignore_unreachable: true

- name: Look at the node with the answers of the others
  metal.nodenet._change_step:
    step: finish_look
  when: fleet_look.waits or lookup('metal.nodenet._conductor', 'is_outdated', fleet_look.review)

- name: Judge and write the changes
  ansible.builtin.import_tasks: judge.yml
