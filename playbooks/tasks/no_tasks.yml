---
# Ansible warns about a file that is empty.
- name: Do nothing
  block: []
