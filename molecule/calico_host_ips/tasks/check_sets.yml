---
# Compares the sets with the local addresses of the kernel, and tests them with rules that use them. Run it on all
# containers, with the variable checks.
- name: Compare the sets with the local addresses of the kernel
  when: inventory_hostname in groups['nodes']
  block:
    - name: Read the local addresses
      ansible.builtin.command:
        argv: [ip, "-{{ item }}", route, show, table, local, type, local]
      loop: [4, 6]
      changed_when: false
      register: local_routes

    - name: Read the sets
      ansible.builtin.command:
        argv: "{{ commands[calico_dataplane] + ['cali' ~ item ~ '0this-host'] }}"
      vars:
        commands:
          iptables: [ipset, save]
          nftables: [nft, --json, list, set, "{{ 'ip' if item == 4 else 'ip6' }}", calico]
      loop: [4, 6]
      changed_when: false
      register: sets

    - name: Compare them, without the addresses of excluded interfaces
      ansible.builtin.assert:
        that:
          - members | length > 0
          - members | sort == expected | unique | sort
        fail_msg: "the set has {{ members | sort }} instead of {{ expected | unique | sort }}"
      vars:
        routes: "{{ item.0.stdout_lines | reject('search', ' dev (cali|extra)') }}"
        expected: "{{ routes | map('regex_replace', '^(?:local )?([^ /]+).*$', '\\1') }}"
        members: >-
          {{ (item.1.stdout | from_json).nftables[-1].set.elem if calico_dataplane == 'nftables'
             else item.1.stdout_lines | select('match', 'add ') | map('split', ' ') | map(attribute=2) }}
      loop: "{{ local_routes.results | zip(sets.results) }}"
      loop_control:
        label: "IPv{{ item.0.item }}"

- name: Add rules that use the sets
  ansible.builtin.include_tasks: use_sets.yml
  when: inventory_hostname in groups['nodes']
  vars:
    rule_action: append

- name: Test traffic, and delete the rules again
  block:
    - name: Test traffic
      ansible.builtin.include_tasks: "{{ shared_directory }}/tasks/test_traffic.yml"
  always:
    - name: Delete the rules that use the sets
      ansible.builtin.include_tasks: use_sets.yml
      when: inventory_hostname in groups['nodes']
      vars:
        rule_action: delete
