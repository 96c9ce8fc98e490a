---
- name: Switch persistence off
  hosts: nodes
  tasks:
    - name: Read the time limits of the units
      ansible.builtin.command:
        argv: [systemctl, show, --value, --property=TimeoutStartUSec, nodenet-heal.service, nodenet-restore.service]
      register: limits
      changed_when: false
      failed_when: limits.stdout.split() != ['10min', '10min']

    - name: Remove the rules with the role node, without persistence
      ansible.builtin.include_role:
        name: metal.nodenet.node
      vars:
        node_state: absent
        node_calico_nat: true
        node_persistence: false

    - name: Check that no unit is left
      ansible.builtin.command:
        argv: [systemctl, list-units, --all, --plain, --no-legend, nodenet-*]
      register: units
      changed_when: false
      failed_when: units.rc != 0 or units.stdout | length > 0

    - name: Run the agent as a cron job would at boot
      ansible.builtin.command:
        argv: [python3, /var/lib/nodenet/agent/nodenet.pyz, restore]
      changed_when: false

    - name: Check the rules
      ansible.builtin.include_tasks: ../shared/tasks/check_rules_removed.yml

    - name: Apply again, for the removal that follows
      ansible.builtin.import_tasks: tasks/apply.yml
