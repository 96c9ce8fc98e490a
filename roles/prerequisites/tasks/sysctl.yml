---
- name: Report sysctls that do not exist
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }}: {{ prerequisites_sysctl.name }} does not exist and is not set. Without it,
      {{ prerequisites_sysctl.reason }}.
  loop: "{{ prerequisites_enabled_sysctls | rejectattr('name', 'in', prerequisites_node.sysctls) }}"
  loop_control: &each_sysctl
    loop_var: prerequisites_sysctl
    label: "{{ prerequisites_sysctl.name }}"

- name: Set the sysctls now and at boot
  block:
    - name: Set the sysctls
      ansible.posix.sysctl:
        name: "{{ prerequisites_sysctl.name }}"
        value: "1"
        sysctl_file: "{{ prerequisites_sysctl_file }}"
        sysctl_set: true
        reload: false
      loop: "{{ prerequisites_enabled_sysctls | selectattr('name', 'in', prerequisites_node.sysctls) }}"
      loop_control: *each_sysctl
  rescue:
    - name: Explain why the sysctl cannot be set
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }}: {{ prerequisites_sysctl.name }} is
          {{ prerequisites_node.sysctls[prerequisites_sysctl.name] }} and cannot be set to 1:
          {{ prerequisites_failure.msg | default('no message') | trim }}. Without it, {{ prerequisites_sysctl.reason }}.
          Set it from outside (for a container, use the engine's option --sysctl), or change
          {{ prerequisites_sysctl.option }} if this node does not need it
      vars:
        prerequisites_failure: "{{ ansible_failed_result.results | select('failed') | first }}"
        prerequisites_sysctl: "{{ prerequisites_failure.prerequisites_sysctl }}"
