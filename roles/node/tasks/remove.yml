---
- name: Remove everything that the collection has created
  ansible.builtin.import_tasks: main.yml
  vars:
    fleet_request: {removes: true}
