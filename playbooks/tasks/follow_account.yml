---
# Creates the service account of the role follow, and reads the Secrets with its tokens into fleet_secrets.

- name: Check that a kubeconfig file names the cluster
  ansible.builtin.assert:
    that:
      - fleet_kubeconfig is string
      - follow_kubeconfig is defined or not fleet_api.host | default(lookup('ansible.builtin.env', 'K8S_AUTH_HOST'))
    quiet: true
    fail_msg: The cluster is not read with a kubeconfig file. Set follow_kubeconfig to the path of one

# An empty extra variable would hide the account's token.
- name: Check that follow_token is not empty
  ansible.builtin.assert:
    that: follow_token is not defined
    quiet: true
    fail_msg: follow_token is empty. Set it to a token, or remove it to create a service account

- name: Check the options before the cluster is changed
  ansible.builtin.include_role:
    name: metal.nodenet.follow
    tasks_from: check
  vars:
    follow_kubeconfig: "{{ fleet_kubeconfig }}"
    follow_context: "{{ fleet_context }}"
    follow_token: unset
    follow_check_credentials: false

- name: Read the kubeconfig as kubectl does
  nodenet_kubeconfig:
    kubeconfig: "{{ fleet_kubeconfig }}"
    context: "{{ fleet_context }}"
  run_once: true
  register: fleet_connection
  no_log: true

- name: Change the cluster from the controller
  run_once: true
  delegate_to: localhost
  vars:
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    fleet_rbac: "{{ (lookup('ansible.builtin.file', playbook_dir ~ '/../roles/follow/files/rbac.yml') | from_yaml) }}"
    fleet_objects: >-
      {{ fleet_rbac['items'] if query('nodenet_variable', 'nodenet_follow_floating_ips')[0]
         else fleet_rbac['items'] | selectattr('metadata.name', '==', 'nodenet-follow') }}
  module_defaults:
    group/kubernetes.core.k8s: "{{ fleet_connection.options }}"
  block:
    - name: Create the account and its rights
      kubernetes.core.k8s:
        definition: "{{ fleet_objects | rejectattr('kind', '==', 'Secret') }}"

    - name: Look for tokens of the account
      kubernetes.core.k8s_info: &token_secrets
        kind: Secret
        namespace: kube-system
        field_selectors: [type=kubernetes.io/service-account-token]
      register: fleet_secrets
      no_log: true

    # If the cluster signs with an RSA key, a Secret with the name of a deleted one gets the revoked token again.
    - name: Create the Secret nodenet-follow in kube-system, unless the account has one
      kubernetes.core.k8s:
        definition: "{{ fleet_objects | selectattr('kind', '==', 'Secret') }}"
      when: fleet_newest_secret | length == 0
      no_log: true

    - name: Wait until the controller manager has written the token
      kubernetes.core.k8s_info: *token_secrets
      register: fleet_secrets
      until: ansible_check_mode or fleet_newest_secret.data.token is defined
      retries: 30
      delay: 2
      no_log: true
