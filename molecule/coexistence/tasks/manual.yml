---
# Runs the block of docs/other-programs.md whose commands begin with the variable program.
- name: Run the commands of the manual for {{ program }}
  ansible.builtin.command:
    argv: [sh, -ec, "{{ page | regex_search('(?s)(?<=```sh\n)' ~ program ~ ' .*?(?=```)') | mandatory }}"]
  vars:
    page: "{{ lookup('ansible.builtin.file', scenario_directory ~ '/../../docs/other-programs.md') }}"
  changed_when: true
