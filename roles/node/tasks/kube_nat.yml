---
- name: Manage service rules (kube-proxy)
  ansible.builtin.import_role:
    name: metal.nodenet.kube_nat
    tasks_from: rules
    # The module checks the same options. The check of the role would be a task of its own on each node.
    rolespec_validate: false
    defaults_from: node
    public: false
  vars:
    nodenet_node_options: true
