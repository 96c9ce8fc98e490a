---
- name: Check commands, kernel modules and sysctls
  ansible.builtin.command:
    argv:
      - sh
      - -s
      - "{{ prerequisites_commands }}"
      - "{{ prerequisites_sysctls | map(attribute='name') | join(' ') }}"
      - "{{ 'rules' if prerequisites_localnet_by_rules | bool else 'no-rules' }}"
    stdin: "{{ lookup('ansible.builtin.file', 'inspect.sh') }}"
  register: prerequisites_inspection
  changed_when: false
  check_mode: false
