---
- name: Prepare the containers
  ansible.builtin.import_playbook: ../shared/prepare.yml

- name: Translate ports, as kube-proxy does for node ports and load balancers
  hosts: node-1
  tasks:
    - name: Lead the ports 30080 to 30089 of all addresses to a pod
      ansible.builtin.command:
        argv: [nft, -f, "-"]
        stdin: |
          table inet ports {
            chain prerouting {
              type nat hook prerouting priority -100
              meta l4proto { tcp, udp } th dport 30080-30089 jump to_pod
            }
            chain to_pod {
              meta l4proto { tcp, udp } dnat ip to 10.244.1.11:8080
              meta l4proto { tcp, udp } dnat ip6 to [fd00:10:244:1::11]:8080
            }
          }
      changed_when: true

    - name: Save the initial rules
      ansible.builtin.include_tasks: ../shared/tasks/save_rules.yml
