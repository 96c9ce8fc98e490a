---
- name: Converge
  hosts: node-1
  vars:
    ingress_entries:
      - {ports: [30080, 30080/udp, 8080], allow: [192.0.2.100, "2001:db8::100"]}
      - {ports: [30081], allow: [192.0.2.100]}
      - {ports: [30080-30085, 30080-30085/udp], allow: [192.0.2.101]}
      - {address: 203.0.113.0/28, ports: [30089], allow: []}
  tasks:
    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml
