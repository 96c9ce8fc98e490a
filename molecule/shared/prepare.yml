---
- name: Prepare the containers
  hosts: containers
  any_errors_fatal: true
  tasks:
    # Otherwise, the containers spend most of their time compiling Ansible's modules and the node agent.
    - name: Let Python keep compiled code
      ansible.builtin.shell:
        cmd: cat >"$(readlink -f /usr/lib/python3.*/sitecustomize.py)"
        stdin: "{{ lookup('ansible.builtin.file', scenario_directory ~ '/../../tests/support/site/compile_cache.py') }}"
      changed_when: true

    # Each host evaluates its own variables.
    - name: Describe the network of this host
      ansible.builtin.set_fact:
        own_network: "{{ [inventory_hostname, container, network] }}"

    - name: Save the description of the network
      ansible.builtin.copy:
        content: "{{ groups['containers'] | map('extract', hostvars, 'own_network') | to_json }}"
        dest: "{{ network_file }}"
        mode: "0644"
      delegate_to: localhost
      run_once: true

    - name: Connect the containers
      ansible.builtin.include_tasks: tasks/connect.yml

- name: Prepare the nodes
  hosts: nodes
  tasks:
    # Debian uses the nft backend by default.
    - name: Select the iptables backend {{ netfilter_backend }}
      ansible.builtin.command:
        argv: [update-alternatives, --set, "{{ item }}", "/usr/sbin/{{ item }}-{{ netfilter_backend }}"]
      loop: [iptables, ip6tables]
      when: netfilter_backend != 'nft'
      changed_when: true

    - name: Save the initial rules
      ansible.builtin.include_tasks: tasks/save_rules.yml
