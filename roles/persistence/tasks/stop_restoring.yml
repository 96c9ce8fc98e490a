---
# For the role node. The agent and its saved data stay, because a rollback needs them.
- name: Gather facts
  ansible.builtin.import_tasks: gather_facts.yml

- name: Remove the units that restore rules
  ansible.builtin.include_tasks: remove_units.yml
  vars:
    persistence_removed_units: [nodenet-heal.timer, nodenet-heal.service, nodenet-restore.service]
  when: persistence_by_systemd
