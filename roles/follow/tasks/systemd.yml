---
- name: Detect the service manager
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", service_mgr]
  when: ansible_facts.service_mgr is not defined

- name: Check that systemd is running
  ansible.builtin.assert:
    that: ansible_facts.service_mgr == 'systemd'
    quiet: true
    fail_msg: >-
      The configuration was written, but the service manager is {{ ansible_facts.service_mgr }} and not systemd. Set
      follow_service_manager to none, and have your service manager run: {{ follow_command }}

- name: Read the command of the present unit
  ansible.builtin.systemd_service:
    name: nodenet-follow.service
    daemon_reload: false
  register: follow_old_unit

- name: Write the systemd unit
  ansible.builtin.template:
    src: nodenet-follow.service.j2
    dest: "{{ follow_unit_dir }}/nodenet-follow.service"
    owner: root
    group: root
    mode: "0644"
  register: follow_unit

- name: Load the new unit
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: follow_unit is changed  # noqa: no-handler

- name: Install the node agent
  ansible.builtin.import_tasks: agent.yml

- name: Load the ingress filter at boot, before the network starts
  metal.nodenet._persist_rules:
    state: with_follow
    state_dir: "{{ follow_state_dir }}"
    unit_dir: "{{ follow_unit_dir }}"
    python: "{{ follow_python }}"

# Check mode does not write the unit, so it cannot enable a new one.
- name: Enable and start the program
  ansible.builtin.systemd_service:
    name: nodenet-follow.service
    enabled: true
    state: >-
      {{ 'restarted' if (follow_configuration is changed or follow_unit is changed)
         and not follow_ends_by_itself else 'started' }}
  vars:
    # The program notices a new version only at its own path.
    follow_ends_by_itself: >-
      {{ follow_installed_agent is changed and follow_agent in follow_old_unit.status.get('ExecStart', '').split() }}
  when: not ansible_check_mode or follow_unit is not changed
  throttle: "{{ follow_restarts_at_once }}"
