---
# Creates a service account that can only list and watch what nodes need, and installs the service of the role
# metal.nodenet.follow with its token. Your own credentials stay on the controller. The service updates the rules that
# the role node or apply.yml has written from the cluster's objects: the floating IPs of Calico's annotations if
# nodenet_follow_floating_ips is true, and the rules of Services only when kube-proxy has stopped.
#
#   ansible-playbook -i inventory.yml metal.nodenet.follow
#
# Variables: those of the role metal.nodenet.follow, and
#
#   the table in docs/variable-index.md
- name: Follow the cluster
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: follow
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_api: >-
      {{ query('nodenet_variable', 'nodenet_cluster_api')[0] if nodenet_cluster_api | default(none) is not none
         else nodenet_inventory_cluster.api | default({}, true) }}
    # While the token is being replaced, the account has two Secrets.
    fleet_newest_secret: >-
      {%- set own = [{}] -%}
      {%- for secret in fleet_secrets.resources | default([]) | sort(attribute='metadata.creationTimestamp')
          if secret.metadata.annotations['kubernetes.io/service-account.name'] == 'nodenet-follow' -%}
      {%- set _ = own.append(secret) -%}
      {%- endfor -%}
      {{ own | last }}
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Enter the command in the log
      ansible.builtin.import_tasks: tasks/enter_command.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Check the variables
      metal.nodenet._change_step:
        step: check_variables
      run_once: true

    - name: Select the cluster and the defaults
      ansible.builtin.set_fact:
        fleet_kubeconfig: >-
          {{ follow_kubeconfig | default(fleet_api.kubeconfig | default(''))
             or query('ansible.builtin.env', 'K8S_AUTH_KUBECONFIG', 'KUBECONFIG') | select | first
             | default('~/.kube/config') }}
        fleet_context: >-
          {{ follow_context | default('' if follow_kubeconfig is defined else fleet_api.context
             | default(lookup('ansible.builtin.env', 'K8S_AUTH_CONTEXT'), true)) }}
        fleet_follow_dir: "{{ follow_state_dir | default(node_state_dir, true) | default('/var/lib/nodenet', true) }}"
        fleet_timeouts: >-
          {{ follow_conntrack_timeouts | default({'tcp_established': 'auto', 'tcp_close_wait': 'auto'}) }}
        fleet_token: "{{ follow_token | default('') }}"
      no_log: true

    - name: Create the service account
      ansible.builtin.include_tasks: tasks/follow_account.yml
      when: query('nodenet_variable', 'follow_state')[0] == 'present' and not fleet_token

    - name: Install or remove the service
      ansible.builtin.include_role:
        name: metal.nodenet.follow
      vars:
        follow_kubeconfig: "{{ fleet_kubeconfig }}"
        follow_context: "{{ fleet_context }}"
        follow_state_dir: "{{ fleet_follow_dir }}"
        follow_conntrack_timeouts: "{{ fleet_timeouts }}"
        # Check mode creates no token.
        follow_token: "{{ fleet_token or fleet_newest_secret.data.token | default('') | b64decode or 'unset' }}"
