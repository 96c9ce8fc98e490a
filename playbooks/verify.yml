---
# Checks whether all nodes have the rules and sets that kube-proxy and Calico would write for the cluster, and whether
# other rules, routes or sysctls break services or an entry of node_expect. Changes nothing on the nodes.
# See docs/audit.md.
#
#   ansible-playbook -i inventory.yml metal.nodenet.verify
#
# An audit needs no variables. Rules that none describes are compared with what the node has stored. The source of the
# cluster, nodenet_hosts, nodenet_dir, nodenet_select and nodenet_node_timeout are as in plan.yml. Other variables:
#
#   the table in docs/variable-index.md
#
# The options of kube-proxy and Felix are detected. To override one, set its variable of the role metal.nodenet.node,
# such as kube_nat_masquerade_all.
- name: Audit all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: verify
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_source: "{{ query('nodenet_variable', 'fleet_source')[0] }}"
    fleet_dest: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
    fleet_pod_access: true
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    - name: Audit the node
      ansible.builtin.import_tasks: tasks/audit_node.yml

    - name: Look for the pods of floating IPs
      nodenet_second_look:
        snapshot: "{{ fleet_snapshot }}"
      run_once: true
      register: fleet_look

    # With run_once, Ansible skips the task once, and not for each host.
    - name: Audit the node again if a pod is missing, or on two nodes
      ansible.builtin.include_tasks: tasks/audit_node.yml
      run_once: "{{ not fleet_look.hosts }}"
      when: inventory_hostname in fleet_look.hosts

    - name: Choose real connections
      nodenet_plan_connections:
        snapshot: "{{ fleet_snapshot }}"
        results_dir: "{{ nodenet_results_dir }}"
      run_once: true
      when: nodenet_connect is defined
      register: fleet_round

    # With run_once, Ansible skips the task once, and not for each host.
    - name: Try the connections
      ansible.builtin.include_tasks: tasks/connect.yml
      run_once: "{{ not fleet_round.has_requests | default(false) }}"
      when: fleet_round.has_requests | default(false)

    - name: Report
      ansible.builtin.import_tasks: tasks/report.yml

    - name: Fail if a node differs or could not be checked
      ansible.builtin.import_tasks: tasks/fail_audit.yml
