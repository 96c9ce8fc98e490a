---
- name: Masquerade other pools, with a fixed IPv4 address and port range, but not to hosts of the cluster
  hosts: nodes
  vars:
    pools: pools-changed.yml
    nat_outgoing_address: "172.18.1.1{{ node_number }}"
    nat_port_range: "50000:50999"
    exclusions: pools_and_hosts
    interface_filter: eth+
  tasks:
    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml

- name: Test the changed masquerading
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed }}"

- name: Masquerade only on an interface that no traffic uses
  hosts: nodes
  vars:
    pools: pools.yml
    interface_filter: wlan+
  tasks:
    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml

- name: Check that nothing is masqueraded
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_not_masqueraded }}"
