---
- name: Check options and credentials
  ansible.builtin.import_tasks: check.yml

# A running program ends when another version is installed. That comes last, so that one restart has all changes.
- name: Find the Python for the node agent
  metal.nodenet.node_agent:
    state: present
  vars:
    nodenet_task_options:
      state_dir: follow_state_dir
  check_mode: true
  changed_when: false
  register: follow_new_agent

- name: Use the newer Python that the agent has needed also for the modules of Ansible
  ansible.builtin.set_fact:
    ansible_python_interpreter: "{{ follow_new_agent.nodenet_newer_python }}"  # noqa: var-naming[no-role-prefix]
  when: follow_new_agent.nodenet_newer_python is defined

- name: Create the directory for the configuration
  ansible.builtin.file:
    path: "{{ follow_directory }}"
    state: directory
    owner: root
    group: root
    mode: "0700"

# The program reads these files again, so it need not be restarted.
- name: Copy the certificate authority and the token
  ansible.builtin.copy:
    content: "{{ follow_access[item.key] }}"
    dest: "{{ follow_directory }}/{{ item.value }}"
    owner: root
    group: root
    mode: "0600"
  loop: "{{ follow_checked.files | ansible.builtin.dict2items }}"
  loop_control:
    label: "{{ item.value }}"
  no_log: true
  vars:
    follow_access: >-
      {{ follow_kubeconfig | metal.nodenet._api_access(follow_context) | combine({'token': follow_token}) }}

- name: Write the configuration
  ansible.builtin.copy:
    content: "{{ follow_checked.configuration | to_nice_json }}\n"
    dest: "{{ follow_directory }}/configuration.json"
    owner: root
    group: root
    mode: "0600"
  register: follow_configuration

# Releases up to 0.13 have copied them from the operator's kubeconfig.
- name: Remove the client certificate and its key
  ansible.builtin.file:
    path: "{{ follow_directory }}/{{ item }}"
    state: absent
  loop: [client.crt, client.key]

- name: Run the program with systemd
  ansible.builtin.include_tasks: systemd.yml
  when: follow_service_manager == 'systemd'

- name: Install the node agent for another service manager
  ansible.builtin.import_tasks: agent.yml
  when: follow_service_manager == 'none'

- name: Show the command for another service manager
  ansible.builtin.debug:
    msg: "Start or restart: {{ follow_command }}"
  when: follow_service_manager == 'none'
