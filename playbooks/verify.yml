---
# Checks whether all nodes have the rules and sets that kube-proxy and Calico would write for the cluster, and whether
# other rules, routes or sysctls break services. Changes nothing on the nodes. See docs/audit.md.
#
#   ansible-playbook -i inventory.yml metal.nodenet.verify
#
# An audit needs no variables if the inventory uses the plugin metal.nodenet.cluster. The source of the cluster,
# nodenet_hosts, nodenet_dir, nodenet_select and nodenet_node_timeout are as in plan.yml. Other variables:
#
#   nodenet_access         how to reach the nodes: inventory (default) uses its connection, such as SSH. pod creates
#                          a privileged pod on each node, also with --check, and deletes it. See docs/without-ssh.md
#   nodenet_pod_image      the image of these pods (default docker.io/library/python:3.13-slim)
#   nodenet_pod_namespace  their namespace (default kube-system)
#   nodenet_pod_deadline   seconds after which the cluster deletes them (default 900, and 5 more for each host)
#   node_name              the name of a host in the cluster (default: its host name in lower case). If no Node has
#                          that name, the host's name or address in the inventory selects the Node
#   nodenet_fail_on        the verdicts that fail the playbook (default [broken, differs, failed])
#   nodenet_ignore         findings to leave out: codes, or dictionaries with code and subject. See docs/audit.md
#   nodenet_recheck_delay  seconds that a node may need to apply a change of the cluster (default 10). With 0, nodes
#                          are compared with one state of the cluster. See docs/comparison.md
#   nodenet_connect        whether pods also open real connections to a few other nodes, ask the cluster's DNS, and
#                          try full-sized packets (default false). See docs/connections.md
#   node_calico_nat        whether to compare Calico's rules. By default, they are compared if the cluster has Calico
#   nodenet_saves          an archive of collect.yml, a support bundle, or a directory with files such as
#                          node-1.iptables-save. The nodes are not accessed then. See docs/files.md
#
# The options of kube-proxy and Felix are detected. To override one, set its variable of the role metal.nodenet.node,
# such as kube_nat_masquerade_all.
- name: Audit all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
  vars:
    fleet_ignore_plan: true
    fleet_reads_only: true
    fleet_pod_access: true
    fleet_of_saves: "{{ nodenet_saves | default('') is truthy }}"
    fleet_record_changes: "{{ nodenet_recheck_delay | default(10) | int > 0 and not fleet_of_saves }}"
    fleet_audit: true
    fleet_publishes: true
    fleet_dest: "{{ fleet_dir }}"
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    - name: Audit the node
      block:
        - name: Compare the node with the cluster
          metal.nodenet.node_audit:
            snapshot: "{{ fleet_snapshot }}"
            saves: "{{ nodenet_saves | default(omit, true) }}"
            tolerance: "{{ nodenet_recheck_delay | default(omit) }}"
      rescue:
        - name: Save the error
          ansible.builtin.import_tasks: tasks/save_error.yml

    - name: Choose real connections
      nodenet_plan_connections:
        snapshot: "{{ fleet_snapshot }}"
        results_dir: "{{ nodenet_results_dir }}"
        of_saves: "{{ fleet_of_saves | bool }}"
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
