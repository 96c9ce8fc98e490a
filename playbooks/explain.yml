---
# Follows a connection over all nodes on its path, and says what stops it. Changes nothing on them, and fails unless
# the answer is Yes. See docs/audit.md#explain-a-connection.
#
#   ansible-playbook -i cluster.nodenet.yml metal.nodenet.explain -e source=shop/cart-7d9f -e destination=default/web
#
# Variables: nodenet_hosts, nodenet_dir and the source of the cluster as in plan.yml, and
#
#   the table in docs/variable-index.md
- name: Explain a connection
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars:
    fleet_playbook: explain
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_source: "{{ query('nodenet_variable', 'fleet_source')[0] }}"
    fleet_dir: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
    fleet_pod_access: true
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Look up the source and the destination
      metal.nodenet._explain_step:
        source: "{{ source | default('', true) }}"
        destination: "{{ destination | default('', true) }}"
        frontend: "{{ query('nodenet_variable', 'nodenet_frontend')[0] }}"
        via: "{{ query('nodenet_variable', 'nodenet_via')[0] }}"
        connect: "{{ query('nodenet_variable', 'nodenet_connect')[0] }}"
        watch: "{{ query('nodenet_variable', 'nodenet_watch')[0] }}"
        max_nodes: "{{ query('nodenet_variable', 'nodenet_max_nodes')[0] }}"
        saves: "{{ query('nodenet_variable', 'nodenet_saves', absolute=true)[0] or omit }}"
        cluster: "{{ fleet_source }}"
        dest: "{{ fleet_dir }}"
      register: fleet_question

    # Each node tells which one comes next. While the loop runs, fleet_read is the result for the node before.
    # A node is read, can resolve a name, and has up to ten steps in which it follows real packets. If its rules have
    # the destination as a floating IP, the question begins again.
    - name: Read the nodes that the request reaches
      metal.nodenet._explain_step:
        question: "{{ fleet_question.question }}"
        read: "{{ fleet_next.node }}"
        cluster: "{{ fleet_source }}"
      delegate_to: "{{ fleet_next.host }}"
      become: true
      vars:
        fleet_next: "{{ (fleet_read | default(fleet_question)).unread[0] }}"
        fleet_max_nodes: "{{ query('nodenet_variable', 'nodenet_max_nodes')[0] }}"
      loop: "{{ range(1, (16 * fleet_max_nodes | int if fleet_question.unread else 0) + 1) | list }}"
      loop_control:
        break_when: fleet_read.unread | default([]) | length == 0
      register: fleet_read

    - name: Give the answer
      metal.nodenet._explain_step:
        question: "{{ fleet_question.question }}"
      when: fleet_question.unread | length > 0
      register: fleet_answer

    - name: Fail unless the source reaches the destination
      ansible.builtin.fail:
        msg: The connection fails or may fail. The explanation follows
      when: not fleet_answer.reachable | default(fleet_question.reachable)
