---
- name: Check the mode
  hosts: nodes
  tasks:
    - name: Check that the services are in the table kube-proxy, and not in iptables
      ansible.builtin.command:
        argv: [nft, list, chains]
      register: chains
      changed_when: false
      failed_when: "'table ip kube-proxy' not in chains.stdout or 'KUBE-SERVICES' in chains.stdout"

- name: Test the services as in iptables mode
  ansible.builtin.import_playbook: ../kube_nat/verify.yml
