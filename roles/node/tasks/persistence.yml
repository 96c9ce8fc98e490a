---
- name: Enable or stop restoring after reboots and flushes
  ansible.builtin.import_role:
    name: metal.nodenet.persistence
    tasks_from: of_node
    public: false
