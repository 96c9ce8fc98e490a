---
# Creates the missing parts of the network that prepare.yml described in network_file, and waits until the nodes have
# booted. Run it after containers were started or restarted.
- name: Create links, addresses, routes and pods
  ansible.builtin.command:
    argv: ["{{ ansible_playbook_python }}", "{{ containers_directory }}/files/network.py", "{{ network_file }}"]
  delegate_to: localhost
  run_once: true
  register: network_changes
  changed_when: network_changes.stdout | length > 0

- name: Wait until systemd has started all services
  ansible.builtin.command:
    argv: [systemctl, is-system-running, --wait]
  register: system
  changed_when: false
  when: container_init
  # The command fails until systemd accepts connections. "degraded" means that a service failed.
  until: system.stdout in ['running', 'degraded']
  failed_when: system.stdout != 'running'
  retries: 30
  delay: 1
