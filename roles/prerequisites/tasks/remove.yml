---
- name: Remove the sysctl file and the module file
  metal.nodenet._prepare_node:
    state: absent
    sysctl_file: "{{ prerequisites_sysctl_file }}"
    modules_file: "{{ prerequisites_modules_file }}"
  tags: [nodenet, prerequisites]
