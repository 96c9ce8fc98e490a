---
- name: Gather facts
  ansible.builtin.import_tasks: gather_facts.yml

- name: Check which programs that restore rules are installed
  ansible.builtin.stat:
    path: "{{ persistence_unit_dir }}/{{ item }}"
  loop: [nodenet-heal.timer, nodenet-heal.service, nodenet-follow.service]
  register: persistence_healers

# The timer comes first: it could start its service again.
- name: Stop or start healing
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    state: "{{ persistence_healer }}"
  loop: >-
    {{ persistence_healers.results | selectattr('stat.exists') | map(attribute='item')
       | reject('in', ['nodenet-heal.service'] if persistence_healer == 'started' else []) }}
  when: persistence_by_systemd
