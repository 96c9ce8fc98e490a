---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../node/tasks/check_ansible.yml

- name: Inspect the node
  ansible.builtin.import_tasks: ../../node/tasks/first_module.yml
  vars:
    fleet_first_module: ../../prerequisites/tasks/inspect.yml

- name: Refuse a node that would lose its IPv6 routes at the next boot
  ansible.builtin.fail:
    msg: >-
      {{ inventory_hostname }}: {{ prerequisites_reset | join(', ') }} gets routes from router advertisements. With IPv6
      forwarding, that needs accept_ra=2, but ifupdown sets it to 1 when it starts the interface. Put the line
      accept_ra 2 into its inet6 stanza in /etc/network/interfaces or interfaces.d, or set
      prerequisites_ipv6_forwarding to false. Nothing was changed on this node
  vars:
    prerequisites_reset: "{{ prerequisites_advertised | selectattr('is_reset') | map(attribute='name') }}"
  when: prerequisites_reset | length > 0

# Nodes that have everything may have no package repository, so nothing is installed there.
- name: Install packages
  ansible.builtin.include_tasks: packages.yml
  when:
    - prerequisites_install | bool
    - prerequisites_packages | length > 0 or prerequisites_node.missing | length > 0

- name: Load the kernel module br_netfilter
  ansible.builtin.include_tasks: module.yml
  when:
    - prerequisites_br_netfilter | bool
    - prerequisites_node.br_netfilter != 'builtin'

# This comes first, because the kernel deletes these routes at the moment when forwarding is switched on.
- name: Keep the routes from router advertisements
  ansible.posix.sysctl:
    name: "net.ipv6.conf.{{ prerequisites_link.name | replace('.', '/') }}.accept_ra"
    value: "2"
    sysctl_file: "{{ prerequisites_sysctl_file }}"
    sysctl_set: true
    reload: false
  loop: "{{ prerequisites_advertised }}"
  loop_control:
    loop_var: prerequisites_link
    label: "{{ prerequisites_link.name }}"

- name: Set sysctls
  ansible.builtin.import_tasks: sysctl.yml
