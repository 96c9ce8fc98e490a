---
# For the role node and apply.yml, which have run main.yml before they wrote the rules.
- name: Set route_localnet if the new rules need it
  ansible.builtin.include_tasks: route_localnet.yml
  when:
    - not ansible_check_mode
    - prerequisites_localnet_by_rules | bool
    - prerequisites_node.service_rules != 'with_localhost'
