---
- name: Manage pod NAT rules and sets (Calico's Felix)
  ansible.builtin.import_role:
    name: metal.nodenet.calico_nat
    rolespec_validate: false
    defaults_from: node
    public: false
  vars:
    node_agent_dir: "{{ node_state_dir }}"
