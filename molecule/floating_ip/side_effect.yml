---
- name: Move floating IPs to another pod and to another node, and remove one
  hosts: nodes
  vars:
    pods_file: pods-changed.yml
    # Converge has used annotations. This one list serves both nodes.
    mappings:
      - {external: 198.51.100.10, endpoint: default/web-1-2}
      - {external: "2001:db8:5::10", endpoint: default/web-1-2}
      - {external: 198.51.100.20, endpoint: default/api-2}
      - {external: "2001:db8:5::20", endpoint: default/api-2}
      - {external: 198.51.100.140, endpoint: default/web-2-1}
      - {external: "2001:db8:5:0:8000::40", endpoint: default/web-2-1}
  tasks:
    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml

- name: Update the routes of the gateway
  hosts: gateway
  tasks:
    - name: Route the floating IP that moved to api-2 to node-2
      ansible.builtin.include_tasks: tasks/set_route.yml
      vars:
        next_node: 2

- name: Test the moved floating IPs
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed }}"
