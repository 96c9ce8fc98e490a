---
- name: Prepare the containers
  ansible.builtin.import_playbook: ../shared/prepare.yml

- name: Masquerade as a CNI does
  hosts: nodes
  tasks:
    - name: Masquerade the connections that leave the networks of the pods
      ansible.builtin.command:
        argv: ["{{ item.tool }}", -t, nat, -A, POSTROUTING, -s, "{{ item.pods }}", "!", -d, "{{ item.pods }}",
               -j, MASQUERADE]
      loop:
        - {tool: iptables, pods: 10.244.0.0/16}
        - {tool: ip6tables, pods: "fd00:10:244::/48"}
      changed_when: true

    - name: Save the initial rules
      ansible.builtin.include_tasks: ../shared/tasks/save_rules.yml
