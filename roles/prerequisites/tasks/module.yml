---
- name: Report that the module is not available
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }}: the kernel module br_netfilter is not available. iptables does not see packets between
      pods on the same bridge. If this is a container, load the module on its host.
  when: prerequisites_node.br_netfilter == 'missing'

- name: Load br_netfilter now
  ansible.builtin.include_tasks: load_module.yml
  when: prerequisites_node.br_netfilter == 'available'

- name: Load br_netfilter at boot
  ansible.builtin.copy:
    content: "# Written by the role metal.nodenet.prerequisites.\nbr_netfilter\n"
    dest: "{{ prerequisites_modules_file }}"
    owner: root
    group: root
    mode: "0644"
  when: prerequisites_node.br_netfilter in ['available', 'loaded']
