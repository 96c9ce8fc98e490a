---
- name: Give the address to another namespace, for all destinations outside
  hosts: nodes
  vars:
    egress_entries:
      - {from: shop/*, address: "172.18.1.1{{ node_number }}"}
  tasks:
    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml

- name: Test the changed source addresses
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed }}"
