---
- name: Inspect the node again
  ansible.builtin.import_tasks: inspect.yml

- name: Set route_localnet
  ansible.builtin.include_tasks: sysctl.yml
  vars:
    fleet_only_sysctl: net.ipv4.conf.all.route_localnet
  when:
    # apply.yml continues without a connection, so that it can report the guard.
    - prerequisites_inspection is not unreachable
    - prerequisites_node.service_rules == 'with_localhost'
