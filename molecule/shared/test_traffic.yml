---
# Tests the traffic that the variable checks describes. Import it with a list from vars/checks.yml of the scenario, or
# from that of this directory if the scenario has none.
- name: Test traffic
  hosts: containers
  vars_files:
    # The first existing file is used.
    - - "{{ checks_file | default('none') }}"
      - "{{ lookup('ansible.builtin.env', 'MOLECULE_SCENARIO_DIRECTORY') }}/vars/checks.yml"
      - vars/checks.yml
  tasks:
    - name: Test traffic
      ansible.builtin.include_tasks: tasks/test_traffic.yml
