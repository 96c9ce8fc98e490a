---
# Adds or deletes rules that use the sets: connections to port 9999 are redirected to the test server if the set
# contains the destination address. rule_action is append or delete.
- name: Change the iptables rules that use the sets ({{ rule_action }})
  ansible.builtin.command:
    argv: >-
      {{ [item.tool, '--wait', '--table', 'nat', '--' ~ rule_action, 'PREROUTING', '--protocol', item.protocol,
          '--dport', '9999', '--match', 'set', '--match-set', item.set, 'dst', '--jump', 'REDIRECT',
          '--to-ports', '8080'] }}
  loop:
    - {tool: iptables, protocol: tcp, set: cali40this-host}
    - {tool: iptables, protocol: udp, set: cali40this-host}
    - {tool: ip6tables, protocol: tcp, set: cali60this-host}
    - {tool: ip6tables, protocol: udp, set: cali60this-host}
  when: calico_dataplane == 'iptables'
  changed_when: true

- name: Change the nftables rules that use the sets ({{ rule_action }})
  ansible.builtin.command:
    argv: [nft, --file, "-"]
    stdin: "{{ scripts[rule_action] }}"
  vars:
    scripts:
      append: |
        add chain {{ item.family }} calico test { type nat hook prerouting priority -100; }
        add rule {{ item.family }} calico test {{ item.family }} daddr @{{ item.set }} tcp dport 9999 redirect to :8080
        add rule {{ item.family }} calico test {{ item.family }} daddr @{{ item.set }} udp dport 9999 redirect to :8080
      delete: |
        flush chain {{ item.family }} calico test
        delete chain {{ item.family }} calico test
  loop:
    - {family: ip, set: cali40this-host}
    - {family: ip6, set: cali60this-host}
  when: calico_dataplane == 'nftables'
  changed_when: true
