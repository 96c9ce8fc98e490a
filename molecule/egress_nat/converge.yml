---
- name: Converge
  hosts: nodes
  vars:
    egress_entries:
      - {from: billing/*, to: [192.0.2.100/32], address: "172.18.1.1{{ node_number }}"}
      - {from: billing/*, to: ["2001:db8::100/128"], address: "fd00:172:18:1::1{{ node_number }}"}
      - {from: billing/*, address: keep}
      - {from: shop/web-1-2, to: [192.0.2.101/32], address: "172.18.1.1{{ node_number }}"}
      - {from: 10.244.0.0/16, to: [192.0.2.101/32], address: keep}
  tasks:
    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml
